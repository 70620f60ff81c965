/**
 * Applies a node's committed log entries to its state machine, in order, and sends the results to
 * the clients that are waiting for them. A follower that has fallen behind the leader's log instead
 * receives a snapshot in parts, which is installed here (§7).
 *
 * Each `apply` call does a limited amount of work so that the node stays responsive. A long entry
 * can pause (`StateMachine.isBusy`) and resume in the next call. Applied entries also drive
 * snapshots (`Checkpoint`), the corruption check (`DigestCheck`) and the budget for background work
 * (`Pace`).
 */

import type { SnapshotReader } from '../protocol/snapshot-format.ts';
import { isVoter } from '../raft/configuration.ts';
import type { NodeId, SnapshotPart } from '../raft/index.ts';
import type { Work } from '../state-machine/work.ts';
import type { SnapshotSink } from '../storage/storage.ts';
import { DigestCheck } from './corruption/digest-check.ts';
import type { Proposals } from './proposals.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { Responses } from './responses.ts';
import type { Checkpoint } from './snapshots/checkpoint.ts';
import { costOf, type Pace } from './snapshots/pace.ts';
import { replaceState } from './snapshots/snapshot-reader.ts';

/**
 * The number of snapshot bytes that take as long to load as one apply step (about one key change).
 */
const loadedPerStep = 128;
/**
 * During replay, copying this many bytes of values takes as long as replaying one byte of the log.
 */
const copiesPerLogByte = 16;
/**
 * For this many ticks after a start, followers postpone their replay in favor of a new leader. This
 * applies only if the log after the snapshot reaches either threshold in `longReplay`.
 */
const headStartTicks = 40;
const longReplay = { entries: 256, bytes: 2 ** 18 } as const;

/** A snapshot that is being received from the leader. Its parts are written to `sink`. */
interface IncomingSnapshot {
  readonly sink: SnapshotSink;
  /**
   * Loads each part into the state machine on arrival. If absent, the snapshot is loaded after all
   * of it has been stored.
   */
  readonly reader: SnapshotReader | undefined;
  readonly sinceTick: number;
  readonly index: number;
  readonly from: NodeId;
}

interface ApplierParts extends ReplicaOptions {
  readonly checkpoint: Checkpoint;
  readonly pace: Pace;
  readonly proposals: Proposals;
  readonly responses: Responses;
  /** Called after a client's batch is applied, and before the client gets its response. */
  readonly beforeResponse: () => void;
}

export class Applier {
  readonly #parts: ApplierParts;
  readonly #checkpoint: Checkpoint;
  readonly #proposals: Proposals;
  readonly #responses: Responses;
  readonly #pace: Pace;
  readonly #digestCheck: DigestCheck;
  #incoming: IncomingSnapshot | undefined;
  /**
   * The remaining work of loading a fully received snapshot into the state machine, as a generator
   * that loads one piece per step.
   */
  #loading: Work | undefined;
  /** The index of the last applied entry. */
  lastApplied: number;
  /** The last log entry that `#readAhead` has scanned. */
  #readTo = { index: 0, term: 0 };
  /** The payload size of the entry that is being applied. */
  #entryBytes = 0;
  /** The number of commands applied since the node last started. */
  commandsApplied = 0;
  /**
   * The number of applied writes that a client was waiting for at this node. An atomic commit
   * counts as one write, and replayed entries do not count.
   */
  writesServed = 0;
  /** Whether this node proposed the entry that is being applied, and so has to respond to it. */
  #isAwaited = false;
  /** Sends the responses that have to wait until the entry's receipts are stored. */
  readonly #heldResponses: (() => void)[] = [];
  /** The tick until which a learner's catch-up is throttled by the budget, or 0 if it is not. */
  #pacedUntil = 0;
  /**
   * The term in which this node started with a long log. Cleared when its replay need no longer
   * wait.
   */
  #replayTerm: number | undefined;

  constructor(parts: ApplierParts) {
    this.#parts = parts;
    this.#checkpoint = parts.checkpoint;
    this.#proposals = parts.proposals;
    this.#responses = parts.responses;
    this.#pace = parts.pace;
    this.#digestCheck = new DigestCheck(parts, parts.pace);
    const { log, usage, disk } = parts.storage;
    this.lastApplied = log.snapshotIndex;
    const entries = log.lastIndex - log.snapshotIndex;
    const isLong = entries >= longReplay.entries || usage.logBytes >= longReplay.bytes;
    if (parts.limits.boundsReplay && disk && isLong) this.#replayTerm = log.hardState.currentTerm;
  }

