/**
 * From committed to applied: entries go to the state machine in order, and outcomes to who asked. A
 * node that lags behind the leader's log gets its state in the parts of a snapshot instead (§7).
 */

import type { SnapshotReader } from '../protocol/snapshot-format.js';
import { isVoter } from '../raft/configuration.js';
import type { NodeId, SnapshotPart } from '../raft/index.js';
import type { Work } from '../state-machine/work.js';
import type { SnapshotSink } from '../storage/storage.js';
import { DigestCheck } from './corruption/digest-check.js';
import type { ReplicaOptions } from './parts.js';
import type { Proposals } from './proposals.js';
import type { Replies } from './replies.js';
import type { Checkpoint } from './snapshots/checkpoint.js';
import { costOf, type Pace } from './snapshots/pace.js';
import { replaceState } from './snapshots/snapshot-reader.js';

/** So many bytes of a snapshot are loaded in the time of a step. */
const loadedPerStep = 128;
/** A start copies so many bytes of values in the time in which it replays one of the log. */
const copiesPerLogByte = 16;
/** After a start, a leader may replay alone for so long, if the log has this length. */
const headStartTicks = 40;
const longReplay = { entries: 256, bytes: 2 ** 18 } as const;

/** A snapshot that is coming in: it is stored, and becomes the state. */
interface Coming {
  readonly sink: SnapshotSink;
  /** Absent: the state is made of it when all of it is stored. */
  readonly reader: SnapshotReader | undefined;
  readonly sinceTick: number;
  readonly index: number;
  readonly from: NodeId;
}

interface ApplierParts extends ReplicaOptions {
  readonly checkpoint: Checkpoint;
  readonly pace: Pace;
  readonly proposals: Proposals;
  readonly replies: Replies;
  /** Called after a client's batch is applied, and before the client gets its response. */
  readonly beforeResponse: () => void;
}

export class Applier {
  readonly #parts: ApplierParts;
  readonly #checkpoint: Checkpoint;
  readonly #proposals: Proposals;
  readonly #replies: Replies;
  readonly #pace: Pace;
  readonly #check: DigestCheck;
  #coming: Coming | undefined;
  /** A snapshot that has come is becoming the state. */
  #loading: Work | undefined;
  #lastApplied: number;
  /** The end of the log at the last `readAhead`. */
  #readTo = { index: 0, term: 0 };
  /** The length of the entry that is being applied. */
  #entryBytes = 0;
  /** Since this incarnation of the node began. */
  commandsApplied = 0;
  /** The writes that clients have waited for at this node. A commit is one, and a replay none. */
  writesServed = 0;
  #isAwaited = false;
  /** A learner catches up within the budget until this tick. 0: it has caught up. */
  #pacedUntil = 0;
  /** The term in which this node started with a long log, until its replay may begin. */
  #replayTerm: number | undefined;

  constructor(parts: ApplierParts) {
    this.#parts = parts;
    this.#checkpoint = parts.checkpoint;
    this.#proposals = parts.proposals;
    this.#replies = parts.replies;
    this.#pace = parts.pace;
    this.#check = new DigestCheck(parts, parts.pace);
    const { log, usage, disk } = parts.storage;
    this.#lastApplied = log.snapshotIndex;
    const entries = log.lastIndex - log.snapshotIndex;
    const isLong = entries >= longReplay.entries || usage.logBytes >= longReplay.bytes;
    if (parts.limits.boundsReplay && disk && isLong) this.#replayTerm = log.hardState.currentTerm;
  }

  get lastApplied(): number {
    return this.#lastApplied;
  }

  /** Whether it has work that waits for the budget. */
  get isPaced(): boolean {
    return this.#check.isRunning || this.#isCatchingUp || this.#givesWay;
  }

  /**
   * Whether this follower leaves the cores to a new leader. After a crash of the process, all nodes
   * replay the same log with cold code, and the clients wait only for the leader.
   */
  get #givesWay(): boolean {
    if (this.#replayTerm === undefined) return false;
    const { ticks, role, currentTerm } = this.#parts.raft;
    if (ticks >= headStartTicks || role === 'leader') this.#replayTerm = undefined;
    return currentTerm > (this.#replayTerm ?? currentTerm);
  }

  /**
   * Whether this is a learner that applies what was written while its snapshot came. A new thread
   * runs cold code, so at full speed it takes one core and its compiler another. Nobody depends on
   * it yet. So it keeps to the budget, for at most as long as the snapshot took.
   */
  get #isCatchingUp(): boolean {
    const { raft, self } = this.#parts;
    if (raft.ticks >= this.#pacedUntil || isVoter(raft.configuration, self.id)) {
      this.#pacedUntil = 0;
    }
    return this.#pacedUntil > 0;
  }

