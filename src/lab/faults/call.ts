/** Calls of a store as a history tells of them: what was asked, and what came of it. */
import type {
  CallOptions,
  Change,
  Lease,
  Lock,
  ReadOptions,
  RevisionChanges,
  Store,
  StoreEntry,
  WriteOptions,
  WriteResult,
} from '../../api/store.js';
import { isRaftError, RaftError } from '../../errors.js';
import type { Clock } from '../../time/clock.js';
import { precondition } from '../check/event.js';
import type { SeenEntry, SeenStep } from '../check/fields.js';
import type { Json } from '../check/json.js';
import { type EarlyEnd, errorFor, Interrupted, interrupted } from './early-end.js';
import type { Answer, Request } from './request.js';
import { UnknownOutcome } from './unknown-outcome.js';

/** What a store has resolved to. */
interface Done {
  readonly answer: Answer;
  /** The index of a write in the log. */
  readonly index?: number;
}

/**
 * How a call has ended. If its outcome is unknown, `settle()` may still find out a better answer.
 */
interface Ended extends Done {
  readonly outcome?: UnknownOutcome;
}

/** What the code of a transaction does besides its steps, and what its last run has read. */
interface Run {
  readonly throws: Error | undefined;
  results?: readonly Json[];
}

const reads: ReadonlySet<string> = new Set(['get', 'entries', 'count', 'watch']);

/** How long a lease may outlive its thread. No thread ends while it is used. */
const leaseMs = 3_000;

/** One client, with the leases and locks that it holds and the watch that it reads. */
export class Caller {
  readonly #store: Store;
  readonly #clock: Clock;
  /** By the names that the history gives them. */
  readonly #leases = new Map<string, Lease>();
  readonly #locks = new Map<string, Lock>();
  #watch: { seen: number; readonly changes: AsyncIterator<RevisionChanges> } | undefined;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Makes a call. Rejects only with what is an error neither of the store nor of the program. */
  async ask(request: Request, options: ReadOptions, earlyEnd?: EarlyEnd): Promise<Ended> {
    const { writeName, revision } = request;
    const name = writeName && { once: { session: writeName, serial: 1 } };
    const call = { ...options, ...name, ...(revision && { revision }) };
    using _timer = earlyEnd && this.#interrupt(call, earlyEnd);
    const throws = earlyEnd?.kind === 'throw' ? errorFor(earlyEnd.reason) : undefined;
    const run: Run = { throws };
    try {
      return await this.#ask(request, call, run);
    } catch (error) {
      return failureOf(request, error, run);
    }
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
      case 'cas':
        return writtenBy(await store.cas(key, expected ?? undefined, value ?? undefined, options));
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
        return await this.#transact(request.steps ?? [], options, run);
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
        await this.#locks.get(`${key} ${value}`)?.release();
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
    const { key, value = null } = request;
    return writtenBy(await this.#store.set(key, value, { ...options, ...expiry }));
  }

  /** Opens a lease when it is named for the first time. */
  async #expiry({ leaseId, ttlMs }: Request): Promise<{ leaseId?: string; ttlMs?: number }> {
    if (!leaseId) return ttlMs ? { ttlMs } : {};
    const lease = this.#leases.get(leaseId) ?? (await this.#store.lease({ ttlMs: leaseMs }));
    this.#leases.set(leaseId, lease);
    return { leaseId: lease.id };
  }

  async #transact(steps: readonly SeenStep[], options: CallOptions, run: Run): Promise<Done> {
    const [first] = steps;
    // The store deletes a range only by itself.
    if (steps.length === 1 && first?.op === 'delete' && 'range' in first) {
      const result = await this.#store.delete(first.range, options);
      const { answer, index } = writtenBy(result);
      return { answer: { ...answer, results: [result.deleted] }, index };
    }
    if (steps.every(isGet)) {
      const keys = steps.map(({ key }) => key);
      const values = await this.#store.getMany(keys, options);
      return { answer: { type: 'ok', results: values.map((value) => (value ?? null) as Json) } };
    }
    if (steps.some(({ op }) => op === 'check')) {
      const write = this.#store.atomic();
      for (const step of steps) {
        if (step.op === 'check') write.check(step);
        else if (step.op === 'set') write.set(step.key, step.value);
        else if (step.op === 'increment') write.increment(step.key, step.value);
        else if (step.op === 'delete' && 'key' in step) write.delete(step.key);
        else throw new RangeError(`a transaction with checks cannot '${step.op}'`);
      }
      return writtenBy(await write.commit(options));
    }
    const pairs = steps.flatMap((step) => {
      return step.op === 'set' && !step.ttlMs ? [[step.key, step.value] as const] : [];
    });
    if (pairs.length === steps.length && pairs[0] !== undefined && !run.throws) {
      // The first key comes twice, and nobody may ever see its first value.
      return writtenBy(await this.#store.setMany([[pairs[0][0], 'replaced'], ...pairs], options));
    }
    const results = await this.#store.transaction(async (tx) => {
      const found: Json[] = [];
      for (const step of steps) {
        if (step.op === 'get') found.push(((await tx.get(step.key)) ?? null) as Json);
        else found.push(null);
        if (step.op === 'set')
          tx.set(step.key, step.value, step.ttlMs ? { ttlMs: step.ttlMs } : {});
        if (step.op === 'delete' && 'key' in step) tx.delete(step.key);
      }
      if (run.throws) throw run.throws;
      run.results = found;
      return found;
    }, options);
    return { answer: { type: 'ok', results } };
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

/** A transaction of nothing else is a `getMany`. */
function isGet(step: SeenStep): step is Extract<SeenStep, { op: 'get' }> {
  return step.op === 'get';
}

function writtenBy(result: WriteResult & { readonly entry?: StoreEntry }): Required<Done> {
  const { succeeded, revision, index, entry } = result;
  if (succeeded) return { answer: { type: 'ok', revision }, index };
  const entries = entry === undefined ? {} : { entries: [seenEntry(entry)] };
  return { answer: { type: 'fail', error: precondition, revision, ...entries }, index };
}

/** Leases have other names in the history. */
function seenEntry({ leaseId: _lease, value, ...rest }: StoreEntry): SeenEntry {
  return { ...rest, value: value as Json };
}

function seenChange(change: Change): SeenEntry {
  if (change.type === 'delete') return { key: change.key, value: null };
  const { type: _type, ...entry } = change;
  return seenEntry(entry);
}

/** A read that failed has done nothing; a write has, unless the store is sure that it has not. */
function failureOf(request: Request, error: unknown, { throws, results }: Run): Ended {
  const { op, steps } = request;
  const isRead = reads.has(op) || steps?.every(isGet);
  // A transaction that throws must write nothing, whatever its error says.
  const type = isRead || throws ? 'fail' : 'info';
  if (error instanceof Interrupted) return { answer: { type, error: interrupted } };
  if (!isRaftError(error)) throw error;
  const answer = { type, error: error.code } as const;
  if (isRead) return { answer };
  if (error.details.outcome !== 'rejected') {
    return { answer, outcome: new UnknownOutcome(request, error, answer, results) };
  }
  // The client goes on until the lease has ended.
  const isEnd = op === 'revoke' || op === 'unlock';
  return { answer: { ...answer, type: isEnd ? 'info' : 'fail' } };
}
