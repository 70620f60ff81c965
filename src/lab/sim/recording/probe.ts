/**
 * Builds a `Recording`, the list of events that the dashboard displays, from nodes that run on this
 * thread: either in the simulator or in a playback of input logs.
 *
 * The caller passes in each node after every loop iteration (`inspect`). The probe compares it with
 * what it saw before, and records changes of state, log, membership and leadership. The caller also
 * reports when each message between nodes is sent and when it arrives.
 */
import type { Frame } from '../../../actor/mailbox/mailbox.ts';
import type { BootedReplica } from '../../../replica/boot.ts';
import { tailOf } from '../../../replica/log-tail.ts';
import { decodeMessage, frameName } from '../../../replica/wire.ts';
import type { StoredLog } from '../../../storage/storage.ts';
import { RecordingBuffer } from '../../recording/buffer.ts';
import { type MemberLists, membersEvent, membershipStatusOf } from '../../recording/members.ts';
import type {
  MembersEvent,
  MessageEvent,
  NodeEvent,
  RecordedEvent,
  Recording,
} from '../../recording/recording.ts';
import { voteRejectionEvents } from '../../recording/vote-rejections.ts';
import { describeMessage } from '../trace.ts';

/** The current state of a node. `booted` is `undefined` while the node is down. */
export interface SeenNode {
  readonly id: string;
  readonly state: NodeEvent['state'];
  readonly booted: BootedReplica | undefined;
  readonly log: StoredLog | undefined;
  /** The reason why the node cannot run, if any. */
  readonly failure?: string | undefined;
}

/** The number of entries at the end of a log that are recorded. */
const entriesMax = 12;

type Sent = MessageEvent & { readonly at: number };

export class Probe {
  readonly #buffer = new RecordingBuffer();
  readonly #seen = new Map<string, NodeEvent>();
  /** The extent and last term of each node's log when it was last inspected, to detect changes. */
  readonly #logExtents = new Map<string, string>();
  /**
   * For each incarnation of a node, the sequence number of the last vote rejection that was
   * recorded.
   */
  readonly #rejectionCounts = new WeakMap<BootedReplica['raft'], number>();
  /** The messages in flight, by the key that identifies them. */
  readonly #inFlight = new Map<unknown, Sent[]>();
  #endsAt = 0;
  /**
   * The configuration of the leader with the highest term. Until there is a leader, that of any
   * node.
   */
  #newest: { readonly term: number; readonly configuration: MemberLists } | undefined;
  #members: MembersEvent | undefined;
  #firstNodes: readonly string[] | undefined;

  /** The time of the latest event. */
  get endsAt(): number {
    return this.#endsAt;
  }

  add(event: RecordedEvent): void {
    this.#endsAt = Math.max(this.#endsAt, event.at);
    this.#buffer.add(event);
  }

