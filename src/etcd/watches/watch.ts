/**
 * The changes of a range: each revision once, in order, whole, or else an error.
 *
 * etcd keeps what was not read yet. If a stream breaks, the next one goes on after the last
 * revision that has come. etcd also says from time to time how far an idle watch is, so that it
 * need not go on in a past that is forgotten.
 *
 * Before 3.4.36 and 3.5.18, a stream that has to catch up from the very revision of a compaction
 * misses the deletes of that revision. So such a stream starts one revision earlier than it has to.
 * Then etcd refuses it.
 */

import type { CheckedCall, CheckedWatch } from '../../api/call-options.js';
import { compacted, notYet } from '../../api/refusal.js';
import type { Change, RevisionChanges } from '../../api/store.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import { sleep } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';
import { timedOut } from '../../base/time/waiting.js';
import type { Connection } from '../connection/connection.js';
import type { EtcdSpan, KeySpace } from '../key-space.js';
import type { RangeReader } from '../locks/lock-keys.js';
import type { WatchFilter } from '../locks/watch-filter.js';
import { type EtcdTimeline, restored } from '../newest.js';
import type { Given, Received } from '../protobuf/messages.js';

type Response = Received<'WatchResponse'>;
type Event = Received<'Event'>;

/** What a watch makes of the events of etcd. */
export interface WatchView {
  readonly changeOf: (event: Event) => Change | undefined;
  /** Absent if the changes of lock keys stay in. */
  readonly filter?: WatchFilter | undefined;
  /** Aborted when the store is closed. */
  readonly closing?: AbortSignal;
  /** The watch has begun, or ended. */
  readonly count?: (change: 1 | -1) => void;
}

/** A stream that catches up gets so many revisions at once. The rest is a new start for etcd. */
const batchRevisions = 1_000;
/** A read counts as made at the call if it leaves and is answered within these times. */
const leavingMsMax = 15;
const answerMsMax = 100;

export class Watch implements AsyncIterableIterator<RevisionChanges> {
  readonly #connection: Connection;
  readonly #span: EtcdSpan;
  readonly #node: string | undefined;
  readonly #view: WatchView;
  readonly #timeline: EtcdTimeline;
  readonly #controller = new AbortController();
  readonly #held: Disposable[] = [];
  readonly #starting: Disposable;
  readonly #incoming = this.#responses();
  #changes: AsyncGenerator<RevisionChanges>;
  /** Calls of `next` that have not settled. */
  #reads = 0;
  /** All changes before this revision have come. */
  #next: number;
  /** Whether its streams start one revision early. */
  #overlaps = false;
  /** The revision of etcd at the call, for a watch without `since` that has had no change yet. */
  #atCall: Promise<number> | undefined;
  #isReturned = false;

