/**
 * What must hold after every turn of a node, whatever the faults: the safety properties of Figure 3
 * and what follows from them for durability and for numbers that never go back.
 *
 * Each check looks at what the turn has changed, so it costs little and runs always.
 */
import { isMember } from '../../../raft/configuration.js';
import type { Entry, Message } from '../../../raft/index.js';
import { decodeMessage, messageCode } from '../../../replica/wire.js';
import type { Records } from '../../../state-machine/keys/records.js';
import type { StoredLog } from '../../../storage/storage.js';
import type { SimFrame } from '../inbox.js';
import type { SimNode } from '../node.js';
import { ClusterHistory, type Report } from './cluster-history.js';
import { Configurations, type ConfigurationsOptions } from './configurations.js';

/** What a node was seen to be at its last turn. */
interface LastTurn {
  incarnation: number;
  currentTerm: number;
  commitIndex: number;
  lastApplied: number;
  frames: number;
  /** Its keys. A snapshot replaces them. */
  records: Records | undefined;
  /** How many changes these keys have had. */
  changes: number;
  /** The oldest revision of these keys when they were first seen. */
  restoredFrom: number;
  /** The newest term that it was seen to lead. */
  ledTerm: number;
  /** Of a leader, in this term: what each peer has. */
  matches: Map<string, number>;
}

interface InvariantsOptions extends Omit<ConfigurationsOptions, 'clusterHistory'> {
  /** The keys that one turn may change. Default: any number. */
  readonly stepsMax?: number | undefined;
}

/** Has to be told of every turn of a node and of every frame that it sends. */
export class Invariants {
  readonly clusterHistory: ClusterHistory;
  readonly configurations: Configurations;
  /** The newest revision at which the history of a snapshot began. Any node may serve a read. */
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

  /** A node is about to append; `log` still holds what was there before. */
  append(nodeId: string, entries: readonly Entry[], log: StoredLog): void {
    this.clusterHistory.append(nodeId, entries, log);
    const node = this.#nodes.find(({ id }) => id === nodeId);
    if (node !== undefined) this.configurations.append(node, entries);
  }

  /** A leader has accepted a change. What it has committed since its turn had the old voters. */
  proposed(node: SimNode, voters: readonly string[]): void {
    this.#committed(node, this.#lastTurnOf(node).commitIndex);
    this.configurations.proposed(node, voters);
  }

  /** A node has done a turn. */
  turned(node: SimNode): void {
    const { booted, storage } = node;
    if (booted === undefined || storage === undefined) return;
    const { raft, replica, machine } = booted;
    const last = this.#lastTurnOf(node);
    const { currentTerm, commitIndex } = raft;
    const { lastApplied } = replica;
    this.#rises(node, 'current term', last.currentTerm, currentTerm);
    this.#rises(node, 'commit index', last.commitIndex, commitIndex);
    this.#rises(node, 'last applied', last.lastApplied, lastApplied);
    if (currentTerm > last.currentTerm) last.matches.clear();
    last.currentTerm = currentTerm;
    this.#followRecords(node, machine.records, last);
    this.restoredFrom = Math.max(this.restoredFrom, last.restoredFrom);
    if (raft.role === 'leader') {
      this.clusterHistory.lead(node.id, currentTerm, storage.log);
      this.#ownVoteIsStored(node, currentTerm);
      if (last.ledTerm < currentTerm) this.configurations.elected(node, currentTerm);
      // The name of a learner whose change has failed may come back, for a new node.
      for (const id of last.matches.keys())
        if (!isMember(raft.configuration, id)) last.matches.delete(id);
      if (node.frames > last.frames) this.#matchesRise(node, last);
      last.frames = node.frames;
      const isCommit = last.ledTerm === currentTerm && commitIndex > last.commitIndex;
      if (isCommit && raft.termAt(commitIndex) !== currentTerm) {
        const text = `${node.id} counts copies of ${commitIndex}, of an older term than its own`;
        this.#report('entries of older terms are not committed by counting', text);
      }
      last.ledTerm = currentTerm;
    }
    if (commitIndex > last.commitIndex) this.#committed(node, last.commitIndex);
    last.commitIndex = commitIndex;
    if (lastApplied > last.lastApplied) {
      last.lastApplied = lastApplied;
      // A node that has paused within the next entry has a part of it.
      if (this.clusterHistory.isCompared(lastApplied, node.id) && !machine.isBusy) {
        this.clusterHistory.apply(node.id, lastApplied, machine.digest());
      }
    }
    this.configurations.turned(node);
    const { firstIndex, snapshotIndex } = storage.log;
    const order = [firstIndex - 1, snapshotIndex, lastApplied, commitIndex, raft.lastLogIndex];
    if (order.every((index, at) => at === 0 || index >= (order[at - 1] ?? 0))) return;
    const text = `${node.id} has ${order.join(', ')}`;
    this.#report('purged <= snapshot <= applied <= commit <= last', text);
  }

