/**
 * The invariants that the simulator checks after every loop iteration (_turn_) of every node,
 * regardless of faults. They are the safety properties in Figure 3 of the Raft paper and their
 * consequences: votes and acknowledged entries are durable, and terms and indexes never decrease.
 *
 * This file checks each node against its own previous state and its disk. It delegates comparisons
 * between nodes to `ClusterHistory`, and the rules of membership changes to `Configurations`. Each
 * check inspects only what the iteration changed, so the checks are cheap enough to run all the
 * time.
 */
import { isMember } from '../../../raft/configuration.ts';
import type { Entry, Message } from '../../../raft/index.ts';
import { decodeMessage, messageCode } from '../../../replica/wire.ts';
import type { Records } from '../../../state-machine/keys/records.ts';
import type { StoredLog } from '../../../storage/storage.ts';
import type { SimFrame } from '../inbox.ts';
import type { SimNode } from '../node.ts';
import { ClusterHistory, type Report } from './cluster-history.ts';
import { Configurations, type ConfigurationsOptions } from './configurations.ts';

/** The state of a node at the end of its previous loop iteration. */
interface LastTurn {
  /** The node's start count. A restart increases it, and this record then starts afresh. */
  incarnation: number;
  currentTerm: number;
  commitIndex: number;
  lastApplied: number;
  /** The number of frames that the node had read when it was last checked as a leader. */
  frames: number;
  /** The node's key-value records. Restoring a snapshot replaces this object. */
  records: Records | undefined;
  /** The number of changes that have been made to `records`. */
  changes: number;
  /** The oldest revision that `records` contained when it was first seen. */
  restoredFrom: number;
  /** The highest term in which the node was seen to be the leader. */
  ledTerm: number;
  /** For a leader: the match index of each peer in the current term. */
  matches: Map<string, number>;
}

interface InvariantsOptions extends Omit<ConfigurationsOptions, 'clusterHistory'> {
  /** The maximum number of keys that one loop iteration may change. Default: unlimited. */
  readonly stepsMax?: number | undefined;
}

/**
 * Checks the invariants. The caller must report every append, loop iteration and sent frame of
 * every node.
 */
export class Invariants {
  readonly clusterHistory: ClusterHistory;
  readonly configurations: Configurations;
  /**
   * The highest revision at which any node's change history starts after restoring a snapshot.
   * Since any node may serve a read, a reader at an older revision may legitimately get
   * `RAFT_COMPACTED`.
   */
  restoredFrom = 0;
  readonly #nodes: readonly SimNode[];
  readonly #report: Report;
  readonly #stepsMax: number;
  readonly #lastTurns = new Map<SimNode, LastTurn>();

  constructor(options: InvariantsOptions) {
    const { nodes, report, stepsMax = Number.POSITIVE_INFINITY } = options;
    this.#stepsMax = stepsMax;
    this.#nodes = nodes;
    this.#report = report;
    this.clusterHistory = new ClusterHistory(report);
    this.configurations = new Configurations({ ...options, clusterHistory: this.clusterHistory });
  }

  /** Checks entries that a node is about to append. `log` does not contain them yet. */
  append(nodeId: string, entries: readonly Entry[], log: StoredLog): void {
    this.clusterHistory.append(nodeId, entries, log);
    const node = this.#nodes.find(({ id }) => id === nodeId);
    if (node !== undefined) this.configurations.append(node, entries);
  }

  /**
   * Records that a leader has accepted a membership change. Entries that it committed since its
   * last loop iteration are checked first, because the old voters committed them.
   */
  proposed(node: SimNode, voters: readonly string[]): void {
    this.#committed(node, this.#lastTurnOf(node).commitIndex);
    this.configurations.proposed(node, voters);
  }