  constructor(
    connection: Connection,
    span: EtcdSpan,
    { since, node, signal }: CheckedWatch,
    view: WatchView,
  ) {
    this.#connection = connection;
    this.#span = span;
    this.#node = node;
    this.#view = view;
    const { timeline } = connection.restores;
    this.#timeline = timeline;
    this.#next = (since ?? timeline.revision) + 1;
    if (since && since > timeline.revision && since <= timeline.lostRevision) {
      throw restored(timeline.revision);
    }
    const endsWith = (one: AbortSignal): Disposable => onAbort(one, () => this.#abort(one.reason));
    view.count?.(1);
    this.#held.push({ [Symbol.dispose]: () => view.count?.(-1) });
    this.#starting = timeline.starts.begin();
    this.#held.push(this.#starting, connection.restores.watch(), endsWith(timeline.end.signal));
    for (const one of [signal, view.closing]) if (one) this.#held.push(endsWith(one));
    if (since === undefined) this.#atCall = revisionNow(connection);
    else if (since > timeline.revision) void this.#checkStart(since, span);
    // The first read opens the watch. Nobody may be there yet to hear that it failed.
    const first = this.#incoming.next();
    first.catch(() => this.#release());
    this.#changes = this.#read(first);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<RevisionChanges>> {
    this.#reads += 1;
    try {
      return await this.#changes.next();
    } finally {
      this.#reads -= 1;
    }
  }

  async return(): Promise<IteratorResult<RevisionChanges>> {
    this.#isReturned = true;
    this.#end(undefined);
    return await this.#changes.return(undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** etcd would wait for a revision that it has not reached, and drop the changes until then. */
  async #checkStart(since: number, { key }: EtcdSpan): Promise<void> {
    try {
      const { header } = await this.#readRange({ key, countOnly: true });
      if (header && header.revision < since) throw notYet(since, header.revision, 'since');
    } catch (error) {
      if (!this.#controller.signal.aborted) this.#abort(error);
    }
  }

  /** What was not read is dropped, because the program may keep the watch and never read again. */
  #abort(reason: unknown): void {
    this.#end(reason);
    if (this.#reads === 0) this.#changes = failing(reason);
  }

  #end(reason: unknown): void {
    this.#controller.abort(reason);
    // It holds the responses that were read ahead.
    this.#incoming.return(undefined as never).catch(() => undefined);
    this.#release();
  }

  #release(): void {
    for (const held of this.#held.splice(0)) held[Symbol.dispose]();
  }

  async *#read(first: Promise<IteratorResult<Response, never>>): AsyncGenerator<RevisionChanges> {
    try {
      for (let { value } = await first; ; { value } = await this.#incoming.next()) {
        this.#controller.signal.throwIfAborted();
        const events = value.events.filter(({ kv }) => (kv?.modRevision ?? 0) >= this.#next);
        yield* this.#revisionsOf(events, await this.#view.filter?.locksIn(events, this.#readRange));
      }
    } catch (error) {
      if (!this.#isReturned) throw error;
    } finally {
      this.#end(undefined);
    }
  }

  /** The responses that have changes. The next one is read when all of them were delivered. */
  async *#responses(): AsyncGenerator<Response, never> {
    const { signal } = this.#controller;
    for (;;) {
      for await (const response of this.#connection.watch(
        () => this.#create(),
        signal,
        this.#node,
      )) {
        if (response.compactRevision > 0) {
          await this.#skipTo(response.compactRevision);
          break;
        }
        this.#remember(response);
        if (response.events.length > 0) yield response;
        if (!this.#goesOn(response)) break;
      }
    }
  }

  #create(): Given<'WatchCreateRequest'> {
    // A stream that need not catch up gets its first change up to 100 ms sooner.
    this.#overlaps ||= this.#timeline.revision >= this.#next;
    const startRevision = this.#overlaps ? Math.max(1, this.#next - 1) : this.#next;
    return { ...this.#span, startRevision, progressNotify: true };
  }

  /** Takes note of a response. Returns false if another stream has to follow. */
  #goesOn({ created, events, header }: Response): boolean {
    const revision = header?.revision ?? 0;
    if (created) {
      if (!this.#overlaps && revision >= this.#next) {
        this.#overlaps = true;
        return false;
      }
      if (this.#overlaps) this.#timeline.starts.catchesUp(this.#connection.clock);
      this.#starting[Symbol.dispose]();
      return true;
    }
    this.#atCall = undefined;
    // Without events it says that all changes up to its revision have come.
    if (events.length === 0) this.#next = Math.max(this.#next, revision + 1);
    if (events.length < batchRevisions) return true;
    return new Set(events.map(({ kv }) => kv?.modRevision)).size < batchRevisions;
  }

  /**
   * The start of the stream is forgotten. That is no loss if it was so at the call already: this
   * client has heard nothing for a while, and has started earlier than it had to.
   */
  async #skipTo(oldest: number): Promise<void> {
    if (oldest > ((await this.#atCall) ?? 0)) throw compacted(this.#next - 1, oldest);
    this.#next = oldest + 1;
    this.#overlaps = true;
  }

  readonly #readRange: RangeReader = (request) => {
    const call = { node: this.#node, signal: this.#controller.signal };
    return this.#connection.callUntilAnswered('range', request, call);
  };

  *#revisionsOf(events: readonly Event[], hidden?: ReadonlySet<Event>): Generator<RevisionChanges> {
    for (let at = 0; at < events.length; ) {
      const revision = events[at]?.kv?.modRevision ?? 0;
      const start = at;
      while (at < events.length && (events[at]?.kv?.modRevision ?? 0) === revision) at += 1;
      this.#controller.signal.throwIfAborted();
      this.#next = revision + 1;
      const shown = events.slice(start, at).filter((one) => !hidden?.has(one));
      if (shown.length === 0) continue;
      yield { revision, changes: shown.flatMap((one) => this.#view.changeOf(one) ?? []) };
    }
  }

  #remember({ events }: Response): void {
    this.#timeline.see(events.at(-1)?.kv?.modRevision ?? 0);
    const put = events.findLast(({ type }) => type === 0)?.kv;
    if (put) this.#connection.restores.remember(this.#timeline, put);
  }
}

/** A watch whose first read throws the error. */
export async function* failing(error: unknown): AsyncGenerator<never> {
  yield await Promise.reject(error);
}

/** The revision of etcd at this moment, or 0 if the answer is too late to tell that. */
async function revisionNow({ clock, restores }: Connection): Promise<number> {
  const startMs = clock.nowMs();
  const checking = restores.check();
  // A request leaves when the thread returns to its event loop.
  await sleep(clock, 1);
  if (clock.nowMs() > startMs + leavingMsMax) return 0;
  const revision = (await checking) ?? 0;
  return clock.nowMs() > startMs + answerMsMax ? 0 : revision;
}

/** The oldest revision that can be read, if the history was ever shortened. */
export async function oldestRevision(
  connection: Connection,
  space: KeySpace,
  { signal, timeoutMs }: CheckedCall,
): Promise<number> {
  const { clock } = connection;
  const late = (): Error => timedOut('the oldest revision', timeoutMs);
  using deadline = new CallDeadline({ clock, signals: [signal], timeoutMs, late });
  // Only the end of a watch that starts before it names it.
  const create = { ...space.nothing, startRevision: 1 };
  for await (const response of connection.watch(() => create, deadline.signal)) {
    if (response.compactRevision > 0) return response.compactRevision;
  }
  return 1;
}
