/**
 * Admission control for writes: the leader checks each client batch against the free disk, memory
 * and log space before proposing it. Commands that add no data, such as deletes, are admitted as
 * long as there is any space, so a full store can always be emptied.
 *
 * Each kind of shortage is handled differently:
 *
 * - The store is at its size limit. The leader writes that limit to the log (`takeLimitBatch`), and
 *   the state machine enforces it (`quota.ts`).
 * - A disk or a node's memory is full. The leader rejects commands that add data, because there is
 *   no space even for the command itself.
 * - A disk is full, but the commit (an atomic group of commands) has `reserveBytes`, which lets it
 *   use reserved space. The leader flags the commit, and the state machine decides.
 * - A snapshot is about to free space. The leader responds with `log-full`, and the client retries.
 */

import { isOneBatch } from '../protocol/batch-check.ts';
import { BatchReader } from '../protocol/batch-reader.ts';
import { BatchWriter } from '../protocol/batch-writer.ts';
import { type ByteRange, copyOf, viewOf } from '../protocol/bytes.ts';
import {
  appendIdentity,
  batchField,
  batchHeaderBytes,
  commandFlag,
  firstFlagsOffset,
  op,
  roundUp,
} from '../protocol/command.ts';
import type { RejectionReason } from '../protocol/frames.ts';
import { hasQuorum } from '../raft/quorum.ts';
import { type Quota, storeBytesDefault } from '../state-machine/capacity.ts';
import { mayAdd } from '../state-machine/commands/quota.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { LogSpace } from './snapshots/log-space.ts';
import { type Shortage, shortage, type UsageMonitor } from './usage-monitor.ts';

const defaultQuota: Quota = {
  bytesMax: storeBytesDefault,
  keyBytes: 0,
  bytesMin: storeBytesDefault,
};
/**
 * The minimum number of ticks between two attempts to transfer leadership to a node with disk
 * space.
 */
const transferIntervalTicks = 100;

/**
 * The commands that may use the last free space in the log. A range delete can empty the store, and
 * the client has to register a session before it can send one.
 */
const lastResortOps: readonly number[] = [op.deleteSpan, op.register];

export class Admission {
  readonly #options: ReplicaOptions;
  readonly #usage: UsageMonitor;
  readonly #space: LogSpace;
  readonly #reader = new BatchReader();
  /** The store size limit that is in effect at the end of the log. */
  #logged: Quota = defaultQuota;
  #nextTransferTick = 0;

  constructor(options: ReplicaOptions, usage: UsageMonitor, space: LogSpace) {
    this.#options = options;
    this.#usage = usage;
    this.#space = space;
  }

  /**
   * Returns the bytes to append for a client batch, or the reason for rejecting it. If space is
   * short, the result may be a copy in which the commands that add data are replaced by `op.full`.
   *
   * `unstoredBytes` is the size of the batches that were accepted but are not in the log yet.
   */
  admit(batch: ByteRange, unstoredBytes: number): ByteRange | RejectionReason {
    this.#usage.measure();
    const currentShortage = this.#usage.hasNoShortage ? shortage.none : this.#clusterShortage();
    const wanted = unstoredBytes + batch.end - batch.start;
    if (currentShortage === shortage.none && this.#space.hasSpaceFor(wanted, 'add')) return batch;
    return this.#filterBatch(batch, currentShortage, unstoredBytes);
  }

  /**
   * Returns a batch with an `op.limit` command if the store size limit has changed since it was
   * last logged, which is rare. The caller must append it before the admitted batch.
   */
  takeLimitBatch(): ByteRange | undefined {
    const { quota } = this.#usage.limit;
    const { bytesMax, keyBytes, bytesMin, isOverdrawn } = quota;
    const isSame = bytesMax === this.#logged.bytesMax && bytesMin === this.#logged.bytesMin;
    if (isSame && isOverdrawn === this.#logged.isOverdrawn) return undefined;
    this.#logged = quota;
    const bytes = Buffer.alloc(3 * batchHeaderBytes);
    const writer = new BatchWriter();
    writer.reset(bytes);
    // The arguments of `op.limit` after `bytesMax` are optional. The final 1 means `isOverdrawn`.
    const count = isOverdrawn ? 4 : keyBytes > 0 ? 3 : 1;
    writer.add(op.limit, '', undefined, [bytesMax, keyBytes, bytesMin, 1].slice(0, count));
    const end = writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 });
    return { bytes, start: 0, end };
  }

  /**
   * Records that the leader is logging an `op.clock` command, which precedes its other commands and
   * resets the store size limit.
   */
  resetLimit(): void {
    this.#logged = defaultQuota;
  }

  /**
   * Returns the shortage, if any, that prevents the cluster from accepting new data. If only a
   * minority lacks disk space and the leader is part of it, this also starts a leadership transfer.
   *
   * The cluster tolerates a minority with full disks, just as it tolerates one that is down. But
   * one node that is out of memory is enough, because every running node must apply committed
   * entries.
   */
  #clusterShortage(): Shortage {
    const { raft, self } = this.#options;
    const ids = [self.id, ...raft.heardPeers];
    const shortages = ids.map((id) => this.#usage.shortageOf(id));
    const [own = shortage.none] = shortages;
    if (shortages.includes(shortage.memory)) return shortage.memory;
    const healthyIds = ids.filter((_, at) => shortages[at] === shortage.none);
    if (hasQuorum(raft.configuration, (id) => healthyIds.includes(id))) {
      if (own === shortage.disk)
        this.#transferLeadership(healthyIds.filter((id) => raft.configuration.voters.includes(id)));
      return own === shortage.none ? own : shortage.relief;
    }
    if (shortages.includes(shortage.relief)) return shortage.relief;
    if (!shortages.includes(shortage.disk)) return shortage.none;
    return this.#usage.hasJustRecovered ? shortage.relief : shortage.disk;
  }

