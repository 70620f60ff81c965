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
 * A process can be killed before it has logged a marker. The leader therefore notes on disk up to
 * which entry the log has all markers, which makes those entries _settled_ (`../receipts.ts`). In
 * any other entry, a placeholder throws rather than apply a write that follows a command of the same
 * client, unless the client had confirmed that command's response or the batch has a marker.
 *
 * Before format 9 there was no such note. For those entries, a placeholder relies on the rule that
 * the batch after a deferral always gets a marker, and cannot detect the first deferral of a burst.
 */
import { RaftError } from '../../base/errors.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { type BatchStamp, batchHeaderBytes, op } from '../../protocol/command.ts';
import type { LogPosition } from '../../protocol/receipt.ts';

/** The first rules version whose leaders note which entries are settled. */
const settlingRules = 9;

type Marker = readonly [index: number, clientId: number, firstSerial: number, applied: number];

/**
 * The markers that one node knows of. They are not replicated: each node derives its own, so that
 * whichever node is the leader can log them.
 */
export class DeferralMarkers {
  /** For a placeholder: the last settled entry, with the term of the leader that noted it. */
  settled: LogPosition | undefined;
  /** The markers that this node has created, but not yet applied from the log. */
  readonly #unlogged = new Map<string, Marker>();
  /** The markers in `#unlogged` that have not been proposed yet. */
  readonly #unproposed = new Map<string, Marker>();
  /** The number of applied commands for each marker that `readAhead` has found. */
  readonly #ahead = new Map<string, number>();
  /** For a placeholder: by client, the first serial number of its last batch with a command. */
  readonly #lastCommands = new Map<number, number>();

  get hasPending(): boolean {
    return this.#unproposed.size > 0;
  }

  add(index: number, { clientId, firstSerial }: BatchStamp, applied: number): void {
    const marker = [index, clientId, firstSerial, applied] as const;
    if (this.#ahead.has(nameOf(marker))) return;
    this.#unlogged.set(nameOf(marker), marker);
    this.#unproposed.set(nameOf(marker), marker);
  }

  /** Returns the last settled entry, given that all entries up to `index` have been applied. */
  settledAt(index: number): number {
    const [unloggedIndex = index + 1] = this.#unlogged.values().next().value ?? [];
    return unloggedIndex - 1;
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

  /**
   * Throws if a placeholder cannot know whether a write of the batch takes effect. `needsMarker` is
   * true if the batch follows a deferral. Leaves the reader before the first command.
   */
  checkWithoutCode(
    batch: BatchReader,
    { index, term }: LogPosition,
    { needsMarker }: { readonly needsMarker: boolean },
  ): void {
    const { settled } = this;
    const isSettled = settled !== undefined && index <= settled.index && term <= settled.term;
    const isUnsettled = batch.format >= settlingRules && !isSettled;
    const isInDoubt = (isUnsettled || needsMarker) && this.appliedOf(index, batch) === undefined;
    const lastCommand = this.#lastCommands.get(batch.clientId) ?? -1;
    let hasResults = isUnsettled && lastCommand >= batch.lowestSerial;
    while (batch.nextCommand()) {
      if (batch.op === op.command) {
        hasResults = true;
        this.#lastCommands.set(batch.clientId, batch.firstSerial);
      } else if (isInDoubt && hasResults && batch.op !== op.once) throw needsCodeError(index);
    }
    batch.rewind();
  }
}

function needsCodeError(index: number): RaftError {
  const message =
    `Log entry ${index} cannot be replayed without the application's custom state machine. ` +
    'The application exited with writes in progress behind commands of that state machine, and ' +
    'only its code can determine which of them take effect. Start the application, and repeat ' +
    'this command while it is running.';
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