  /** Checks a node that has just completed a loop iteration. */
  turned(node: SimNode): void {
    const { booted, storage } = node;
    if (booted === undefined || storage === undefined) return;
    const { raft, replica, machine } = booted;
    const last = this.#lastTurnOf(node);
    const { currentTerm, commitIndex } = raft;
    const { lastApplied } = replica;
    this.#checkMonotonic(node, 'current term', last.currentTerm, currentTerm);
    this.#checkMonotonic(node, 'commit index', last.commitIndex, commitIndex);
    this.#checkMonotonic(node, 'last applied', last.lastApplied, lastApplied);
    if (currentTerm > last.currentTerm) last.matches.clear();
    last.currentTerm = currentTerm;
    this.#followRecords(node, machine.records, last);
    this.restoredFrom = Math.max(this.restoredFrom, last.restoredFrom);
    if (raft.role === 'leader') {
      this.clusterHistory.lead(node.id, currentTerm, storage.log);
      this.#checkOwnVoteStored(node, currentTerm);
      if (last.ledTerm < currentTerm) this.configurations.elected(node, currentTerm);
      // The id of a learner whose addition failed may be reused for a new node.
      for (const id of last.matches.keys())
        if (!isMember(raft.configuration, id)) last.matches.delete(id);
      if (node.frames > last.frames) this.#checkMatchIndexes(node, last);
      last.frames = node.frames;
      const isCommit = last.ledTerm === currentTerm && commitIndex > last.commitIndex;
      if (isCommit && raft.termAt(commitIndex) !== currentTerm) {
        const text =
          `${node.id} committed entry ${commitIndex} by counting ` +
          'replicas, although the entry is from an earlier term.';
        this.#report('entries of older terms are not committed by counting', text);
      }
      last.ledTerm = currentTerm;
    }
    if (commitIndex > last.commitIndex) this.#committed(node, last.commitIndex);
    last.commitIndex = commitIndex;
    if (lastApplied > last.lastApplied) {
      last.lastApplied = lastApplied;
      // Skip a node that has paused partway through the next entry, since its state includes part
      // of it.
      if (this.clusterHistory.isCompared(lastApplied, node.id) && !machine.isBusy) {
        this.clusterHistory.apply(node.id, lastApplied, machine.digest());
      }
    }
    this.configurations.turned(node);
    const { firstIndex, snapshotIndex } = storage.log;
    const order = [firstIndex - 1, snapshotIndex, lastApplied, commitIndex, raft.lastLogIndex];
    if (order.every((index, at) => at === 0 || index >= (order[at - 1] ?? 0))) return;
    const text =
      'The purged, snapshot, applied, commit and last log indexes ' +
      `of ${node.id} are out of order: ${order.join(', ')}.`;
    this.#report('purged <= snapshot <= applied <= commit <= last', text);
  }

  /**
   * Checks a frame that a node has sent. A vote or an acknowledgement in it must already be on
   * disk.
   */
  sent(node: SimNode, frame: SimFrame, nameOf: (actor: number) => string): void {
    const { kind } = frame;
    const isPromise =
      kind === messageCode['append-entries-response'] ||
      kind === messageCode['request-vote-response'] ||
      kind === messageCode['request-vote'];
    if (!isPromise) return;
    const message = decodeMessage(frame, node.id, nameOf(frame.destination));
    if (message !== undefined) this.#checkDurableBeforeSend(node, message);
  }

