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
 * A process can be killed before it has logged a marker. An entry is _settled_ once the log has all
 * markers up to it, and the leader notes the last such entry on disk (`protocol/receipt.ts`). A
 * membership change may delete that note, so it is followed by a marker that says the same. If a
 * batch is not settled, has no marker, and could have been deferred, a placeholder throws.
 *
 * Before format 9 there was no note. Instead, the batch after a deferral always got a marker. The
 * first deferral of a burst cannot be detected in such a log.
 */
import { RaftError } from '../../base/errors.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { type BatchStamp, batchHeaderBytes, op } from '../../protocol/command.ts';
import type { LogPosition } from '../../protocol/receipt.ts';
import type { ResponseLimits } from './response-limits.ts';

/** The first rules version whose leaders note which entries are settled. */
export const settlingRules = 9;

/** The size of the largest result of a state machine. */
const largestResultBytes = 8 << 20;

type Marker = readonly [index: number, clientId: number, firstSerial: number, applied: number];

/**
 * The markers that one node knows of. They are not replicated: each node derives its own, so that
 * whichever node is the leader can log them.
 */
export class DeferralMarkers {
  /** For a placeholder: settled entries, each with the term of the leader that noted it. */
  settled: readonly LogPosition[] = [];
  /** The markers that this node has created, but not yet applied from the log. */
  readonly #unlogged = new Map<string, Marker>();
  /** The markers in `#unlogged` that have not been proposed yet. */
  readonly #unproposed = new Map<string, Marker>();
  /** The number of applied commands for each marker that `readAhead` has found. */
  readonly #ahead = new Map<string, number>();
  /** The last entry that is settled according to those markers. */
  #settledIndex = 0;
  /** For a placeholder: the serial number of each client's last unconfirmed batch with a command. */
  readonly #lastCommands = new Map<number, number>();

  get hasPending(): boolean {
    return this.#unproposed.size > 0;
  }

  add(
    index: number,
    { clientId, firstSerial }: Omit<BatchStamp, 'lowestSerial'>,
    applied: number,
  ): void {
    const marker = [index, clientId, firstSerial, applied] as const;
    if (this.#ahead.has(nameOf(marker))) return;
    this.#unlogged.set(nameOf(marker), marker);
    this.#unproposed.set(nameOf(marker), marker);
  }

  /** Adds a marker for no client, which settles the entry because markers are logged in order. */
  addSettling(index: number): void {
    this.add(index, { clientId: 0, firstSerial: 0 }, 0);
  }

  /** Returns the last settled entry, given that all entries up to `index` have been applied. */
  settledAt(index: number): number {
    for (const [at, clientId] of this.#unlogged.values()) if (clientId !== 0) return at - 1;
    return index;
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
      if (reader.argument(1) === 0)
        this.#settledIndex = Math.max(this.#settledIndex, reader.argument(0));
    }
  }

  /** Returns how many commands of a batch were applied, if `readAhead` has found its marker. */
  appliedOf(index: number, { clientId, firstSerial }: BatchStamp): number | undefined {
    if (this.#ahead.size === 0) return undefined;
    return this.#ahead.get(nameOf([index, clientId, firstSerial]));
  }

  /**
   * Throws if a placeholder cannot know whether a write of the batch takes effect, because it follows
   * a command of the same client. `needsMarker` is true if the batch is from before format 9 and
   * follows a deferral. Leaves the reader before the first command.
   */
  checkWithoutCode(
    batch: BatchReader,
    entry: LogPosition,
    { needsMarker }: { readonly needsMarker: boolean },
  ): void {
    const { clientId, firstSerial, lowestSerial } = batch;
    if ((this.#lastCommands.get(clientId) ?? 0) < lowestSerial) this.#lastCommands.delete(clientId);
    const isUnsettled = this.#isUnsettled(batch, entry);
    const isInDoubt =
      isUnsettled || (needsMarker && this.appliedOf(entry.index, batch) === undefined);
    let hasResults = isUnsettled && this.#lastCommands.has(clientId);
    while (batch.nextCommand()) {
      if (batch.op === op.command) {
        hasResults = true;
        this.#lastCommands.set(clientId, firstSerial);
      } else if (isInDoubt && hasResults && batch.op !== op.once) throw needsCodeError(entry.index);
    }
    batch.rewind();
  }

  /**
   * Throws if the results for other clients may have crowded the sessions, and the batch has left
   * its own session with more responses than it could then keep. The sizes are the placeholder's.
   */
  checkCrowding(
    batch: BatchReader,
    entry: LogPosition,
    { ownBytes, allBytes }: { readonly ownBytes: number; readonly allBytes: number },
    limits: ResponseLimits,
  ): void {
    if (this.#lastCommands.size === 0 || ownBytes <= limits.leastBytes) return;
    const unknownBytes = this.#lastCommands.size * (limits.sessionBytes + largestResultBytes);
    if (allBytes + unknownBytes > limits.allBytes && this.#isUnsettled(batch, entry))
      throw needsCodeError(entry.index);
  }

  /** Whether the batch may have a marker that never reached the log. Always false before format 9. */
  #isUnsettled(batch: BatchReader, { index, term }: LogPosition): boolean {
    if (batch.format < settlingRules || index <= this.#settledIndex) return false;
    const isNoted = this.settled.some((noted) => index <= noted.index && term <= noted.term);
    return !isNoted && this.appliedOf(index, batch) === undefined;
  }
}

function needsCodeError(index: number): RaftError {
  const message =
    `Log entry ${index} cannot be replayed without the application's custom state machine. ` +
    'The application stopped without closing the store, and only that code can determine which ' +
    'of its last writes take effect. Start the application, and then repeat this command.';
  return new RaftError('RAFT_WRONG_MACHINE', message, { details: { index } });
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
