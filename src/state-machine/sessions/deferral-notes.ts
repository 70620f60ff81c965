/**
 * The results of a custom machine may defer a batch (`deferral.ts`). A stand-in has no results, and
 * would apply all of it. So the leader logs afterwards how far the batch has come (`op.deferral`), and
 * a node with a stand-in reads those notes ahead. They change nothing on any other node.
 *
 * The batch that follows a deferral is likely to be deferred again, so it always gets a note. If a kill
 * has prevented that, a stand-in refuses to guess.
 */
import { RaftError } from '../../base/errors.js';
import { BatchWriter } from '../../protocol/batch-writer.js';
import type { ByteRange } from '../../protocol/bytes.js';
import { BatchReader, type BatchStamp, batchHeaderBytes, op } from '../../protocol/command.js';

type Note = readonly [index: number, clientId: number, firstSerial: number, applied: number];

/** They are not replicated. Each node makes its own, so that any leader can log them. */
export class DeferralNotes {
  /** Until this node applies them from the log. */
  readonly #unlogged = new Map<string, Note>();
  readonly #unproposed = new Map<string, Note>();
  readonly #ahead = new Map<string, number>();

  get areDue(): boolean {
    return this.#unproposed.size > 0;
  }

  add(index: number, { clientId, firstSerial }: BatchStamp, applied: number): void {
    const note = [index, clientId, firstSerial, applied] as const;
    if (this.#ahead.has(nameOf(note))) return;
    this.#unlogged.set(nameOf(note), note);
    this.#unproposed.set(nameOf(note), note);
  }

  /** A batch for each note that is due. */
  take(): ByteRange[] {
    const batches = Array.from(this.#unproposed.values(), batchOf);
    this.#unproposed.clear();
    return batches;
  }

  /** What was taken may never reach the log. */
  putBack(): void {
    for (const [name, note] of this.#unlogged) this.#unproposed.set(name, note);
  }

  /** Does `op.deferral`. */
  confirm(command: BatchReader): void {
    this.#unlogged.delete(nameIn(command));
    this.#unproposed.delete(nameIn(command));
  }

  /** A note tells of a committed entry, so it is true even if its own entry is never committed. */
  readAhead(payload: ByteRange): void {
    const reader = new BatchReader();
    reader.reset(payload);
    while (reader.nextBatch()) {
      if (reader.clientId !== 0 || !reader.nextCommand() || reader.op !== op.deferral) continue;
      this.#ahead.set(nameIn(reader), reader.argument(3));
    }
  }

  /** How many commands of a batch were applied, if a note that was read ahead says so. */
  appliedOf(index: number, { clientId, firstSerial }: BatchStamp): number | undefined {
    if (this.#ahead.size === 0) return undefined;
    return this.#ahead.get(nameOf([index, clientId, firstSerial]));
  }
}

/** Throws if the batch may change keys behind a command. The reader stays before its first command. */
export function assertNeedsNoNote(batch: BatchReader, index: number): void {
  let hasResults = false;
  while (batch.nextCommand()) {
    if (batch.op === op.command) hasResults = true;
    else if (hasResults && batch.op !== op.once) {
      const message =
        `the program has ended in a burst of long results, and only its state machine can tell which writes of entry ${index} ` +
        'take effect; start the program, and repeat the command while it runs';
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

function batchOf(note: Note): ByteRange {
  const bytes = Buffer.alloc(3 * batchHeaderBytes);
  const writer = new BatchWriter();
  writer.reset(bytes);
  writer.add(op.deferral, '', undefined, note);
  return { bytes, start: 0, end: writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 }) };
}
