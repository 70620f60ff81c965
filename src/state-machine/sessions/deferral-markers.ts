/**
 * Lets CLI commands replay the log correctly without the user's custom state machine.
 *
 * A node stops partway through a batch, and defers the rest (leaves it for the client to resend),
 * when the state machine's results exceed the client's response budget (`deferral.ts`). The CLI
 * runs a placeholder state machine that produces no results, so it would apply the whole batch and
 * diverge. To prevent this, the leader follows the batch with a marker (`op.deferral`) that records
 * how many commands were applied. A node with a placeholder looks ahead in the log for these
 * markers. On other nodes they have no effect on the state.
 *
 * The batch that follows a deferral is likely to be deferred again, so it always gets a marker. If
 * the process was killed before that marker was logged, a placeholder throws rather than guess.
 *
 * One case cannot be detected. Nothing in the log announces the first deferral of a burst, so if
 * the process was killed before that marker was logged, a placeholder applies the whole batch,
 * including the writes that were deferred and never acknowledged.
 */
import { RaftError } from '../../base/errors.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { type BatchStamp, batchHeaderBytes, op } from '../../protocol/command.ts';

type Marker = readonly [index: number, clientId: number, firstSerial: number, applied: number];

/**
 * The markers that one node knows of. They are not replicated: each node derives its own, so that
 * whichever node is the leader can log them.
 */
export class DeferralMarkers {
  /** The markers that this node has created, but not yet applied from the log. */
  readonly #unlogged = new Map<string, Marker>();
  /** The markers in `#unlogged` that have not been proposed yet. */
  readonly #unproposed = new Map<string, Marker>();
  /** The number of applied commands for each marker that `readAhead` has found. */
  readonly #ahead = new Map<string, number>();

  get hasPending(): boolean {
    return this.#unproposed.size > 0;
  }

  add(index: number, { clientId, firstSerial }: BatchStamp, applied: number): void {
    const marker = [index, clientId, firstSerial, applied] as const;
    if (this.#ahead.has(nameOf(marker))) return;
    this.#unlogged.set(nameOf(marker), marker);
    this.#unproposed.set(nameOf(marker), marker);
  }

  /** Returns a batch to propose for each pending marker, and considers them proposed. */
  take(): ByteRange[] {
    const batches = Array.from(this.#unproposed.values(), batchOf);
    this.#unproposed.clear();
    return batches;
  }

  /** Makes all unlogged markers pending again, because a proposal may never reach the log. */
  putBack(): void {
    for (const [name, marker] of this.#unlogged) this.#unproposed.set(name, marker);
  }

  /**
   * Applies `op.deferral`: the marker is in the log, so this node no longer needs to propose it.
   */
  confirm(command: BatchReader): void {
    this.#unlogged.delete(nameIn(command));
    this.#unproposed.delete(nameIn(command));
  }

  /**
   * Collects the markers in an entry that has not been applied yet. A marker describes a committed
   * entry, so it is true even if its own entry is never committed.
   */
  readAhead(payload: ByteRange): void {
    const reader = new BatchReader();
    reader.reset(payload);
    while (reader.nextBatch()) {
      if (reader.clientId !== 0 || !reader.nextCommand() || reader.op !== op.deferral) continue;
      this.#ahead.set(nameIn(reader), reader.argument(3));
    }
  }

  /** Returns how many commands of a batch were applied, if `readAhead` has found its marker. */
  appliedOf(index: number, { clientId, firstSerial }: BatchStamp): number | undefined {
    if (this.#ahead.size === 0) return undefined;
    return this.#ahead.get(nameOf([index, clientId, firstSerial]));
  }
}

/**
 * Throws if a placeholder cannot apply the batch without a marker, because an operation that may
 * change keys follows a custom state machine's command. Leaves the reader before the first command.
 */
export function assertNeedsNoMarker(batch: BatchReader, index: number): void {
  let hasResults = false;
  while (batch.nextCommand()) {
    if (batch.op === op.command) hasResults = true;
    else if (hasResults && batch.op !== op.once) {
      const message =
        `Log entry ${index} cannot be replayed without the application's custom state machine. ` +
        'The application exited while that state machine was returning many large results, so ' +
        "only its code can determine which of the entry's writes take effect. Start the " +
        'application, and repeat this command while it is running.';
      throw new RaftError('RAFT_WRONG_MACHINE', message, { details: { index } });
    }
  }
  batch.rewind();
}

function nameOf([index, clientId, firstSerial]: readonly number[]): string {
  return `${index} ${clientId} ${firstSerial}`;
}

function nameIn(command: BatchReader): string {
  return nameOf([0, 1, 2].map((at) => command.argument(at)));
}

function batchOf(marker: Marker): ByteRange {
  const bytes = Buffer.alloc(3 * batchHeaderBytes);
  const writer = new BatchWriter();
  writer.reset(bytes);
  writer.add(op.deferral, '', undefined, marker);
  return { bytes, start: 0, end: writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 }) };
}
