/**
 * Implements `store.watch()` on etcd: an async iterator over the changes in a range. It delivers
 * each revision exactly once, in order and complete, or else it throws.
 *
 * etcd's history holds whatever has not been read yet. If a stream breaks, the next one resumes
 * after the last revision received. etcd also sends periodic progress notifications, so that an
 * idle watch does not have to resume from a revision that has been compacted.
 *
 * Before etcd 3.4.36 and 3.5.18, a stream that catches up from exactly the compaction revision
 * silently misses that revision's deletes. A stream that has to catch up therefore starts one
 * revision earlier than necessary, which makes etcd reject it as compacted in that case.
 */

import type { CheckedCall, CheckedWatch } from '../../api/call-options.ts';
import type { Change, RevisionChanges } from '../../api/store.ts';
import { compacted, futureRevision } from '../../api/store-errors.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { sleep } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import { timedOut } from '../../base/time/waiting.ts';
import type { Connection } from '../connection/connection.ts';
import type { EtcdSpan, KeySpace } from '../key-space.ts';
import type { RangeReader } from '../locks/lock-keys.ts';
import type { WatchFilter } from '../locks/watch-filter.ts';
import { type EtcdTimeline, restoredError } from '../newest-revision.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';

type Response = Received<'WatchResponse'>;
type Event = Received<'Event'>;

/** How a watch presents etcd's events, and its hooks into the store. */
export interface WatchView {
  readonly changeOf: (event: Event) => Change | undefined;
  /**
   * Identifies the events of lock keys, which are then hidden. If undefined, they are delivered
   * too.
   */
  readonly filter?: WatchFilter | undefined;
  /** Identifies the keys whose changes are not delivered. */
  readonly skips?: ((key: Uint8Array) => boolean) | undefined;
  /** Aborted when the store is closed. */
  readonly closing?: AbortSignal;
  /** Called with 1 when the watch starts, and with -1 when it finishes. */
  readonly count?: (change: 1 | -1) => void;
}

/**
 * etcd sends at most this many revisions per response to a stream that is catching up. It treats
 * the remainder as a new start, so the watch opens a new stream after a full batch.
 */
const batchRevisions = 1_000;
/**
 * A read counts as showing etcd's revision at the time of the `watch` call only if it is sent
 * within `sendDelayMsMax` and its response arrives within `responseMsMax`.
 */
const sendDelayMsMax = 15;
const responseMsMax = 100;

