/**
 * Executes a workload's requests against a store, and translates each result or error into the
 * completion event of a Jepsen-style history for the linearizability checker.
 *
 * A request is plain data, such as `{ op: 'set', key, value }`. Its completion is `ok` (it took
 * effect), `fail` (it certainly had no effect) or `info` (it may or may not take effect). The
 * history recorder of `balsa chaos` and the simulator's client processes both use `Caller`, so they
 * classify errors in the same way.
 */
import { deletion } from '../../api/basic-store.ts';
import type {
  BasicStore,
  CallOptions,
  Change,
  ExpiryOptions,
  Lease,
  Lock,
  ReadOptions,
  RevisionChanges,
  Store,
  WriteOptions,
} from '../../api/store.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import type { Clock } from '../../base/time/clock.ts';
import { keyUsed, noTtl, precondition } from '../check/event.ts';
import { isRead, type SeenEntry } from '../check/fields.ts';
import type { Json } from '../check/json.ts';
import { type EarlyEnd, errorFor, Interrupted, interrupted } from './early-end.ts';
import type { OperationResponse, Request } from './request.ts';
import { type CallbackState, transact } from './transaction.ts';
import { UnknownOutcome } from './unknown-outcome.ts';
import { type CallResult, expiryOf, seenEntry, writeResultOf } from './write-results.ts';

/**
 * The result of a call. `outcome` is present if it is unknown whether a write took effect, in which
 * case `outcome.settle()` may still find out.
 */
interface CallCompletion extends CallResult {
  readonly outcome?: UnknownOutcome;
}

const reads: ReadonlySet<string> = new Set(['get', 'entries', 'count', 'ttl', 'watch']);

/**
 * The TTL of a workload's leases: how long a lease may outlive the thread that holds it. No thread
 * exits while such a lease is in use.
 */
const leaseMs = 3_000;

/**
 * Executes the requests of one client, and keeps track of the leases and locks that it holds and
 * the watch that it is reading.
 */
export class Caller {
  readonly #store: Store;
  readonly #clock: Clock;
  /** The open leases, keyed by their names in the history. */
  readonly #leases = new Map<string, Lease>();
  readonly #locks = new Map<string, Lock>();
  #watch: { seen: number; readonly changes: AsyncIterator<RevisionChanges> } | undefined;

  constructor(store: BasicStore, clock: Clock) {
    // Workloads use methods beyond `BasicStore` only if they need them, so others run on any store.
    this.#store = store as Store;
    this.#clock = clock;
  }

  /**
   * Executes one request and resolves to its completion. Store errors and the errors injected by
   * `earlyEnd` become part of the result; the promise rejects only with other, unexpected errors.
   */
  async execute(
    request: Request,
    options: ReadOptions,
    earlyEnd?: EarlyEnd,
  ): Promise<CallCompletion> {
    const { onceKey, revision } = request;
    let isRepeat = false;
    const guards = this.#guardsOf(request, () => {
      isRepeat = true;
    });
    const call = { ...options, ...guards, ...(revision && { revision }) };
    using _timer = earlyEnd && this.#interrupt(call, earlyEnd);
    const run: CallbackState = {
      error: earlyEnd?.kind === 'throw' ? errorFor(earlyEnd.reason) : undefined,
    };
    try {
      const done = await this.#execute(request, call, run);
      return onceKey === undefined
        ? done
        : idempotentResultOf(request, { ...done.response, isRepeat });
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

  /**
   * Adds the timeout or abort signal of `earlyEnd` to the call's options. Returns the abort timer,
   * if there is one.
   */
  #interrupt(
    call: { timeoutMs?: number | undefined; signal?: AbortSignal | undefined },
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

  async #execute(
    request: Request,
    options: ReadOptions & WriteOptions,
    run: CallbackState,
  ): Promise<CallResult> {
    const { op, key, value = null, expected, range = {}, limit, reverse } = request;
    const store = this.#store;
    switch (op) {
      case 'get': {
        const read = request.peek ? store.peek(key) : await store.get(key, options);
        return { response: { type: 'ok', value: (read ?? null) as Json } };
      }
      case 'set':
        return await this.#set(request, options);
      case 'cas': {
        const all = { ...options, ...expiryOf(request) };
        return writeResultOf(await store.cas(key, expected ?? undefined, value ?? deletion, all));
      }
      case 'expire':
        return doneIf(await store.expire(key, request.ttlMs ?? 0, options));
      case 'persist':
        return doneIf(await store.persist(key, options));
      case 'ttl': {
        const leftMs = (await store.ttl(key, options)) ?? null;
        return {
          response: { type: 'ok', value: leftMs === Number.POSITIVE_INFINITY ? -1 : leftMs },
        };
      }
      case 'delete': {
        const result = await store.delete(key, options);
        const { response, index } = writeResultOf(result);
        return { response: { ...response, value: result.existed }, index };
      }
      case 'increment':
        return {
          response: { type: 'ok', value: await store.increment(key, Number(value), options) },
        };
      case 'entries': {
        const read = { ...options, ...(limit && { limit }), ...(reverse && { reverse }) };
        const entries: SeenEntry[] = [];
        for await (const entry of store.entries(range, read)) entries.push(seenEntry(entry));
        return { response: { type: 'ok', entries } };
      }
      case 'count':
        return { response: { type: 'ok', value: await store.count(range, options) } };
      case 'transaction':
        return await transact(store, request, options, run);
      case 'watch':
        return { response: await this.#nextChanges(request, options) };
      case 'revoke':
        await this.#leases.get(key)?.close();
        return { response: { type: 'ok' } };
      case 'lock': {
        const lock = await store.lock(key, options);
        this.#locks.set(`${key} ${lock.token}`, lock);
        return { response: { type: 'ok', value: lock.token } };
      }
      case 'unlock':
        if (request.isForced) await store.breakLock(key, { ...options, token: Number(value) });
        else await this.#locks.get(`${key} ${value}`)?.release();
        return { response: { type: 'ok' } };
    }
  }

  async #set(request: Request, options: WriteOptions): Promise<CallResult> {
    const expiry = await this.#expiry(request).catch((error: unknown) => {
      if (!isRaftError(error)) throw error;
      return error;
    });
    // Whether or not the lease was created, the `set` was never sent, so it certainly failed.
    if (isRaftError(expiry)) return { response: { type: 'fail', error: expiry.code } };
    const { key, value = null, ifPresent } = request;
    const all = { ...options, ...expiry, ...(ifPresent && { ifPresent }) };
    return writeResultOf(await this.#store.set(key, value, all));
  }

  /**
   * Returns the expiry options of a `set`. Opens the lease if the request is the first to name it.
   */
  async #expiry(request: Request): Promise<ExpiryOptions> {
    const { leaseId } = request;
    if (!leaseId) return expiryOf(request);
    const lease = this.#leases.get(leaseId) ?? (await this.#store.lease({ ttlMs: leaseMs }));
    this.#leases.set(leaseId, lease);
    return { leaseId: lease.id };
  }

  /**
   * Waits for the next revision of changes. Continues the current watch if the request's `since`
   * matches its position, and otherwise starts a new watch.
   */
  async #nextChanges(
    { range = {}, since }: Request,
    options: CallOptions,
  ): Promise<OperationResponse> {
    const { timeoutMs, signal } = options;
    // A signal can only be passed when a watch starts, so a request with a signal needs a new
    // watch.
    if (this.#watch === undefined || this.#watch.seen !== since || signal) {
      await this.#watch?.changes.return?.();
      const from = since === undefined ? {} : { since };
      const changes = this.#store.watch(range, { ...from, ...(signal && { signal }) });
      this.#watch = { seen: since ?? 0, changes };
    }
    const watch = this.#watch;
    // To time out, close the iterator, which resolves the pending `next()`.
    using _timer = timeoutMs
      ? this.#clock.setTimer(timeoutMs, () => void watch.changes.return?.())
      : undefined;
    try {
      const { done, value } = await watch.changes.next();
      if (done) throw new RaftError('RAFT_TIMEOUT', 'The watch timed out before any key changed.');
      watch.seen = value.revision;
      return { type: 'ok', revision: value.revision, entries: value.changes.map(seenChange) };
    } catch (error) {
      this.#watch = undefined;
      throw error;
    }
  }
}