  /**
   * Notices a restored snapshot, and otherwise checks that the iteration stayed within `stepsMax`.
   */
  #followRecords(node: SimNode, records: Records, last: LastTurn): void {
    const { oldest, end } = records.history;
    if (records !== last.records) last.restoredFrom = oldest;
    else if (end - last.changes > this.#stepsMax) {
      const text =
        `${node.id} changed ${end - last.changes} keys in one ` +
        `loop iteration, but the limit is ${this.#stepsMax}.`;
      this.#report('no turn grows with the data', text);
    }
    last.records = records;
    last.changes = end;
  }

  /**
   * Checks that a leader's vote for itself is durable, so that it cannot vote again after a crash.
   */
  #checkOwnVoteStored(node: SimNode, term: number): void {
    const { currentTerm, votedFor } = node.disk.durable.hardState;
    if (currentTerm > term || (currentTerm === term && votedFor === node.id)) return;
    const found = `its disk has term ${currentTerm} and a vote for ${votedFor ?? 'nobody'}`;
    this.#report('a vote is durable', `${node.id} is the leader in term ${term}, but ${found}.`);
  }

  #checkDurableBeforeSend(node: SimNode, message: Message): void {
    const { durable } = node.disk;
    if (message.kind === 'append-entries-response') {
      // An acknowledgement to an older leader may refer to entries that have since been replaced.
      const isCurrent = message.term >= durable.hardState.currentTerm;
      if (message.success && isCurrent && message.matchIndex > durable.lastIndex) {
        const found = `the log on its disk ends at ${durable.lastIndex}`;
        const text = `${node.id} acknowledged entry ${message.matchIndex}, but ${found}.`;
        this.#report('acknowledged is durable', text);
      }
      return;
    }
    const isGrant = message.kind === 'request-vote-response' && message.granted;
    if (!isGrant && message.kind !== 'request-vote') return;
    const candidate = isGrant ? message.to : node.id;
    this.clusterHistory.vote(node.id, candidate, message.term);
    const { currentTerm, votedFor } = durable.hardState;
    const isStored = currentTerm > message.term || votedFor === candidate;
    if (currentTerm < message.term || !isStored) {
      const found = `its disk has term ${currentTerm} and a vote for ${votedFor ?? 'nobody'}`;
      const text = `${node.id} voted for ${candidate} in term ${message.term}, but ${found}.`;
      this.#report('a vote is durable', text);
    }
  }

  /** Records and checks the entries that a node has committed above the index `before`. */
  #committed(node: SimNode, before: number): void {
    const { booted } = node;
    if (booted === undefined) return;
    const { raft } = booted;
    const known = this.clusterHistory.commitIndex;
    let term: number | undefined;
    for (let index = raft.commitIndex; index > before; index -= 1) {
      // A single loop iteration may commit an entry, take a snapshot and trim the entry from the
      // log.
      const trimmed: number | undefined =
        term && index > known ? this.clusterHistory.termBefore(index + 1, term) : undefined;
      term = raft.termAt(index) ?? trimmed;
      if (term === undefined) break;
      this.clusterHistory.commit(node.id, { index, term }, raft.currentTerm);
    }
    if (this.clusterHistory.commitIndex > known) this.configurations.commit(node, raft.commitIndex);
  }

  #checkMatchIndexes(node: SimNode, last: LastTurn): void {
    const progress = node.booted?.raft.status().progress ?? {};
    for (const [id, { matchIndex, nextIndex }] of Object.entries(progress)) {
      const before = last.matches.get(id) ?? 0;
      if (matchIndex < before)
        this.#checkMonotonic(node, `match index of ${id}`, before, matchIndex);
      last.matches.set(id, matchIndex);
      if (nextIndex <= matchIndex) {
        const text =
          `The leader ${node.id} has matchIndex ${matchIndex} and ` +
          `nextIndex ${nextIndex} for ${id}, but nextIndex must be greater.`;
        this.#report('match index < next index', text);
      }
    }
  }

  #checkMonotonic(node: SimNode, what: string, before: number, after: number): void {
    if (after >= before) return;
    this.#report(
      `${what} never decreases`,
      `On ${node.id}, the value of '${what}' decreased from ${before} to ${after}.`,
    );
  }

  #lastTurnOf(node: SimNode): LastTurn {
    const known = this.#lastTurns.get(node);
    if (known?.incarnation === node.incarnation) return known;
    const last = {
      incarnation: node.incarnation,
      currentTerm: 0,
      commitIndex: 0,
      lastApplied: 0,
      frames: 0,
      records: undefined,
      changes: 0,
      restoredFrom: 0,
      ledTerm: 0,
      matches: new Map(),
    };
    this.#lastTurns.set(node, last);
    return last;
  }
}