  /** A node has sent a frame: what it promises must be on its disk. */
  sent(node: SimNode, frame: SimFrame, nameOf: (actor: number) => string): void {
    const { kind } = frame;
    const isPromise =
      kind === messageCode['append-entries-response'] ||
      kind === messageCode['request-vote-response'] ||
      kind === messageCode['request-vote'];
    if (!isPromise) return;
    const message = decodeMessage(frame, node.id, nameOf(frame.destination));
    if (message !== undefined) this.#promised(node, message);
  }

  #followRecords(node: SimNode, records: Records, last: LastTurn): void {
    const { oldest, end } = records.history;
    if (records !== last.records) last.restoredFrom = oldest;
    else if (end - last.changes > this.#stepsMax) {
      const text = `${node.id} changes ${end - last.changes} keys, at most ${this.#stepsMax}`;
      this.#report('no turn grows with the data', text);
    }
    last.records = records;
    last.changes = end;
  }

  /** A leader has voted for itself, and must not vote for another after a crash. */
  #ownVoteIsStored(node: SimNode, term: number): void {
    const { currentTerm, votedFor } = node.disk.durable.hardState;
    if (currentTerm > term || (currentTerm === term && votedFor === node.id)) return;
    const found = `its disk has ${currentTerm}, ${votedFor ?? 'nobody'}`;
    this.#report('a vote is durable', `${node.id} leads term ${term}, ${found}`);
  }

  #promised(node: SimNode, message: Message): void {
    const { durable } = node.disk;
    if (message.kind === 'append-entries-response') {
      // A promise to an older leader may be about entries that were replaced since.
      const isCurrent = message.term >= durable.hardState.currentTerm;
      if (message.success && isCurrent && message.matchIndex > durable.lastIndex) {
        const found = `its disk has ${durable.lastIndex}`;
        const text = `${node.id} acknowledges ${message.matchIndex}, ${found}`;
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
      const found = `its disk has ${currentTerm}, ${votedFor ?? 'nobody'}`;
      const text = `${node.id} votes ${candidate} in ${message.term}, ${found}`;
      this.#report('a vote is durable', text);
    }
  }

  #committed(node: SimNode, before: number): void {
    const { booted } = node;
    if (booted === undefined) return;
    const { raft } = booted;
    const known = this.clusterHistory.commitIndex;
    let term: number | undefined;
    for (let index = raft.commitIndex; index > before; index -= 1) {
      // One turn may commit an entry, save the state, and trim the entry.
      const trimmed: number | undefined =
        term && index > known ? this.clusterHistory.termBefore(index + 1, term) : undefined;
      term = raft.termAt(index) ?? trimmed;
      if (term === undefined) break;
      this.clusterHistory.commit(node.id, { index, term }, raft.currentTerm);
    }
    if (this.clusterHistory.commitIndex > known) this.configurations.commit(node, raft.commitIndex);
  }

  #matchesRise(node: SimNode, last: LastTurn): void {
    const progress = node.booted?.raft.status().progress ?? {};
    for (const [id, { matchIndex, nextIndex }] of Object.entries(progress)) {
      const before = last.matches.get(id) ?? 0;
      if (matchIndex < before) this.#rises(node, `match index of ${id}`, before, matchIndex);
      last.matches.set(id, matchIndex);
      if (nextIndex <= matchIndex) {
        const text = `${node.id} has ${matchIndex} and ${nextIndex} for ${id}`;
        this.#report('match index < next index', text);
      }
    }
  }

  #rises(node: SimNode, what: string, before: number, after: number): void {
    if (after >= before) return;
    this.#report(`${what} never decreases`, `${node.id} goes from ${before} to ${after}`);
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
