/**
 * A watch asks the leader for the changes after a revision. The leader answers when there are any.
 * Nothing else is sent, so a watch that nobody reads costs nobody anything.
 *
 *     next() ──> changes after r? ─────── waits ───────> changes up to s ──> next() ──> after s? …
 */
import { EntryReader } from '../machine/entry.js';
import { outcome } from '../machine/outcome.js';
import { type CommandAnswer, entryAt } from './answers.js';
import type { Codec } from './codec.js';
import { onAbort } from './ending.js';
import { compacted } from './refusal.js';
import type { Change, RevisionChanges } from './store.js';

export interface WatchTerms {
  /** Changes after this revision come. */
  readonly since: number;
  readonly codec: Codec;
  /** Asks for the changes after a revision. */
  readonly ask: (since: number) => Promise<CommandAnswer>;
  /** Ends the watch with their reason. */
  readonly signals: readonly AbortSignal[];
}

/** One call of `next`. */
interface Call {
  readonly resolve: (result: IteratorResult<RevisionChanges, undefined>) => void;
  readonly reject: (reason: unknown) => void;
}

/**
 * The changes of one watch. It is no async generator, because a hundred watches may wait for the
 * same change, and a generator needs several turns of the microtask queue for each.
 */
export class ClientWatch implements AsyncIterableIterator<RevisionChanges, undefined> {
  readonly #begin: () => WatchTerms;
  #terms: WatchTerms | undefined;
  #listeners: readonly Disposable[] = [];
  /** In their order. All but the first wait for it. */
  readonly #calls: Call[] = [];
  /** What has come, and was not asked for yet. */
  #ready: readonly RevisionChanges[] = [];
  #given = 0;
  #seen = 0;
  #isAsking = false;
  #isOver = false;
  /** Why the watch has ended, if nobody has been told yet. */
  #untold: { readonly reason: unknown } | undefined;

  /** `begin` throws if the caller's arguments are wrong. The first `next` passes this on. */
  constructor(begin: () => WatchTerms) {
    this.#begin = begin;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<RevisionChanges, undefined>> {
    return new Promise((resolve, reject) => {
      this.#calls.push({ resolve, reject });
      if (this.#calls.length === 1) this.#serve();
    });
  }

  async return(): Promise<IteratorResult<RevisionChanges, undefined>> {
    this.#end();
    return { done: true, value: undefined };
  }

  #serve(): void {
    for (let [call] = this.#calls; call !== undefined; [call] = this.#calls) {
      const changes = this.#ready[this.#given];
      if (changes === undefined && !this.#isOver) {
        this.#ask();
        return;
      }
      this.#calls.shift();
      this.#given += 1;
      if (!this.#isOver && changes !== undefined) call.resolve({ done: false, value: changes });
      else if (this.#untold === undefined) call.resolve({ done: true, value: undefined });
      else call.reject(this.#untold.reason);
      if (this.#isOver) this.#untold = undefined;
    }
  }

  #ask(): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    try {
      this.#terms ??= this.#open();
      this.#terms.ask(this.#seen).then(this.#answered, this.#failed);
    } catch (error) {
      this.#failed(error);
    }
  }

  #open(): WatchTerms {
    const terms = this.#begin();
    for (const signal of terms.signals) signal.throwIfAborted();
    this.#seen = terms.since;
    this.#listeners = terms.signals.map((signal) =>
      onAbort(signal, () => this.#failed(signal.reason)),
    );
    return terms;
  }

  readonly #failed = (reason: unknown): void => this.#end({ reason });

  readonly #answered = (answer: CommandAnswer): void => {
    this.#isAsking = false;
    if (this.#isOver || this.#terms === undefined) return;
    try {
      this.#take(answer, this.#terms.codec);
    } catch (error) {
      this.#failed(error);
      return;
    }
    this.#serve();
  };

  #take({ outcome: code, bytes, revision }: CommandAnswer, codec: Codec): void {
    if (code === outcome.compacted) throw compacted(this.#seen, bytes.readDoubleLE());
    // If not, another watch had asked in the same request, and only that one has changes.
    const hasChanges = code === outcome.ok;
    this.#ready = hasChanges ? revisionsOf(bytes, codec) : [];
    this.#given = 0;
    this.#seen = hasChanges ? bytes.readDoubleLE() : Math.max(this.#seen, revision);
  }

  #end(failure?: { readonly reason: unknown }): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#untold = failure;
    for (const listener of this.#listeners) listener[Symbol.dispose]();
    this.#serve();
  }
}

const reader = new EntryReader();

/** The changes of an answer by their revision; see `range-read.ts`. */
function revisionsOf(bytes: Buffer, codec: Codec): RevisionChanges[] {
  const revisions: RevisionChanges[] = [];
  reader.reset({ bytes, start: 8, end: bytes.length });
  let changes: Change[] = [];
  let revision = 0;
  while (reader.next()) {
    if (reader.revision !== revision && changes.length > 0) {
      revisions.push({ revision, changes });
      changes = [];
    }
    revision = reader.revision;
    changes.push(changeAt(reader, codec));
  }
  if (changes.length > 0) revisions.push({ revision, changes });
  return revisions;
}

function changeAt(reader: EntryReader, codec: Codec): Change {
  const { key, value, version, createRevision, revision, leaseId } = entryAt(reader, codec);
  if (reader.valueBytes < 0) return { type: 'delete', key, value: undefined, revision };
  return { type: 'set', key, value, version, createRevision, revision, leaseId };
}