  /** Records everything that has changed since this node was last inspected. */
  inspect(at: number, node: SeenNode): void {
    const before = this.#seen.get(node.id);
    const event = nodeEvent(node, before);
    const isNew = !isEqual(event, before);
    this.#seen.set(node.id, event);
    const isChanged = this.#adopt(node) || event.state !== before?.state;
    if (isChanged) this.#recordMembers(at, node.id);
    const isShown = this.#members?.nodes.includes(node.id) ?? true;
    if (isNew && isShown) this.add({ at, ...event });
    if (isNew) this.#recordElection(at, event, before);
    this.#recordRejections(at, node);
    const { log } = node;
    if (log === undefined || !isShown) return;
    const end = `${log.firstIndex} ${log.lastIndex} ${log.termAt(log.lastIndex)}`;
    if (this.#logExtents.get(node.id) === end) return;
    this.#logExtents.set(node.id, end);
    this.add({ at, kind: 'log', id: node.id, ...tailOf(log, entriesMax) });
  }

  /**
   * Records that a node has sent a frame to another node. Pass the same `name` to `arrived` later.
   */
  sent(at: number, name: unknown, frame: Frame, [from, to]: readonly [string, string]): void {
    const event = {
      at,
      kind: 'message',
      from,
      to,
      ...describeFrame(frame, from, to),
      until: null,
    } as const;
    this.#inFlight.getOrInsert(name, []).push(event);
  }

  arrived(at: number, name: unknown): void {
    const waiting = this.#inFlight.get(name);
    const event = waiting?.pop();
    if (waiting?.length === 0) this.#inFlight.delete(name);
    if (event !== undefined) this.add({ ...event, until: Math.max(at, event.at) });
  }

  /**
   * Returns the finished recording. Messages that are still in flight are shown as never arriving.
   */
  finish(title: string): Recording {
    for (const events of this.#inFlight.values())
      for (const event of events) this.#buffer.add(event);
    return this.#buffer.finish(title, this.#firstNodes ?? [...this.#seen.keys()]);
  }

  /**
   * Adopts the node's configuration if it is the most authoritative one. Returns whether it
   * changed.
   */
  #adopt({ booted }: SeenNode): boolean {
    if (booted === undefined) return false;
    const { role, currentTerm, configuration } = booted.raft;
    const before = this.#newest;
    const isLeader = role === 'leader';
    if (before !== undefined && (!isLeader || currentTerm < before.term)) return false;
    this.#newest = { term: isLeader ? currentTerm : 0, configuration };
    return configuration !== before?.configuration;
  }

  /**
   * Records a change in the set of displayed nodes. A node that is not a member stays displayed
   * until it stops. The caller records the state of the node `inspectedId` afterwards.
   */
  #recordMembers(at: number, inspectedId: string): void {
    if (this.#newest === undefined) return;
    const { configuration } = this.#newest;
    const { voters, outgoing = [], learners } = configuration;
    const before = this.#members?.nodes ?? [];
    const known = new Set([...before, ...outgoing, ...voters, ...learners, ...this.#seen.keys()]);
    const nodes = [...known].filter((id) => {
      return (
        membershipStatusOf(id, configuration) !== 'no member' ||
        this.#seen.get(id)?.state !== 'down'
      );
    });
    const members = membersEvent(nodes, configuration);
    if (JSON.stringify(members) === JSON.stringify(this.#members)) return;
    this.#members = members;
    this.#firstNodes ??= nodes;
    this.add({ at, ...members });
    for (const id of nodes.filter((each) => !before.includes(each))) {
      // A node that is down reappears if its removal is rolled back.
      const event = this.#seen.get(id);
      if (event !== undefined && id !== inspectedId) this.add({ at, ...event });
      this.#logExtents.delete(id);
    }
  }

  #recordRejections(at: number, { id, booted }: SeenNode): void {
    if (booted === undefined) return;
    const { refusals } = booted.raft.election;
    const told = this.#rejectionCounts.get(booted.raft) ?? 0;
    for (const event of voteRejectionEvents(id, refusals, told)) this.add({ at, ...event });
    this.#rejectionCounts.set(booted.raft, refusals.at(-1)?.count ?? 0);
  }

  #recordElection(at: number, { id, role, term }: NodeEvent, before: NodeEvent | undefined): void {
    const isNew = role !== before?.role || term !== before.term;
    if (before?.role === 'leader' && isNew) {
      this.add({ at, kind: 'election', id, term: before.term, step: 'stepped down' });
    }
    if (role === 'candidate' && isNew) {
      this.add({ at, kind: 'election', id, term, step: 'campaigned' });
    }
    if (role === 'leader' && isNew) this.add({ at, kind: 'election', id, term, step: 'won' });
  }
}

/**
 * Returns the display name of a frame, such as `AppendEntries`, and its fields as text. Client
 * frames that nodes forward have no fields.
 */
export function describeFrame(
  frame: Frame,
  from: string,
  to: string,
): Pick<MessageEvent, 'type' | 'text'> {
  const type = frameName(frame.kind).replace(/(?:^|-)([a-z])/g, (_, letter: string) => {
    return letter.toUpperCase();
  });
  const message = decodeMessage(frame, from, to);
  return { type, text: message === undefined ? '' : describeMessage(message) };
}

function nodeEvent({ id, state, booted, failure }: SeenNode, before?: NodeEvent): NodeEvent {
  const base = { kind: 'node', id, state, failure: failure ?? null } as const;
  if (booted === undefined) {
    const { term = 0, votedFor = null, commitIndex = 0, lastApplied = 0 } = before ?? {};
    const { firstLogIndex = 1, lastLogIndex = 0 } = before ?? {};
    const last = { term, votedFor, commitIndex, lastApplied, firstLogIndex, lastLogIndex };
    return { ...base, role: 'follower', leaderId: null, ...last };
  }
  const status = booted.raft.status();
  const { role, currentTerm: term, votedFor = null, leaderId = null, commitIndex } = status;
  const { firstLogIndex, lastLogIndex } = status;
  const { lastApplied } = booted.replica;
  const log = { commitIndex, lastApplied, firstLogIndex, lastLogIndex };
  return { ...base, role, term, votedFor, leaderId, ...log };
}

function isEqual(one: NodeEvent, other: NodeEvent | undefined): boolean {
  if (other === undefined) return false;
  return (Object.keys(one) as (keyof NodeEvent)[]).every((name) => one[name] === other[name]);
}
