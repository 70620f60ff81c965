/**
 * What a leader lets into its log. Commands that add no data come in as long as there is any room,
 * so a full store can always be emptied.
 *
 *     the store is at its limit     the state machine refuses, by the limit in the log (`quota.ts`)
 *     a disk or a memory is full    the leader refuses: there is no room for the command itself
 *     a disk, and `reserveBytes`    the leader marks the commit, and the state machine judges it
 *     a snapshot is making room     the client tries again
 */

import { isOneBatch } from '../protocol/batch-check.js';
import { BatchWriter } from '../protocol/batch-writer.js';
import { type ByteRange, copyOf, viewOf } from '../protocol/bytes.js';
import {
  BatchReader,
  batchField,
  batchHeaderBytes,
  commandFlag,
  firstFlagsOffset,
  op,
  roundUp,
} from '../protocol/command.js';
import type { RefusalReason } from '../protocol/frames.js';
import { hasQuorum } from '../raft/quorum.js';
import { type Quota, storeBytesDefault } from '../state-machine/capacity.js';
import { mayAdd } from '../state-machine/commands/quota.js';
import type { ReplicaOptions } from './parts.js';
import type { LogSpace } from './snapshots/log-space.js';
import { type Shortage, shortage, type UsageMonitor } from './usage-monitor.js';

const usualQuota: Quota = { bytesMax: storeBytesDefault, keyBytes: 0, bytesMin: storeBytesDefault };
/** Ticks between two attempts to hand the leadership to a node with room. */
const handoverTicks = 100;

/** The end of the log is for these. One of them can empty the store, and it needs a session. */
const lastResorts: readonly number[] = [op.deleteSpan, op.register];

export class Admission {
  readonly #options: ReplicaOptions;
  readonly #usage: UsageMonitor;
  readonly #space: LogSpace;
  readonly #reader = new BatchReader();
  /** The limit that holds at the end of the log. */
  #logged: Quota = usualQuota;
  #handoverTick = 0;

  constructor(options: ReplicaOptions, usage: UsageMonitor, space: LogSpace) {
    this.#options = options;
    this.#usage = usage;
    this.#space = space;
  }

  /**
   * What the log gets for the batch of a client, or why it gets nothing. `unstoredBytes` are
   * gathered, and not in the log yet.
   */
  admit(batch: ByteRange, unstoredBytes: number): ByteRange | RefusalReason {
    this.#usage.look();
    const lack = this.#usage.isAmple ? shortage.none : this.#lack();
    const wanted = unstoredBytes + batch.end - batch.start;
    if (lack === shortage.none && this.#space.hasSpaceFor(wanted, 'add')) return batch;
    return this.#sift(batch, lack, unstoredBytes);
  }

  /** A batch with a new limit, which must come before the admitted one; mostly `undefined`. */
  takeLimit(): ByteRange | undefined {
    const { quota } = this.#usage.limit;
    const { bytesMax, keyBytes, bytesMin, isOverdrawn } = quota;
    const isSame = bytesMax === this.#logged.bytesMax && bytesMin === this.#logged.bytesMin;
    if (isSame && isOverdrawn === this.#logged.isOverdrawn) return undefined;
    this.#logged = quota;
    const bytes = Buffer.alloc(3 * batchHeaderBytes);
    const writer = new BatchWriter();
    writer.reset(bytes);
    const count = isOverdrawn ? 4 : keyBytes > 0 ? 3 : 1;
    writer.add(op.limit, '', undefined, [bytesMax, keyBytes, bytesMin, 1].slice(0, count));
    const end = writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 });
    return { bytes, start: 0, end };
  }

  /** The log gets a `clock` command, which ends the limit. */
  forgetLimit(): void {
    this.#logged = usualQuota;
  }

  /**
   * What keeps the cluster from taking new data. It does without a minority whose disks are full,
   * as without one that is down. But every node that runs must apply what is committed.
   */
  #lack(): Shortage {
    const { raft, self } = this.#options;
    const ids = [self.id, ...raft.heardPeers];
    const lacks = ids.map((id) => this.#usage.shortageOf(id));
    const [own = shortage.none] = lacks;
    if (lacks.includes(shortage.memory)) return shortage.memory;
    const able = ids.filter((_, at) => lacks[at] === shortage.none);
    if (hasQuorum(raft.configuration, (id) => able.includes(id))) {
      if (own === shortage.disk)
        this.#handOver(able.filter((id) => raft.configuration.voters.includes(id)));
      return own === shortage.none ? own : shortage.relief;
    }
    if (lacks.includes(shortage.relief)) return shortage.relief;
    if (!lacks.includes(shortage.disk)) return shortage.none;
    return this.#usage.hasJustRecovered ? shortage.relief : shortage.disk;
  }

