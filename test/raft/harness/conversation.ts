/**
 * Provides `Conversation`, which runs a scenario on the test network and records it as a readable
 * transcript. Arrows show messages as they arrive (`x>` if they are lost), and other lines show a
 * node's state changes and decisions. `docs/transcripts/README.md` explains the notation.
 */
import { isDeepStrictEqual } from 'node:util';
import { voteRejectionEvents } from '../../../src/lab/recording/vote-rejections.ts';
import type {
  Configuration,
  EntryHeader,
  MemberChange,
  Message,
  NodeId,
  Ready,
} from '../../../src/raft/index.ts';
import { logTable, type Row, rowOf } from './log-table.ts';
import { type NetworkOptions, TestNetwork } from './network.ts';
import type { TestNode } from './node.ts';

export class Conversation {
  readonly net: TestNetwork;
  readonly lines: string[] = [];
  #isQuiet = false;
  readonly #commits: Map<NodeId, number> = new Map();
  /** The sequence number of each node's last vote rejection that was recorded. */
  readonly #refusals: WeakMap<TestNode['raft'], number> = new WeakMap();
  /** The leader of each term so far. */
  readonly #leaders: Map<number, NodeId> = new Map();
  /** The nodes that were leader when they last reported their role. */
  readonly #leading: WeakSet<TestNode['raft']> = new WeakSet();
  /** The rows of the last table. */
  #rows: readonly Row[] | undefined;
  #hasActed = false;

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

  /** The first line of a transcript, which `balsa explain` shows in its list. */
  title(text: string): void {
    this.lines.push(text);
  }