  /**
   * Applies what is committed, as much as fits into one flush, and then frees old history. True
   * when there is more.
   */
  apply(): boolean {
    if (this.#loading !== undefined) {
      if (this.#loading.next().done) this.#loading = undefined;
      return true;
    }
    const { raft, machine, limits, bounds } = this.#parts;
    const before = this.#lastApplied;
    const coming = this.#coming;
    // Its other parts will not come: the leader has a successor, or the log has brought the entries.
    if (coming && ((raft.leaderId ?? coming.from) !== coming.from || before >= coming.index)) {
      this.#dropParts();
    }
    const last = this.#givesWay ? before : raft.commitIndex;
    const isPaced = this.#pacedUntil > 0 && this.#isCatchingUp;
    const bytesMax = isPaced ? this.#pace.turnBytes / costOf.coldApply : limits.applyBytesMax;
    machine.budget.left = bounds.applyStepsMax;
    // Reads and snapshots have waited for a long entry, so they come before the next one.
    if (machine.isBusy) this.#note(machine.resume());
    else if (!this.#checkpoint.isBehind && !this.#check.isBehind)
      this.#applyEntries(last, bytesMax);
    if (this.#lastApplied > before) raft.applied(this.#lastApplied);
    if (machine.isBusy) return true;
    const isChecking = this.#check.step();
    const isUntidy = machine.tidy();
    const hasEntries = this.#lastApplied < last && bytesMax > 0 && !this.#checkpoint.isHeld;
    return isChecking || isUntidy || hasEntries;
  }

  #applyEntries(last: number, bytesMax: number): void {
    const { storage, machine, limits } = this.#parts;
    if (limits.isIncomplete && this.#lastApplied < last) this.#readAhead();
    let bytesLeft = bytesMax;
    while (this.#lastApplied < last && bytesLeft > 0) {
      const index = this.#lastApplied + 1;
      const term = storage.log.termAt(index) ?? 0;
      const { waiting, lost } = this.#proposals.takeCommitted(index, term);
      if (lost) this.#replies.refuseAll(lost, 'not-leader');
      const payload = storage.log.payload(index);
      this.#entryBytes = payload.end - payload.start;
      this.#isAwaited = waiting !== undefined;
      if (this.#takeConfiguration(index)) continue;
      const send = waiting && this.#replies.forBatches(waiting, limits.entryBytesMax);
      const answered =
        send &&
        ((answer: Uint8Array): void => {
          this.#parts.beforeResponse();
          send(machine.withNote(answer));
        });
      this.#note(this.#entryBytes > 0 ? machine.apply(payload, { index, term }, answered) : 0);
      if (machine.isBusy || machine.budget.left <= 0) return;
      bytesLeft -= this.#entryBytes;
    }
  }

  /** Finds the `DeferralNotes` that a stand-in needs. */
  #readAhead(): void {
    const {
      storage: { log },
      machine,
      raft,
    } = this.#parts;
    const known = log.termAt(this.#readTo.index) === this.#readTo.term ? this.#readTo.index : 0;
    for (let index = Math.max(known, this.#lastApplied) + 1; index <= log.lastIndex; index += 1) {
      if (raft.configurationAt(index)?.index !== index)
        machine.deferrals.readAhead(log.payload(index));
    }
    this.#readTo = { index: log.lastIndex, term: log.termAt(log.lastIndex) ?? 0 };
  }

  /** Whether the entry is a configuration. It goes into the state, and so into every snapshot. */
  #takeConfiguration(index: number): boolean {
    const { raft, machine } = this.#parts;
    const membership = index <= raft.membership.index ? raft.configurationAt(index) : undefined;
    if (membership?.index !== index) return false;
    machine.membership = membership;
    this.#note(0);
    return true;
  }

  /** Counts the entry at hand as applied, unless it has paused. */
  #note(commands: number): void {
    if (this.#parts.machine.isBusy) return;
    this.commandsApplied += commands;
    if (this.#isAwaited) this.writesServed += commands - this.#parts.machine.lastParts;
    this.#lastApplied += 1;
    const copiedBytes = this.#parts.machine.takeCopiedBytes();
    if (this.#pacedUntil === 0) this.#pace.earn(this.#entryBytes + copiedBytes);
    else this.#pace.spend(this.#entryBytes, costOf.coldApply);
    this.#checkpoint.note(this.#entryBytes + Math.floor(copiedBytes / copiesPerLogByte), commands);
    this.#check.applied(this.#lastApplied);
  }

  /**
   * Stores a part of the leader's snapshot; the last one makes it the state of this node.
   *
   * A node without keys makes its state of each part as it comes. Any other keeps its state until
   * the last part, because the transfer may fail. Then it loads the snapshot into the same memory,
   * a piece in each turn. So no node ever holds its keys twice.
   */
  install(part: SnapshotPart): void {
    const { snapshotIndex: index, snapshotTerm: term, offset, bytes, isLast } = part;
    const { raft, storage, machine, bounds } = this.#parts;
    if (offset === 0 && this.#loading === undefined) {
      this.#dropParts();
      this.#coming = {
        sink: storage.beginSnapshot({ index, term }),
        reader: machine.size === 0 ? machine.restore() : undefined,
        sinceTick: raft.ticks,
        index,
        from: part.from,
      };
    }
    const coming = this.#coming;
    if (coming?.sink.write(bytes) !== 'ok') {
      this.#refuseInstall();
      return;
    }
    coming.reader?.write(bytes);
    if (!isLast) return;
    if (coming.sink.finish() !== 'ok') {
      this.#refuseInstall();
      return;
    }
    this.#coming = undefined;
    this.#checkpoint.forget();
    const stepBytes = loadedPerStep * bounds.applyStepsMax;
    if (coming.reader !== undefined) coming.reader.finish();
    else this.#loading = replaceState(storage, machine, stepBytes);
    this.#lastApplied = index;
    this.#pacedUntil = raft.ticks + (raft.ticks - coming.sinceTick);
    raft.installed(index, term, machine.membership);
  }

  #refuseInstall(): void {
    this.#dropParts();
    this.#parts.raft.installRefused();
  }

  /** Gives back the disk and the memory of a snapshot that has not come in full. */
  #dropParts(): void {
    this.#coming?.sink.abandon();
    if (this.#coming?.reader !== undefined) this.#parts.machine.abandonRestore();
    this.#coming = undefined;
  }
}
