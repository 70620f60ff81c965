/**
 * The changes of a range: each revision once, in order, whole.
 *
 * etcd keeps what was not read yet. If a watch breaks, the next one starts after the last revision
 * that has come. etcd also says from time to time how far an idle watch is, so that it need not
 * start in a past that is forgotten.
 */
import { Ending } from '../client/ending.js';
import { compacted } from '../client/refusal.js';
import type { Change, RevisionChanges } from '../client/store.js';
import type { CheckedCall, CheckedWatch } from '../client/verb-options.js';
import { timedOut } from '../waiting.js';
import type { Connection } from './connection.js';
import { meaningOf } from './failure.js';
import type { EtcdSpan, KeySpace } from './key-space.js';
import type { Received } from './messages.js';

type Response = Received<'WatchResponse'>;

export class Watch implements AsyncIterableIterator<RevisionChanges> {
  readonly #connection: Connection;
  readonly #span: EtcdSpan;
  readonly #node: string | undefined;
  readonly #changeOf: (event: Received<'Event'>) => Change | undefined;
  readonly #ending = new AbortController();
  readonly #signal: AbortSignal;
  readonly #changes: AsyncGenerator<RevisionChanges>;
  /** All changes before this revision have come. */
  #next: number;

  constructor(
    connection: Connection,
    span: EtcdSpan,
    { since, node, signal }: CheckedWatch,
    changeOf: (event: Received<'Event'>) => Change | undefined,
  ) {
    this.#connection = connection;
    this.#span = span;
    this.#node = node;
    this.#changeOf = changeOf;
    const ending = this.#ending.signal;
    this.#signal = signal ? AbortSignal.any([signal, ending]) : ending;
    this.#next = (since ?? connection.newest) + 1;
    const responses = this.#open();
    // The first read opens the watch. Nobody may be there yet to hear that it failed.
    const first = responses.next();
    first.catch(() => {});
    this.#changes = this.#read(responses, first, since === undefined);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<RevisionChanges>> {
    return this.#changes.next();
  }

  async return(): Promise<IteratorResult<RevisionChanges>> {
    this.#ending.abort();
    return await this.#changes.return(undefined);
  }

  #open(): AsyncGenerator<Response> {
    const create = () => ({ ...this.#span, startRevision: this.#next, progressNotify: true });
    return this.#connection.watch(() => ({ create: create() }), this.#signal, this.#node);
  }

  async *#read(
    opened: AsyncGenerator<Response>,
    first: Promise<IteratorResult<Response>>,
    isFromNow: boolean,
  ): AsyncGenerator<RevisionChanges> {
    let responses = opened;
    try {
      for (let count = 1; ; count += 1) {
        const { value: response, done } = await (count === 1 ? first : responses.next());
        if (done) return;
        if (response.canceled) {
          // The first two responses are 'created' and this one: the client has heard nothing for so
          // long that even the start of a new watch is forgotten.
          const isStart = isFromNow && count === 2 && response.compactRevision > 0;
          if (!isStart) throw this.#refusal(response);
          await responses.return(undefined);
          this.#next = response.compactRevision + 1;
          responses = this.#open();
        } else {
          yield* this.#revisionsOf(response);
        }
      }
    } catch (error) {
      if (!this.#ending.signal.aborted) throw error;
    } finally {
      this.#ending.abort();
    }
  }

  *#revisionsOf({ created, events, header }: Response): Generator<RevisionChanges> {
    // Without events it says that all changes up to its revision have come.
    if (!created && events.length === 0)
      this.#next = Math.max(this.#next, (header?.revision ?? 0) + 1);
    const changes = events.flatMap((event) => this.#changeOf(event) ?? []);
    for (let at = 0; at < changes.length; ) {
      const revision = changes[at]?.revision ?? 0;
      const start = at;
      while (changes[at]?.revision === revision) at += 1;
      if (revision < this.#next) continue;
      this.#next = revision + 1;
      yield { revision, changes: changes.slice(start, at) };
    }
  }

  #refusal({ compactRevision, cancelReason }: Response): Error {
    if (compactRevision > 0) return compacted(this.#next - 1, compactRevision);
    return meaningOf('etcd', new Error(cancelReason)).error;
  }
}

/** The oldest revision that can be read, if the history was ever shortened. */
export async function oldestRevision(
  connection: Connection,
  space: KeySpace,
  { signal, timeoutMs }: CheckedCall,
): Promise<number> {
  const { clock } = connection;
  const late = (): Error => timedOut('the oldest revision', timeoutMs);
  using ending = new Ending({ clock, signals: [signal], timeoutMs, late });
  // Only the end of a watch that starts before it names it.
  const create = { ...space.nothing, startRevision: 1 };
  for await (const response of connection.watch(() => ({ create }), ending.signal)) {
    if (response.compactRevision > 0) return response.compactRevision;
  }
  return 1;
}
