/**
 * Conversations: a scenario on the network, written down line by line as it happens.
 *
 * A transcript is meant to be read. Arrows are messages when they arrive (`x>` when they are lost),
 * other lines tell what a node has become or decided. `docs/transcripts/README.md` has the notation.
 */
import { voteRejectionEvents } from '../../../src/lab/recording/vote-rejections.js';
import type {
  Configuration,
  EntryHeader,
  MemberChange,
  Message,
  NodeId,
  Ready,
} from '../../../src/raft/index.js';
import { type NetworkOptions, TestNetwork } from './network.js';
import type { TestNode } from './node.js';

export class Conversation {
  readonly net: TestNetwork;
  readonly lines: string[] = [];
  #isQuiet = false;
  readonly #commits: Map<NodeId, number> = new Map();
  /** The count of the last refused vote that was written down. */
  readonly #refusals: WeakMap<TestNode['raft'], number> = new WeakMap();
  /** The leader of each term so far. */
  readonly #leaders: Map<number, NodeId> = new Map();

  constructor(options: NetworkOptions = {}) {
    // The lower the number of a node, the sooner its election timer fires.
    const each = (id: NodeId) => ({
      drawElectionTicks: (min: number) => min + 2 * (Number(id.slice(1)) - 1),
      ...options.each?.(id),
    });
    this.net = new TestNetwork({ ...options, each });
    this.net.onArrival = (message, isLost) => {
      if (this.#isQuiet) return;
      const arrow = isLost ? 'x>' : '->';
      this.#line(`${message.from} ${arrow} ${message.to}  ${describe(message)}`);
    };
    this.net.onReady = (node, ready) => this.#noteReady(node, ready);
    for (const { id, raft } of this.net.nodes.values()) this.#commits.set(id, raft.commitIndex);
  }

  /** A paragraph of the reader's guide, line by line. */
  tell(...lines: string[]): void {
    this.lines.push('', ...lines.map((line) => `# ${line}`));
  }

  /** Something is done from outside; all that follows from it is delivered. */
  act(text: string, act: () => unknown): void {
    this.lines.push('', `> ${text}`);
    act();
    this.net.settle();
  }

  /** As `act`, but messages are not written down. */
  actQuietly(text: string, act: () => unknown): void {
    this.#isQuiet = true;
    this.act(`${text} (messages left out)`, act);
    this.#isQuiet = false;
  }

  /** As `act`, but nothing is written down: for what other transcripts show. */
  prepare(text: string, act: () => unknown): void {
    const { length } = this.lines;
    this.act(text, act);
    this.lines.splice(length, Infinity, '', `> ${text} (left out)`);
  }

  /** Asks a node for a change of members. A refusal is written down. */
  change(id: NodeId, ...changes: MemberChange[]): void {
    const result = this.net.at(id, (node) => node.change(changes));
    if (!result.accepted) this.#line(`${id} refuses: ${result.reason}`);
  }

  /** Each node saves a snapshot of all that it has committed, and discards that part of its log. */
  compact(...ids: NodeId[]): void {
    for (const id of ids) {
      const node = this.net.node(id);
      this.net.at(id, () => node.compact(node.raft.commitIndex));
      this.#line(`${id} saves snapshot ${positionOf(node.disk.base)}, and compacts its log`);
    }
  }

  /** The configuration that each node uses. */
  members(): void {
    this.lines.push('');
    for (const { id, raft } of this.net.nodes.values()) {
      this.#line(`${id}  ${membersOf(raft.status().membership.configuration)}`);
    }
  }

  /** What the state machines have applied. */
  states(): void {
    this.lines.push('');
    for (const { id, applied } of this.net.nodes.values()) {
      const commands = applied.filter(({ text, configuration }) => text !== '' && !configuration);
      this.#line(`${id}  has applied ${commands.map(({ text }) => text).join(' ') || 'nothing'}`);
    }
  }

  /** The logs: the snapshot, the terms of the entries, and `|` after the last committed one. */
  logs(): void {
    this.lines.push('');
    for (const node of this.net.nodes.values()) {
      const { commitIndex, currentTerm, role } = node.raft.status();
      const { base } = node.disk;
      const terms = node.log.map(({ term, configuration }) => `${term}${configuration ? 'c' : ''}`);
      terms.splice(commitIndex - base.index, 0, '|');
      if (base.index > 0) terms.unshift(`[snapshot ${positionOf(base)}]`);
      const state = node.isRunning ? `${role} of term ${currentTerm}` : 'down';
      this.#line(`${node.id}  ${terms.join(' ').padEnd(28)} ${state}`);
    }
  }

  get transcript(): string {
    return `${this.lines.join('\n').trim()}\n`;
  }

  #noteReady(node: TestNode, ready: Ready): void {
    const { id } = node;
    // Causes come first: a leader takes the next step of a change because it has committed.
    if (this.#leaders.get(node.raft.currentTerm) === id) this.#noteCommit(id, ready);
    if (ready.leadership !== undefined) {
      const { role, currentTerm, leaderId } = ready.leadership;
      if (role === 'leader') this.#leaders.set(currentTerm, id);
      const under = role === 'follower' ? ` of ${leaderId ?? 'nobody'}` : '';
      this.#line(`${id} is ${role}${under} in term ${currentTerm}`);
    }
    this.#noteRefusals(node);
    for (const { isLast, snapshotIndex: index, snapshotTerm: term } of ready.snapshotParts) {
      if (isLast) this.#line(`${id} installs snapshot ${positionOf({ index, term })}`);
    }
    if (ready.membership !== undefined) {
      this.#line(`${id} now uses ${membersOf(ready.membership.configuration)}`);
    }
    this.#noteCommit(id, ready);
    for (const { readId, index } of ready.reads) {
      this.#line(`${id} may serve read ${readId} at ${index}`);
    }
    for (const readId of ready.readsAborted) this.#line(`${id} aborts read ${readId}`);
  }

  #noteRefusals({ id, raft }: TestNode): void {
    const { refusals } = raft.election;
    const told = this.#refusals.get(raft) ?? 0;
    for (const { text } of voteRejectionEvents(id, refusals, told)) this.#line(text);
    this.#refusals.set(raft, refusals.at(-1)?.count ?? 0);
  }

