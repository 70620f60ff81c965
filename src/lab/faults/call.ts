/** Calls of a store as a history tells of them: what was asked, and what came of it. */
import type { BalsaStore } from '../../api/balsa-store.js';
import type {
  CallOptions,
  Change,
  ExpiryOptions,
  Lease,
  Lock,
  ReadOptions,
  RevisionChanges,
  Store,
  WriteOptions,
} from '../../api/store.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import type { Clock } from '../../base/time/clock.js';
import { keyUsed, precondition } from '../check/event.js';
import { isRead, type SeenEntry } from '../check/fields.js';
import type { Json } from '../check/json.js';
import { type EarlyEnd, errorFor, Interrupted, interrupted } from './early-end.js';
import type { Answer, Request } from './request.js';
import { type Run, transact } from './transaction.js';
import { UnknownOutcome } from './unknown-outcome.js';
import { type Done, expiryOf, seenEntry, writtenBy } from './written.js';

/**
 * How a call has ended. If its outcome is unknown, `settle()` may still find out a better answer.
 */
interface Ended extends Done {
  readonly outcome?: UnknownOutcome;
}

const reads: ReadonlySet<string> = new Set(['get', 'entries', 'count', 'ttl', 'watch']);

/** How long a lease may outlive its thread. No thread ends while it is used. */
const leaseMs = 3_000;

/** One client, with the leases and locks that it holds and the watch that it reads. */
export class Caller {
  readonly #store: BalsaStore;
  readonly #clock: Clock;
  /** By the names that the history gives them. */
  readonly #leases = new Map<string, Lease>();
  readonly #locks = new Map<string, Lock>();
  #watch: { seen: number; readonly changes: AsyncIterator<RevisionChanges> } | undefined;

  constructor(store: Store, clock: Clock) {
    // Only the workloads that need more than a `Store` call more.
    this.#store = store as BalsaStore;
    this.#clock = clock;
  }

  /** Makes a call. Rejects only with what is an error neither of the store nor of the program. */
  async ask(request: Request, options: ReadOptions, earlyEnd?: EarlyEnd): Promise<Ended> {
    const { onceKey, revision } = request;
    let isRepeat = false;
    const guards = this.#guardsOf(request, () => {
      isRepeat = true;
    });
    const call = { ...options, ...guards, ...(revision && { revision }) };
    using _timer = earlyEnd && this.#interrupt(call, earlyEnd);
    const run: Run = { error: earlyEnd?.kind === 'throw' ? errorFor(earlyEnd.reason) : undefined };
    try {
      const done = await this.#ask(request, call, run);
      return onceKey === undefined ? done : keyed(request, { ...done.answer, isRepeat });
    } catch (error) {
      return failureOf(request, error, run);
    }
  }

  #guardsOf(request: Request, onRepeat: () => void): Pick<WriteOptions, 'once' | 'lock'> {
    const { writeName, onceKey: key, onceFingerprint: fingerprint, fencedBy } = request;
    const lock = fencedBy && this.#locks.get(`${fencedBy.name} ${fencedBy.token}`);
    return {
      ...(writeName && { once: { session: writeName, serial: 1 } }),
      ...(key && { once: { key, onRepeat, ...(fingerprint && { fingerprint }) } }),
      ...(lock && { lock }),
    };
  }

  /** Gives the call its time limit or its signal. */
  #interrupt(
    call: { timeoutMs?: number; signal?: AbortSignal },
    earlyEnd: EarlyEnd,
  ): Disposable | undefined {
    if (earlyEnd.kind !== 'abort') {
      if (earlyEnd.timeoutMs !== undefined) call.timeoutMs = earlyEnd.timeoutMs;
      return undefined;
    }
    const { afterMs, reason } = earlyEnd;
    const controller = new AbortController();
    call.signal = controller.signal;
    return this.#clock.setTimer(afterMs, () => controller.abort(errorFor(reason)));
  }

  async #ask(request: Request, options: ReadOptions & WriteOptions, run: Run): Promise<Done> {
    const { op, key, value = null, expected, range = {}, limit, reverse } = request;
    const store = this.#store;
    switch (op) {
      case 'get': {
        const read = request.peek ? store.peek(key) : await store.get(key, options);
        return { answer: { type: 'ok', value: (read ?? null) as Json } };
      }
      case 'set':
        return await this.#set(request, options);
      case 'cas': {
        const all = { ...options, ...expiryOf(request) };
        return writtenBy(await store.cas(key, expected ?? undefined, value ?? undefined, all));
      }
      case 'expire':
        return doneIf(await store.expire(key, request.ttlMs ?? 0, options));
      case 'persist':
        return doneIf(await store.persist(key, options));
      case 'ttl': {
        const leftMs = (await store.ttl(key, options)) ?? null;
        return { answer: { type: 'ok', value: leftMs === Number.POSITIVE_INFINITY ? -1 : leftMs } };
      }
      case 'delete': {
        const result = await store.delete(key, options);
        const { answer, index } = writtenBy(result);
        return { answer: { ...answer, value: result.existed }, index };
      }
      case 'increment':
        return {
          answer: { type: 'ok', value: await store.increment(key, Number(value), options) },
        };
      case 'entries': {
        const read = { ...options, ...(limit && { limit }), ...(reverse && { reverse }) };
        const entries: SeenEntry[] = [];
        for await (const entry of store.entries(range, read)) entries.push(seenEntry(entry));
        return { answer: { type: 'ok', entries } };
      }
      case 'count':
        return { answer: { type: 'ok', value: await store.count(range, options) } };
      case 'transaction':
        return await transact(store, request, options, run);
      case 'watch':
        return { answer: await this.#next(request, options) };
      case 'revoke':
        await this.#leases.get(key)?.close();
        return { answer: { type: 'ok' } };
      case 'lock': {
        const lock = await store.lock(key, options);
        this.#locks.set(`${key} ${lock.token}`, lock);
        return { answer: { type: 'ok', value: lock.token } };
      }
      case 'unlock':
        if (request.isForced) await store.breakLock(key, { ...options, token: Number(value) });
        else await this.#locks.get(`${key} ${value}`)?.release();
        return { answer: { type: 'ok' } };
    }
  }

  async #set(request: Request, options: WriteOptions): Promise<Done> {
    const expiry = await this.#expiry(request).catch((error: unknown) => {
      if (!isRaftError(error)) throw error;
      return error;
    });
    // Whatever became of the lease, the set was never sent.
    if (isRaftError(expiry)) return { answer: { type: 'fail', error: expiry.code } };
    const { key, value = null, ifPresent } = request;
    const all = { ...options, ...expiry, ...(ifPresent && { ifPresent }) };
    return writtenBy(await this.#store.set(key, value, all));
  }

  /** Opens a lease when it is named for the first time. */
  async #expiry(request: Request): Promise<ExpiryOptions> {
    const { leaseId } = request;
    if (!leaseId) return expiryOf(request);
    const lease = this.#leases.get(leaseId) ?? (await this.#store.lease({ ttlMs: leaseMs }));
    this.#leases.set(leaseId, lease);
    return { leaseId: lease.id };
  }

  /** Goes on with the watch if the request begins where it stands, and else begins another one. */
  async #next({ range = {}, since }: Request, options: CallOptions): Promise<Answer> {
    const { timeoutMs, signal } = options;
    // A watch gets its signal when it begins.
    if (this.#watch === undefined || this.#watch.seen !== since || signal) {
      await this.#watch?.changes.return?.();
      const from = since === undefined ? {} : { since };
      const changes = this.#store.watch(range, { ...from, ...(signal && { signal }) });
      this.#watch = { seen: since ?? 0, changes };
    }
    const watch = this.#watch;
    // The end of the iterator ends a `next` that waits.
    using _timer = timeoutMs
      ? this.#clock.setTimer(timeoutMs, () => void watch.changes.return?.())
      : undefined;
    try {
      const { done, value } = await watch.changes.next();
      if (done) throw new RaftError('RAFT_TIMEOUT', 'nothing has changed');
      watch.seen = value.revision;
      return { type: 'ok', revision: value.revision, entries: value.changes.map(seenChange) };
    } catch (error) {
      this.#watch = undefined;
      throw error;
    }
  }
}