  /** Whether the applier has throttled work, and so needs the node to keep ticking. */
  get isPaced(): boolean {
    if (this.#digestCheck.isRunning) return true;
    if (this.#pacedUntil > 0 && this.#isCatchingUp) return true;
    return this.#replayTerm !== undefined && this.#isYieldingToLeader;
  }

  /**
   * Whether this follower postpones its replay to leave the CPU to a new leader. After a process
   * crash, all nodes replay the same log before the JIT has warmed up, but clients wait only for
   * the leader.
   */
  get #isYieldingToLeader(): boolean {
    const { ticks, role, currentTerm } = this.#parts.raft;
    if (ticks >= headStartTicks || role === 'leader') this.#replayTerm = undefined;
    return currentTerm > (this.#replayTerm ?? currentTerm);
  }

  /**
   * Whether this node is a learner that is applying the entries written during its snapshot
   * transfer. A new thread runs unoptimized code, so at full speed it would occupy one core, and
   * the JIT compiler another. Nobody depends on the learner yet, so it stays within the budget, for
   * at most as long as the transfer took.
   */
  get #isCatchingUp(): boolean {
    const { raft, self } = this.#parts;
    if (raft.ticks >= this.#pacedUntil || isVoter(raft.configuration, self.id)) {
      this.#pacedUntil = 0;
    }
    return this.#pacedUntil > 0;
  }

  /**
   * Applies as many committed entries as the limits for one flush allow, and then frees old history
   * (superseded versions of keys). Returns true if more work is ready.
   */
  apply(): boolean {
    if (this.#loading !== undefined) {
      if (this.#loading.next().done) this.#loading = undefined;
      return true;
    }
    const { raft, machine, limits, bounds } = this.#parts;
    const before = this.lastApplied;
    const incoming = this.#incoming;
    // The rest of the snapshot will not arrive if the leader has changed, or if normal replication
    // has already delivered its entries.
    if (
      incoming &&
      ((raft.leaderId ?? incoming.from) !== incoming.from || before >= incoming.index)
    ) {
      this.#abandonIncoming();
    }
    const isYielding = this.#replayTerm !== undefined && this.#isYieldingToLeader;
    const last = isYielding ? before : raft.commitIndex;
    const isPaced = this.#pacedUntil > 0 && this.#isCatchingUp;
    const bytesMax = isPaced ? this.#pace.turnBytes / costOf.coldApply : limits.applyBytesMax;
    machine.budget.left = bounds.applyStepsMax;
    // After resuming a long entry, do not start the next one in the same call. Reads and snapshots
    // had to wait for the long entry, so they go first.
    if (machine.isBusy) this.#finishEntry(machine.resume());
    else if (!this.#checkpoint.isBehind && !this.#digestCheck.isBehind)
      this.#applyEntries(last, bytesMax);
    if (this.lastApplied > before) raft.applied(this.lastApplied);
    if (machine.isBusy) return true;
    const isChecking = this.#digestCheck.step();
    const hasCleanup = machine.tidy();
    const hasEntries =
      this.lastApplied < last && bytesMax > 0 && !this.#checkpoint.isWaitingForReader;
    return isChecking || hasCleanup || hasEntries;
  }

  #applyEntries(last: number, bytesMax: number): void {
    const { raft, storage, machine, limits, receipts } = this.#parts;
    if (limits.isIncomplete && this.lastApplied < last) this.#readAhead();
    let bytesLeft = bytesMax;
    const configuredThrough = raft.membership.index;
    while (this.lastApplied < last && bytesLeft > 0) {
      const index = this.lastApplied + 1;
      const term = storage.log.termAt(index) ?? 0;
      const { waiting, lost } = this.#proposals.takeCommitted(index, term);
      if (lost) this.#responses.rejectAll(lost, 'not-leader');
      const payload = storage.log.payload(index);
      this.#entryBytes = payload.end - payload.start;
      this.#isAwaited = waiting !== undefined;
      receipts?.beginEntry({ index, term }, machine.settings, raft.currentTerm);
      if (index <= configuredThrough && this.#applyConfiguration(index)) continue;
      const send = waiting && this.#responses.batchResponder(waiting, limits.entryBytesMax);
      const onResponse =
        send &&
        ((response: Uint8Array): void => {
          this.#parts.beforeResponse();
          const bytes = machine.withDiagnostics(response);
          if (receipts) this.#heldResponses.push(() => send(bytes));
          else send(bytes);
        });
      this.#finishEntry(
        this.#entryBytes > 0 ? machine.apply(payload, { index, term }, onResponse) : 0,
      );
      if (machine.isBusy || machine.budget.left <= 0) return;
      bytesLeft -= this.#entryBytes;
    }
  }

  /**
   * Scans ahead in the log for deferral markers (`DeferralMarkers`), which record how many commands
   * of a batch were applied before the rest was deferred. A node that runs a placeholder instead of
   * a custom state machine cannot work that out itself.
   */
  #readAhead(): void {
    const {
      storage: { log },
      machine,
      raft,
      limits,
    } = this.#parts;
    machine.deferrals.settled = limits.settled ?? [];
    const known = log.termAt(this.#readTo.index) === this.#readTo.term ? this.#readTo.index : 0;
    for (let index = Math.max(known, this.lastApplied) + 1; index <= log.lastIndex; index += 1) {
      if (raft.configurationAt(index)?.index !== index)
        machine.deferrals.readAhead(log.payload(index));
    }
    this.#readTo = { index: log.lastIndex, term: log.termAt(log.lastIndex) ?? 0 };
  }

  /**
   * Applies the entry if it is a configuration, and returns whether it was. The membership becomes
   * part of the state, and therefore of every snapshot.
   */
  #applyConfiguration(index: number): boolean {
    const { raft, machine } = this.#parts;
    const membership = raft.configurationAt(index);
    if (membership?.index !== index) return false;
    machine.membership = membership;
    if (machine.machines.size > 0) machine.deferrals.addSettling(index);
    this.#finishEntry(0);
    return true;
  }

  /**
   * Advances `lastApplied` and the counters for the current entry, unless that entry has paused.
   */
  #finishEntry(commands: number): void {
    if (this.#parts.machine.isBusy) return;
    if (this.#parts.receipts !== undefined) this.#storeReceipts(this.#parts.receipts);
    this.commandsApplied += commands;
    if (this.#isAwaited) this.writesServed += commands - this.#parts.machine.lastCommitPartCount;
    this.lastApplied += 1;
    const copiedBytes = this.#parts.machine.takeCopiedBytes();
    if (this.#pacedUntil === 0) this.#pace.earn(this.#entryBytes + copiedBytes);
    else this.#pace.spend(this.#entryBytes, costOf.coldApply);
    this.#checkpoint.recordApplied(
      this.#entryBytes + Math.floor(copiedBytes / copiesPerLogByte),
      commands,
    );
    this.#digestCheck.handleApplied(this.lastApplied);
  }

  #storeReceipts(receipts: NonNullable<ApplierParts['receipts']>): void {
    const [{ raft, machine }, index] = [this.#parts, this.lastApplied + 1];
    const isResponding = this.#isAwaited || raft.role === 'leader';
    receipts.endEntry(index, { isResponding, settledIndex: machine.deferrals.settledAt(index) });
    for (const send of this.#heldResponses.splice(0)) send();
  }

  /**
   * Stores one part of the leader's snapshot. With the last part, the snapshot replaces the node's
   * state.
   *
   * A node without keys loads each part as it arrives. Any other node keeps its state until the
   * last part, because the transfer may fail. It then loads the snapshot into the same memory, one
   * piece per loop iteration, so that it never holds two copies of its keys.
   */
  install(part: SnapshotPart): void {
    const { snapshotIndex: index, snapshotTerm: term, offset, bytes, isLast } = part;
    const { raft, storage, machine, bounds } = this.#parts;
    if (offset === 0 && this.#loading === undefined) {
      this.#abandonIncoming();
      this.#incoming = {
        sink: storage.beginSnapshot({ index, term }),
        reader: machine.size === 0 ? machine.restore() : undefined,
        sinceTick: raft.ticks,
        index,
        from: part.from,
      };
    }
    const incoming = this.#incoming;
    if (incoming?.sink.write(bytes) !== 'ok') {
      this.#rejectInstall();
      return;
    }
    incoming.reader?.write(bytes);
    if (!isLast) return;
    if (incoming.sink.finish() !== 'ok') {
      this.#rejectInstall();
      return;
    }
    this.#incoming = undefined;
    this.#checkpoint.reset();
    this.#parts.receipts?.recordInstall(index);
    this.#heldResponses.length = 0;
    const stepBytes = loadedPerStep * bounds.applyStepsMax;
    if (incoming.reader !== undefined) incoming.reader.finish();
    else this.#loading = replaceState(storage, machine, stepBytes);
    this.lastApplied = index;
    this.#pacedUntil = raft.ticks + (raft.ticks - incoming.sinceTick);
    raft.installed(index, term, machine.membership);
  }

  #rejectInstall(): void {
    this.#abandonIncoming();
    this.#parts.raft.installRefused();
  }

  /** Frees the disk space and memory of a partly received snapshot. */
  #abandonIncoming(): void {
    this.#incoming?.sink.abandon();
    if (this.#incoming?.reader !== undefined) this.#parts.machine.abandonRestore();
    this.#incoming = undefined;
  }
}