  /** Ends the previous step with its table, and begins a new step with this explanation. */
  tell(...lines: string[]): void {
    if (this.#hasActed) this.logs();
    this.lines.push('', ...lines.map((line) => `# ${line}`));
  }

  /** Performs an external action, and delivers all messages that result from it. */
  act(text: string, act: () => unknown): void {
    this.lines.push('', `> ${text}`);
    this.#hasActed = true;
    act();
    this.net.settle();
  }

  /** Like `act`, but does not record the messages. */
  actQuietly(text: string, act: () => unknown): void {
    this.#isQuiet = true;
    this.act(`${text} (messages omitted)`, act);
    this.#isQuiet = false;
  }

  /** Like `act`, but omits the details. Use it for setup steps that other transcripts show. */
  prepare(text: string, act: () => unknown): void {
    const { length } = this.lines;
    this.act(text, act);
    this.lines.splice(length, Infinity, '', `> ${text} (details omitted)`);
  }

  /** Proposes a membership change on a node, and records a rejection. */
  change(id: NodeId, ...changes: MemberChange[]): void {
    const result = this.net.at(id, (node) => node.change(changes));
    if (!result.accepted)
      this.#line(`${id} rejected the change: ${result.reason.replaceAll('-', ' ')}`);
  }

  /** Each node saves a snapshot of all that it has committed, and discards that part of its log. */
  compact(...ids: NodeId[]): void {
    for (const id of ids) {
      const node = this.net.node(id);
      this.net.at(id, () => node.compact(node.raft.commitIndex));
      this.#line(`${id} compacted the log into snapshot ${positionOf(node.disk.base)}`);
    }
  }

  /** Records the configuration that each node uses. */
  members(): void {
    this.lines.push('');
    for (const { id, raft } of this.net.nodes.values()) {
      this.#line(`${id}: ${membersOf(raft.status().membership.configuration)}`);
    }
  }

  /** Records what each state machine has applied. */
  states(): void {
    this.lines.push('');
    for (const { id, applied } of this.net.nodes.values()) {
      const commands = applied.filter(({ text, configuration }) => text !== '' && !configuration);
      this.#line(`${id} applied ${commands.map(({ text }) => text).join(' ') || 'nothing'}`);
    }
  }

  /** Shows each node's log and state, unless nothing has changed since the last table. */
  logs(): void {
    const rows = Array.from(this.net.nodes.values(), rowOf);
    if (isDeepStrictEqual(rows, this.#rows)) return;
    this.lines.push('', ...logTable(rows, this.#rows));
    this.#rows = rows;
  }

  /** Ends the last step, and returns the whole text. */
  finish(): string {
    this.logs();
    return `${this.lines.join('\n').trim()}\n`;
  }

  #noteReady(node: TestNode, ready: Ready): void {
    const { id } = node;
    // Record the commit first, because it causes the leader's next step in a membership change.
    if (this.#leaders.get(node.raft.currentTerm) === id) this.#noteCommit(id, ready);
    if (ready.leadership !== undefined) this.#noteRole(node, ready.leadership);
    this.#noteRefusals(node);
    for (const { isLast, snapshotIndex: index, snapshotTerm: term } of ready.snapshotParts) {
      if (isLast) this.#line(`${id} installed snapshot ${positionOf({ index, term })}`);
    }
    if (ready.membership !== undefined) {
      this.#line(`${id} switched to ${membersOf(ready.membership.configuration)}`);
    }
    this.#noteCommit(id, ready);
    for (const { index } of ready.reads) {
      this.#line(`${id} can serve the read at index ${index}`);
    }
    if (ready.readsAborted.length > 0) this.#line(`${id} aborted the read`);
  }

  /** A follower that only moves to a higher term gets no line, because the table shows that. */
  #noteRole(
    { id, raft }: TestNode,
    { role, currentTerm: term, leaderId }: NonNullable<Ready['leadership']>,
  ): void {
    if (role === 'pre-candidate') this.#line(`${id} started a PreVote for term ${term + 1}`);
    else if (role === 'candidate') this.#line(`${id} started an election for term ${term}`);
    else if (role === 'leader') this.#line(`${id} became the leader of term ${term}`);
    else if (leaderId) this.#line(`${id} accepted ${leaderId} as the leader of term ${term}`);
    else if (this.#leading.has(raft)) this.#line(`${id} stepped down`);
    if (role === 'leader') this.#leaders.set(term, id);
    if (role === 'leader') this.#leading.add(raft);
    else this.#leading.delete(raft);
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
    this.#line(`${id} committed up to index ${commitIndex}`);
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
      return `${prev}: ${entries.join(' ') || 'no entries'}; commit ${message.leaderCommit}`;
    }
    case 'append-entries-response':
      if (message.success) return `match ${message.matchIndex}`;
      if (message.conflictIndex === undefined) return 'rejected';
      return `rejected, retry after ${message.conflictIndex}/${message.conflictTerm}`;
    case 'heartbeat':
      return `commit ${message.leaderCommit}${roundOf(message)}`;
    case 'heartbeat-response':
      return roundOf(message).slice(2);
    case 'request-vote':
    case 'pre-vote': {
      const isTransfer = message.kind === 'request-vote' && message.isTransfer;
      const log = `last entry ${message.lastLogIndex}/${message.lastLogTerm}`;
      return `${log}${isTransfer ? '; leadership transfer' : ''}`;
    }
    case 'request-vote-response':
    case 'pre-vote-response':
      return message.granted ? 'granted' : 'denied';
    case 'read-index':
      return `read ${message.readId}`;
    case 'read-index-response':
      if (message.refused) return `read ${message.readId} rejected`;
      return `read ${message.readId} at ${message.readIndex}; commit ${message.leaderCommit}`;
    case 'install-snapshot': {
      const { snapshotIndex, snapshotTerm, offset, bytes, isLast, membership } = message;
      const part = `${bytes.length} bytes at offset ${offset}${isLast ? ', last part' : ''}`;
      const members = membership?.index ? `; ${membersOf(membership.configuration)}` : '';
      return `of ${snapshotIndex}/${snapshotTerm}: ${part}${members}`;
    }
    case 'install-snapshot-response':
      return `of ${message.snapshotIndex}/${message.snapshotTerm}, next offset ${message.nextOffset}`;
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