export class Watch implements AsyncIterableIterator<RevisionChanges> {
  readonly #connection: Connection;
  readonly #span: EtcdSpan;
  readonly #node: string | undefined;
  readonly #view: WatchView;
  /** The history of etcd that this watch follows. A restore from a backup ends it and the watch. */
  readonly #timeline: EtcdTimeline;
  readonly #controller = new AbortController();
  readonly #held: Disposable[] = [];
  readonly #starting: Disposable;
  readonly #incoming = this.#responses();
  #changes: AsyncGenerator<RevisionChanges>;
  /** The number of `next` calls that have not settled. */
  #reads = 0;
  /** The next revision to deliver. All changes before it have been received. */
  #next: number;
  /** Whether streams start one revision early, as described in the file header. */
  #overlaps = false;
  /**
   * etcd's revision at the time of the `watch` call. Set only for a watch without `since` that has
   * not received a change yet.
   */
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
    // `since` is newer than anything in the current history, but was reached before etcd was
    // restored from a backup, so it belongs to the lost history.
    if (since && since > timeline.revision && since <= timeline.lostRevision) {
      throw restoredError(timeline.revision);
    }
    const endsWith = (one: AbortSignal): Disposable => onAbort(one, () => this.#abort(one.reason));
    view.count?.(1);
    this.#held.push({ [Symbol.dispose]: () => view.count?.(-1) });
    this.#starting = timeline.starts.begin();
    this.#held.push(this.#starting, connection.restores.watch(), endsWith(timeline.end.signal));
    for (const one of [signal, view.closing]) if (one) this.#held.push(endsWith(one));
    if (since === undefined) this.#atCall = revisionNow(connection);
    else if (since > timeline.revision) void this.#checkStart(since, span);
    // The first read opens the stream. Catch its failure, because the application may not be
    // reading yet.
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

  /**
   * Fails the watch if `since` is in the future. etcd would wait for that revision and drop all
   * changes until then.
   */
  async #checkStart(since: number, { key }: EtcdSpan): Promise<void> {
    try {
      const { header } = await this.#readRange({ key, countOnly: true });
      if (header && header.revision < since) throw futureRevision(since, header.revision, 'since');
    } catch (error) {
      if (!this.#controller.signal.aborted) this.#abort(error);
    }
  }

  /**
   * Fails the watch and drops unread changes, because the application may keep the watch and never
   * read from it again.
   */
  #abort(reason: unknown): void {
    this.#end(reason);
    if (this.#reads === 0) this.#changes = failedWatch(reason);
  }

  #end(reason: unknown): void {
    this.#controller.abort(reason);
    // Close the generator, which holds the buffered responses.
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
        const { filter, skips } = this.#view;
        const own = skips ? events.filter(({ kv }) => !kv || !skips(kv.key)) : events;
        yield* this.#revisionsOf(own, await filter?.locksIn(own, this.#readRange));
        this.#next = Math.max(this.#next, (events.at(-1)?.kv?.modRevision ?? 0) + 1);
      }
    } catch (error) {
      if (!this.#isReturned) throw error;
    } finally {
      this.#end(undefined);
    }
  }

  /**
   * Yields the responses that contain events, across streams. The next response is read only after
   * all events of the previous one have been delivered.
   */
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
        if (!this.#advance(response)) break;
      }
    }
  }

  #create(): Outgoing<'WatchCreateRequest'> {
    // Overlap only when necessary: a stream that need not catch up gets its first change up to 100
    // ms sooner.
    this.#overlaps ||= this.#timeline.revision >= this.#next;
    const startRevision = this.#overlaps ? Math.max(1, this.#next - 1) : this.#next;
    return { ...this.#span, startRevision, progressNotify: true };
  }

  /** Updates the watch's position from a response. Returns false if a new stream must be opened. */
  #advance({ created, events, header }: Response): boolean {
    const revision = header?.revision ?? 0;
    if (created) {
      if (!this.#overlaps && revision >= this.#next) {
        this.#overlaps = true;
        return false;
      }
      if (this.#overlaps) this.#timeline.starts.recordCatchUp(this.#connection.clock);
      this.#starting[Symbol.dispose]();
      return true;
    }
    this.#atCall = undefined;
    // A response without events is a progress notification: all changes up to its revision have
    // been sent.
    if (events.length === 0) this.#next = Math.max(this.#next, revision + 1);
    if (events.length < batchRevisions) return true;
    return new Set(events.map(({ kv }) => kv?.modRevision)).size < batchRevisions;
  }

  /**
   * Handles a start revision that has been compacted. Nothing is lost if the compacted revisions
   * precede the `watch` call: this client's last known revision was merely out of date, so the
   * watch skips ahead. Otherwise this throws `RAFT_COMPACTED`.
   */
  async #skipTo(oldest: number): Promise<void> {
    if (oldest > ((await this.#atCall) ?? 0)) throw compacted(this.#next - 1, oldest);
    this.#next = oldest + 1;
    this.#overlaps = true;
  }

  readonly #readRange: RangeReader = (request) => {
    const call = { node: this.#node, signal: this.#controller.signal };
    return this.#connection.callUntilResponse('range', request, call);
  };

  *#revisionsOf(events: readonly Event[], hidden?: ReadonlySet<Event>): Generator<RevisionChanges> {
    for (let at = 0; at < events.length;) {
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

  /** Records the newest revision and put (event type 0), which are used to detect a restore. */
  #remember({ events }: Response): void {
    this.#timeline.recordRevision(events.at(-1)?.kv?.modRevision ?? 0);
    const put = events.findLast(({ type }) => type === 0)?.kv;
    if (put) this.#connection.restores.remember(this.#timeline, put);
  }
}

/** Returns a watch whose first read throws `error`. */
export async function* failedWatch(error: unknown): AsyncGenerator<never> {
  yield await Promise.reject(error);
}

/**
 * Returns etcd's revision at this moment, or 0 if the response comes too late to establish that.
 */
async function revisionNow({ clock, restores }: Connection): Promise<number> {
  const startMs = clock.nowMs();
  const checking = restores.check();
  // The request is sent only when the thread returns to its event loop.
  await sleep(clock, 1);
  if (clock.nowMs() > startMs + sendDelayMsMax) return 0;
  const revision = (await checking) ?? 0;
  return clock.nowMs() > startMs + responseMsMax ? 0 : revision;
}

/** Returns the oldest revision that can still be read. Call it only if etcd has been compacted. */
export async function oldestRevision(
  connection: Connection,
  space: KeySpace,
  { signal, timeoutMs }: CheckedCall,
): Promise<number> {
  const { clock } = connection;
  const late = (): Error => timedOut('etcd to report its oldest revision', timeoutMs);
  using deadline = new CallDeadline({ clock, signals: [signal], timeoutMs, late });
  // etcd reveals that revision only when it cancels a watch that starts before it.
  const create = { ...space.emptySpan, startRevision: 1 };
  for await (const response of connection.watch(() => create, deadline.signal)) {
    if (response.compactRevision > 0) return response.compactRevision;
  }
  return 1;
}