  #transferLeadership([successor = '']: readonly string[]): void {
    const { raft } = this.#options;
    if (raft.ticks < this.#nextTransferTick) return;
    this.#nextTransferTick = raft.ticks + transferIntervalTicks;
    raft.transferLeadership(successor);
  }

  /** Admits only those commands of a batch that add no data or may use reserved space. */
  #filterBatch(
    original: ByteRange,
    currentShortage: Shortage,
    unstoredBytes: number,
  ): ByteRange | RejectionReason {
    // Work on a copy, because the sender could still modify the original in the shared ring buffer.
    const bytes = Buffer.from(copyOf(original));
    if (!isOneBatch(viewOf(bytes), 0, bytes.length)) return 'malformed';
    const batch = { bytes, start: 0, end: bytes.length };
    const reader = this.#reader;
    reader.reset(batch);
    reader.nextBatch();
    const hasReserves =
      currentShortage === shortage.disk &&
      this.#space.hasSpaceFor(unstoredBytes + batch.end, 'free');
    const { calls, adding, isLastResort } = countCalls(reader, { hasReserves });
    const isFull = currentShortage === shortage.disk || currentShortage === shortage.memory;
    const rejection = !isFull
      ? 'log-full'
      : currentShortage === shortage.disk
        ? 'disk-full'
        : 'memory-full';
    if (adding > 0 && (!isFull || adding === calls)) return rejection;
    reader.rewind();
    const filtered = adding === 0 ? batch : withoutAdditions(reader, { hasReserves });
    const hasSpace = isLastResort || this.#space.hasSpaceFor(unstoredBytes + filtered.end, 'free');
    return hasSpace ? filtered : rejection;
  }
}

/**
 * Options for filtering a batch. `hasReserves` says whether commits with `reserveBytes` are
 * admitted. That applies only to a full disk: the log's reserved space limits what they can add to
 * a disk, but nothing would limit what they add to memory.
 */
interface FilterOptions {
  readonly hasReserves: boolean;
}

function usesReserve(call: BatchReader, { hasReserves }: FilterOptions): boolean {
  return hasReserves && call.op === op.atomic && call.reserveBytes !== undefined;
}

/**
 * Whether this is a short command for a custom state machine, followed by its idempotency record
 * (`op.once`). The command may free space, so its record is allowed to use reserved space.
 */
function hasIdempotencyRecord(command: BatchReader, { hasReserves }: FilterOptions): boolean {
  return hasReserves && command.op === op.command && command.nextOp === op.once && !mayAdd(command);
}

/**
 * Counts the calls in the reader's batch (a commit is one call), and those among them that may add
 * data. As a side effect, sets `commandFlag.isFull` on commits that are admitted into reserved
 * space.
 */
function countCalls(
  reader: BatchReader,
  filterOptions: FilterOptions,
): { calls: number; adding: number; isLastResort: boolean } {
  const survey = { calls: 0, adding: 0, isLastResort: false };
  while (reader.nextCommand()) {
    let partsLeft = reader.op === op.atomic ? reader.partCount : 0;
    let adds = false;
    let isReserved = usesReserve(reader, filterOptions);
    if (isReserved) reader.addFlag(commandFlag.isFull);
    do {
      survey.isLastResort ||= lastResortOps.includes(reader.op);
      isReserved ||= hasIdempotencyRecord(reader, filterOptions);
      adds ||= mayAdd(reader);
      partsLeft -= 1;
    } while (partsLeft >= 0 && reader.nextCommand());
    survey.calls += 1;
    if (adds && !isReserved) survey.adding += 1;
  }
  return survey;
}

/**
 * Returns a copy of the reader's batch in which each command that may add data is replaced by
 * `op.full`, a placeholder that fails when applied. Commands that may use reserved space are kept.
 */
function withoutAdditions(reader: BatchReader, filterOptions: FilterOptions): ByteRange {
  const bytes = Buffer.alloc(reader.batchEnd);
  let from = reader.bytes.copy(bytes, 0, 0, batchHeaderBytes);
  let at = from;
  let reservedLeft = 0;
  while (reader.nextCommand()) {
    if (reservedLeft <= 0 && usesReserve(reader, filterOptions))
      reservedLeft = 1 + reader.partCount;
    if (reservedLeft <= 0 && hasIdempotencyRecord(reader, filterOptions)) reservedLeft = 2;
    const next = roundUp(reader.argumentsEnd, 4);
    if (reservedLeft <= 0 && mayAdd(reader)) at = bytes.writeBigUInt64LE(BigInt(op.full), at);
    else at += reader.bytes.copy(bytes, at, from, next);
    from = next;
    reservedLeft -= 1;
  }
  // This flag is stored in the first command but applies to the whole batch, so it must survive
  // even if that command was replaced.
  const mayDefer = reader.bytes.readUInt8(firstFlagsOffset) & commandFlag.mayDefer;
  bytes.writeUInt8(bytes.readUInt8(firstFlagsOffset) | mayDefer, firstFlagsOffset);
  const { identity } = reader;
  const end = identity ? appendIdentity(bytes, 0, roundUp(at, 8), identity) : roundUp(at, 8);
  bytes.writeUInt32LE(end, batchField.byteLength);
  return { bytes, start: 0, end };
}