  #noteCommit(id: NodeId, { commitIndex }: Ready): void {
    if (commitIndex <= (this.#commits.get(id) ?? 0)) return;
    this.#commits.set(id, commitIndex);
    this.#line(`${id} commits up to ${commitIndex}`);
  }

  #line(text: string): void {
    this.lines.push(`  ${text}`);
  }
}

function describe(message: Message): string {
  return `${nameOf(message)} ${detailsOf(message)}`.trimEnd();
}

function nameOf({ kind, term }: Message): string {
  const words = kind.split('-').map((word) => `${word[0]?.toUpperCase()}${word.slice(1)}`);
  return `${words.join('')} (${term})`;
}

function detailsOf(message: Message): string {
  switch (message.kind) {
    case 'append-entries': {
      const entries = message.entries.map(entryOf);
      const prev = `after ${message.prevLogIndex}/${message.prevLogTerm}`;
      return `${prev}: ${entries.join(' ') || 'nothing'}; commit ${message.leaderCommit}`;
    }
    case 'append-entries-response':
      if (message.success) return `match ${message.matchIndex}`;
      if (message.conflictIndex === undefined) return 'refused';
      return `refused, try after ${message.conflictIndex}/${message.conflictTerm}`;
    case 'heartbeat':
      return `commit ${message.leaderCommit}${roundOf(message)}`;
    case 'heartbeat-response':
      return roundOf(message).slice(2);
    case 'request-vote':
    case 'pre-vote': {
      const isTransfer = message.kind === 'request-vote' && message.isTransfer;
      const log = `log ends with ${message.lastLogIndex}/${message.lastLogTerm}`;
      return `${log}${isTransfer ? '; the leader said so' : ''}`;
    }
    case 'request-vote-response':
    case 'pre-vote-response':
      return message.granted ? 'granted' : 'refused';
    case 'read-index':
      return `read ${message.readId}`;
    case 'read-index-response':
      if (message.refused) return `read ${message.readId} refused`;
      return `read ${message.readId} at ${message.readIndex}; commit ${message.leaderCommit}`;
    case 'install-snapshot': {
      const { snapshotIndex, snapshotTerm, offset, bytes, isLast, membership } = message;
      const part = `${bytes.length} bytes from ${offset}${isLast ? ', the last' : ''}`;
      const members = membership?.index ? `; ${membersOf(membership.configuration)}` : '';
      return `of ${snapshotIndex}/${snapshotTerm}: ${part}${members}`;
    }
    case 'install-snapshot-response':
      return `of ${message.snapshotIndex}/${message.snapshotTerm}, next ${message.nextOffset}`;
    case 'timeout-now':
      return '';
  }
}

function positionOf({ index, term }: { index: number; term: number }): string {
  return `${index}/${term}`;
}

function entryOf(entry: EntryHeader): string {
  return `${positionOf(entry)}${entry.configuration ? 'c' : ''}`;
}

function membersOf({ voters, outgoing, learners }: Configuration): string {
  if (voters.length === 0) return 'no configuration';
  const old =
    outgoing === undefined ? 'voters' : `old voters {${outgoing.join(' ')}} and new voters`;
  const others = learners.length > 0 ? `, learners {${learners.join(' ')}}` : '';
  return `${old} {${voters.join(' ')}}${others}`;
}

function roundOf({ readId }: { readId: number }): string {
  return readId === 0 ? '' : `; round ${readId}`;
}