  #handOver([successor = '']: readonly string[]): void {
    const { raft } = this.#options;
    if (raft.ticks < this.#handoverTick) return;
    this.#handoverTick = raft.ticks + handoverTicks;
    raft.transferLeadership(successor);
  }

  /** Lets those commands pass that add no data. */
  #sift(original: ByteRange, lack: Shortage, unstoredBytes: number): ByteRange | RefusalReason {
    // The sender could still change what is in the ring.
    const bytes = Buffer.from(copyOf(original));
    if (!isOneBatch(viewOf(bytes), 0, bytes.length)) return 'malformed';
    const batch = { bytes, start: 0, end: bytes.length };
    const reader = this.#reader;
    reader.reset(batch);
    reader.nextBatch();
    const hasReserves =
      lack === shortage.disk && this.#space.hasSpaceFor(unstoredBytes + batch.end, 'free');
    const { calls, adding, isLastResort } = surveyOf(reader, { hasReserves });
    const isFull = lack === shortage.disk || lack === shortage.memory;
    const refusal = !isFull ? 'log-full' : lack === shortage.disk ? 'disk-full' : 'memory-full';
    if (adding > 0 && (!isFull || adding === calls)) return refusal;
    reader.rewind();
    const sifted = adding === 0 ? batch : withoutAdditions(reader, { hasReserves });
    const hasSpace = isLastResort || this.#space.hasSpaceFor(unstoredBytes + sifted.end, 'free');
    return hasSpace ? sifted : refusal;
  }
}

/**
 * Whether commits with `reserveBytes` come in. The reserve of the log bounds what they can add to
 * a disk. Nothing would bound what they add to a memory.
 */
interface Sieve {
  readonly hasReserves: boolean;
}

function usesReserve(call: BatchReader, { hasReserves }: Sieve): boolean {
  return hasReserves && call.op === op.atomic && call.reserveBytes !== undefined;
}

/** A short command may empty its machine, so the record that follows it comes in by the reserve. */
function bringsRecord(command: BatchReader, { hasReserves }: Sieve): boolean {
  return hasReserves && command.op === op.command && command.nextOp === op.once && !mayAdd(command);
}

/**
 * How many calls the batch at the reader has, and how many of them may add data. It marks those
 * that come in by their reserve.
 */
function surveyOf(
  reader: BatchReader,
  sieve: Sieve,
): { calls: number; adding: number; isLastResort: boolean } {
  const survey = { calls: 0, adding: 0, isLastResort: false };
  while (reader.nextCommand()) {
    let partsLeft = reader.op === op.atomic ? reader.partCount : 0;
    let adds = false;
    let isReserved = usesReserve(reader, sieve);
    if (isReserved) reader.addFlag(commandFlag.isFull);
    do {
      survey.isLastResort ||= lastResorts.includes(reader.op);
      isReserved ||= bringsRecord(reader, sieve);
      adds ||= mayAdd(reader);
      partsLeft -= 1;
    } while (partsLeft >= 0 && reader.nextCommand());
    survey.calls += 1;
    if (adds && !isReserved) survey.adding += 1;
  }
  return survey;
}

/** A copy of the batch at the reader, with `op.full` in the place of each command that may add. */
function withoutAdditions(reader: BatchReader, sieve: Sieve): ByteRange {
  const bytes = Buffer.alloc(reader.batchEnd);
  let from = reader.bytes.copy(bytes, 0, 0, batchHeaderBytes);
  let at = from;
  let reservedLeft = 0;
  while (reader.nextCommand()) {
    if (reservedLeft <= 0 && usesReserve(reader, sieve)) reservedLeft = 1 + reader.partCount;
    if (reservedLeft <= 0 && bringsRecord(reader, sieve)) reservedLeft = 2;
    const next = roundUp(reader.argumentsEnd, 4);
    if (reservedLeft <= 0 && mayAdd(reader)) at = bytes.writeBigUInt64LE(BigInt(op.full), at);
    else at += reader.bytes.copy(bytes, at, from, next);
    from = next;
    reservedLeft -= 1;
  }
  // This flag is about the whole batch.
  const mayDefer = reader.bytes.readUInt8(firstFlagsOffset) & commandFlag.mayDefer;
  bytes.writeUInt8(bytes.readUInt8(firstFlagsOffset) | mayDefer, firstFlagsOffset);
  const end = roundUp(at, 8);
  bytes.writeUInt32LE(end, batchField.byteLength);
  return { bytes, start: 0, end };
}