/**
 * Reduces the response to a write with an idempotency key to the fields that every engine
 * guarantees. The result's `index` is dropped because it is not a log index. The revision of a
 * failed condition and the count of a duplicate range delete are dropped because etcd records them
 * in a later revision.
 */
function idempotentResultOf(
  { steps = [], isInteractive }: Request,
  response: OperationResponse,
): CallResult {
  const { revision: _revision, ...withoutRevision } = response;
  if (response.type === 'fail') return { response: withoutRevision };
  const { results: _results, ...withoutResults } = response;
  const isRangeDelete = !isInteractive && steps.some((step) => 'range' in step);
  return { response: isRangeDelete && response.isRepeat ? withoutResults : response };
}

function doneIf(isDone: boolean): CallResult {
  return { response: isDone ? { type: 'ok' } : { type: 'fail', error: precondition } };
}

function seenChange(change: Change): SeenEntry {
  if (change.type === 'delete') return { key: change.key, value: null };
  const { type: _type, ...entry } = change;
  return seenEntry(entry);
}

/**
 * Converts an error into a completion. A failed read had no effect (`fail`). A failed write may
 * have taken effect (`info`), unless the store is certain that it rejected the write.
 */
function failureOf(
  request: Request,
  error: unknown,
  { throws, results }: CallbackState,
): CallCompletion {
  const { op, steps, onceKey } = request;
  const onlyReads = reads.has(op) || steps?.every(isRead);
  // A transaction whose callback throws must write nothing, whatever outcome its error claims.
  const type = onlyReads || throws ? 'fail' : 'info';
  if (error instanceof Interrupted) return { response: { type, error: interrupted } };
  if (!isRaftError(error)) throw error;
  const response = { type, error: error.code } as const;
  if (onlyReads) return { response };
  if (request.isInteractive && error.details['option'] === 'keepTtl') {
    return { response: { type: 'fail', error: noTtl } };
  }
  if (onceKey && error.code === 'RAFT_INVALID_OPTION') {
    return { response: { type: 'fail', error: keyUsed } };
  }
  if (error.details.outcome !== 'rejected') {
    // A duplicate request gets the result of the first one, regardless of what its own callback
    // read.
    const knownResults = onceKey ? undefined : results;
    return {
      response,
      outcome: new UnknownOutcome(request, error, response, knownResults),
    };
  }
  // After a failed revoke or unlock, the client keeps trying until the lease is gone, so the
  // operation may still take effect.
  const isRelease = op === 'revoke' || op === 'unlock';
  return { response: { ...response, type: isRelease ? 'info' : 'fail' } };
}