/**
 * What all engines promise of an answer under an idempotency key. Its `index` is no index. etcd
 * records a failed condition, and the count of a range delete, in a later revision.
 */
function keyed({ steps = [], isInteractive }: Request, answer: Answer): Done {
  const { revision: _revision, ...undated } = answer;
  if (answer.type === 'fail') return { answer: undated };
  const { results: _results, ...uncounted } = answer;
  const isRangeDelete = !isInteractive && steps.some((step) => 'range' in step);
  return { answer: isRangeDelete && answer.isRepeat ? uncounted : answer };
}

function doneIf(isDone: boolean): Done {
  return { answer: isDone ? { type: 'ok' } : { type: 'fail', error: precondition } };
}

function seenChange(change: Change): SeenEntry {
  if (change.type === 'delete') return { key: change.key, value: null };
  const { type: _type, ...entry } = change;
  return seenEntry(entry);
}

/** A read that failed has done nothing; a write has, unless the store is sure that it has not. */
function failureOf(request: Request, error: unknown, { throws, results }: Run): Ended {
  const { op, steps, onceKey } = request;
  const onlyReads = reads.has(op) || steps?.every(isRead);
  // A transaction that throws must write nothing, whatever its error says.
  const type = onlyReads || throws ? 'fail' : 'info';
  if (error instanceof Interrupted) return { answer: { type, error: interrupted } };
  if (!isRaftError(error)) throw error;
  const answer = { type, error: error.code } as const;
  if (onlyReads) return { answer };
  if (onceKey && error.code === 'RAFT_INVALID_OPTION') {
    return { answer: { type: 'fail', error: keyUsed } };
  }
  if (error.details.outcome !== 'rejected') {
    // The commit of a repeat gets the first result, whatever its own code has read.
    const told = onceKey ? undefined : results;
    return { answer, outcome: new UnknownOutcome(request, error, answer, told) };
  }
  // The client goes on until the lease has ended.
  const isEnd = op === 'revoke' || op === 'unlock';
  return { answer: { ...answer, type: isEnd ? 'info' : 'fail' } };
}
