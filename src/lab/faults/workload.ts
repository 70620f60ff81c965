/**
 * The client workloads that `balsa chaos` and the simulator run while faults are injected. Their
 * requests and responses form a history, which is then checked for linearizability.
 *
 * A workload is an endless generator that represents one process (a logical client). It yields a
 * request, and receives the response as the value of the `yield`.
 *
 * The `append` and `bank` workloads need no dedicated checker. An append is a compare-and-swap
 * (`cas`) from the list that was read to the same list plus one element, and a transfer is a `cas`
 * on one value that holds all accounts. If an append is lost or duplicated, or money appears or
 * disappears, the history is not linearizable.
 */
import type { Prng } from '../../base/prng.ts';
import type { Json } from '../check/json.ts';
import { drawEarlyEnd, type EarlyEnd } from './early-end.ts';
import type { OperationResponse, Request } from './request.ts';
import { breakLockRequest, type Fence, fenced, SafeCalls } from './safe-calls.ts';

/**
 * A request, with instructions on how to interrupt the call. Only the request is recorded in the
 * history.
 */
export type WorkloadCall = Request & {
  readonly earlyEnd?: EarlyEnd;
  /** Whether to omit the per-call timeout, so that only the store's own timeout applies. */
  readonly hasNoTimeout?: boolean;
};

/** One process of a workload: yields requests and receives their responses. */
export type Requester = Generator<WorkloadCall, never, OperationResponse>;

/**
 * The state that all processes in a run share: unique values, the current keys, and the latest
 * lock.
 */
export class SharedState {
  readonly safeCalls: SafeCalls = new SafeCalls(() => this.unique());
  /** The most recently acquired lock. */
  lastLock: Fence | undefined;
  #value: number;
  #requests = 0;
  readonly #perKey: number;

  /**
   * A new key replaces an old one after about `perKey` requests. All values are greater than
   * `valuesAfter`, so that several recorders can contribute to one history.
   */
  constructor({ perKey = 300, valuesAfter = 0 }: { perKey?: number; valuesAfter?: number } = {}) {
    this.#perKey = perKey;
    this.#value = valuesAfter;
  }

  /** Returns a value that no other request uses. */
  unique(): number {
    this.#value += 1;
    return this.#value;
  }

  /**
   * Picks one of the three keys that are currently in use. Rotating the keys keeps the history of
   * each one short enough to check.
   */
  key(prefix: string, prng: Prng): string {
    this.#requests += 1;
    const newest = Math.floor(this.#requests / this.#perKey);
    return `${prefix}${newest + prng.int(0, 2)}`;
  }
}

/**
 * An upper bound for the keys that workloads write. Only lock keys, which the store creates itself,
 * may sort at or after it.
 */
export const keysEnd = '~';

/** The workloads by name. */
export const workloads: {
  readonly [name in WorkloadName]: (prng: Prng, shared: SharedState) => Requester;
} = { register, cas, append, bank, transactions, watches, leases, locks, outcomes, bursts };

export const workloadNames = [
  'register',
  'cas',
  'append',
  'bank',
  'transactions',
  'watches',
  'leases',
  'locks',
  'outcomes',
  'bursts',
] as const;
export type WorkloadName = (typeof workloadNames)[number];

/** The setup that a workload needs to reach the cases it is meant to test. */
export interface WorkloadNeeds {
  /**
   * The number of processes that share one client. Transactions queue up behind each other only
   * within a client.
   */
  readonly processesPerClient: number;
  /** Options for the cluster. */
  readonly cluster: { readonly sessionsMax?: number; readonly retry?: boolean };
}

export function needsOf(workload: WorkloadName): WorkloadNeeds {
  if (workload === 'outcomes')
    return { processesPerClient: 4, cluster: { sessionsMax: 16, retry: true } };
  return { processesPerClient: 1, cluster: {} };
}

/** Reads, deletes, and writes of unique values. */
function* register(prng: Prng, shared: SharedState): Requester {
  for (;;) {
    const key = shared.key('r', prng);
    const drawn = prng.next();
    if (drawn < 0.5) yield { op: 'get', key };
    else if (drawn < 0.9) yield { op: 'set', key, value: shared.unique() };
    else yield { op: 'delete', key };
  }
}

/**
 * Compare-and-swap on only ten distinct values, so that many attempts should succeed, and a faulty
 * store gets the chance to accept some that should not. Some attempts delete the key.
 */
function* cas(prng: Prng, shared: SharedState): Requester {
  const seen = new Map<string, Json>();
  for (;;) {
    const key = shared.key('c', prng);
    const drawn = prng.next();
    const value = prng.int(0, 9);
    if (drawn < 0.35) {
      const { type, value: read = null } = yield { op: 'get', key };
      if (type === 'ok') seen.set(key, read);
    } else if (drawn < 0.9) {
      const expected = prng.chance(0.8) ? (seen.get(key) ?? null) : prng.int(0, 9);
      const next = value === 0 ? null : value;
      const { type } = yield { op: 'cas', key, expected, value: next };
      if (type === 'ok') seen.set(key, next);
      else seen.delete(key);
    } else {
      yield { op: 'set', key, value };
    }
  }
}

/**
 * The length at which `append` moves on to new lists, because each `cas` carries two copies of the
 * list.
 */
const elementsMax = 40;

function* append(prng: Prng, shared: SharedState): Requester {
  let generation = 0;
  for (;;) {
    const key = `a${generation}-${prng.int(0, 2)}`;
    const { type, value = null } = yield { op: 'get', key };
    if (type !== 'ok') continue;
    const list = Array.isArray(value) ? (value as readonly Json[]) : [];
    if (list.length >= elementsMax) generation += 1;
    else if (prng.chance(0.8)) {
      yield { op: 'cas', key, expected: value, value: [...list, shared.unique()] };
    }
  }
}

const openingBalance = 100;
const accountNames = ['ann', 'bob', 'cid', 'dot', 'eve'] as const;
type Balances = { readonly [name in (typeof accountNames)[number]]: number };

function* bank(prng: Prng, shared: SharedState): Requester {
  for (;;) {
    const key = shared.key('b', prng);
    const { type, value = null } = yield { op: 'get', key };
    if (type !== 'ok') continue;
    if (value === null) {
      const open = Object.fromEntries(accountNames.map((name) => [name, openingBalance]));
      yield { op: 'cas', key, expected: null, value: open };
    } else if (prng.chance(0.8)) {
      const before = value as Balances;
      const [from, to] = prng.shuffle(accountNames) as [keyof Balances, keyof Balances];
      const amount = prng.int(0, before[from]);
      const after = { ...before, [from]: before[from] - amount, [to]: before[to] + amount };
      yield { op: 'cas', key, expected: value, value: after };
    }
  }
}

/** Returns a read of the key. Half of the reads use `peek`, which reads shared memory directly. */
function read(key: string, prng: Prng): Request {
  return prng.chance(0.5) ? { op: 'get', key, peek: true } : { op: 'get', key };
}

/**
 * With probability `rate`, marks the request to be interrupted by a throw, an abort or a timeout.
 */
function interrupt(request: Request, prng: Prng, rate: number): WorkloadCall {
  if (!prng.chance(rate)) return request;
  return { ...request, earlyEnd: drawEarlyEnd(prng, request.op) };
}

/** Returns a transaction that reads the keys and then sets all of them to `value`. */
function exchange(keys: readonly string[], value: number): Request {
  const reads = keys.map((key) => ({ op: 'get', key }) as const);
  const writes = keys.map((key) => ({ op: 'set', key, value }) as const);
  return { op: 'transaction', key: '', steps: [...reads, ...writes] };
}

/**
 * Atomic multi-key writes, some of them conditional, and reads that would expose a partial write.
 */
function* transactions(prng: Prng, shared: SharedState): Requester {
  const keys = ['t0', 't1', 't2', 't3', 't4', 't5'];
  /**
   * The revision of this process's latest conditional write. Some reads are made at that revision.
   */
  let past: Pick<Request, 'revision'> = {};
  for (;;) {
    const [one = '', other = ''] = prng.shuffle(keys);
    const value = shared.unique();
    const drawn = prng.next();
    if (drawn < 0.3) {
      yield interrupt(exchange([one, other], value), prng, 0.2);
    } else if (drawn < 0.5) {
      const { type, entries = [] } = yield { op: 'entries', key: '', range: { prefix: 't' } };
      if (type !== 'ok') continue;
      const checks = [one, other].map((key) => {
        const { revision = 0 } = entries.find((entry) => entry.key === key) ?? {};
        return { op: 'check', key, revision } as const;
      });
      const writes = [
        { op: 'set', key: one, value },
        { op: 'delete', key: other },
        { op: 'increment', key: 'total', value: 1 },
      ] as const;
      const { revision } = yield { op: 'transaction', key: '', steps: [...checks, ...writes] };
      if (revision !== undefined) past = { revision };
    } else if (drawn < 0.6) {
      yield { op: 'entries', key: '', range: { prefix: 't' }, ...(prng.chance(0.3) && past) };
    } else if (drawn < 0.7) yield { op: 'increment', key: 'total', value: 1 };
    else if (drawn < 0.85) {
      const steps = keys.map((key) => ({ op: 'get', key }) as const);
      yield { op: 'transaction', key: '', steps, ...(prng.chance(0.3) && past) };
    } else yield read(prng.pick([one, 'total']), prng);
  }
}

/**
 * About half of the processes write. The others watch a range, and resume from the last revision
 * they saw when a watch is interrupted.
 */
function* watches(prng: Prng, shared: SharedState): Requester {
  const keys = ['w0', 'w1', 'w2', 'w3', 'w4'];
  const ranges = [{ prefix: 'w' }, { prefix: 'w1' }, { gte: 'w2', lt: 'w4' }];
  const isWatcher = prng.chance(0.5);
  for (;;) {
    const [one = '', other = ''] = prng.shuffle(keys);
    const value = shared.unique();
    if (isWatcher) {
      const range = prng.pick(ranges);
      let since: number | undefined;
      for (let left = prng.int(1, 30); left > 0; left -= 1) {
        const begun = since === undefined ? {} : { since };
        const request: Request = { op: 'watch', key: '', range, ...begun };
        const { revision }: OperationResponse = yield interrupt(request, prng, 0.1);
        since = revision ?? since;
      }
    } else if (prng.chance(0.3)) yield { op: 'delete', key: one };
    else if (prng.chance(0.5)) yield { op: 'set', key: one, value };
    else {
      const writes = [one, other].map((key) => ({ op: 'set', key, value }) as const);
      yield { op: 'transaction', key: '', steps: writes };
    }
  }
}

/** Keys that are deleted when a lease is revoked or a TTL expires. */
function* leases(prng: Prng, shared: SharedState): Requester {
  let lease = `lease ${shared.unique()}`;
  for (;;) {
    const key = `l${prng.int(0, 5)}`;
    const value = shared.unique();
    const drawn = prng.next();
    if (drawn < 0.2) yield { op: 'set', key, value, leaseId: lease };
    else if (drawn < 0.4) yield { op: 'set', key, value, ttlMs: prng.int(5, 200) };
    else if (drawn < 0.5) {
      yield { op: 'revoke', key: lease };
      lease = `lease ${shared.unique()}`;
    } else if (drawn < 0.6) yield { op: 'entries', key: '', range: { prefix: 'l' } };
    else yield read(key, prng);
  }
}

/** Acquires a lock, increments a counter with a separate read and write, and releases the lock. */
function* locks(prng: Prng): Requester {
  for (;;) {
    const name = `${keysEnd}${prng.int(0, 1)}`;
    const { type, value: token = null } = yield interrupt({ op: 'lock', key: name }, prng, 0.2);
    if (type !== 'ok') continue;
    const { type: found, value = null } = yield read(`count ${name}`, prng);
    if (found === 'ok') yield { op: 'set', key: `count ${name}`, value: Number(value) + 1 };
    yield { op: 'unlock', key: name, value: token };
  }
}

const groupKeys = 12;
const groupPadding = 'x'.repeat(100);

/**
 * Groups of keys that are written together, and removed together by a range delete or a TTL. Each
 * group also has a lock with its name.
 */
function* bursts(prng: Prng, shared: SharedState): Requester {
  for (;;) {
    const name = `g${prng.int(0, 3)}`;
    const range = { prefix: `${name}/` };
    const drawn = prng.next();
    if (drawn < 0.2) {
      const value = `${shared.unique()} ${groupPadding}`;
      const ttl = prng.chance(0.3) ? { ttlMs: prng.int(1, 20) } : {};
      const steps = Array.from({ length: groupKeys }, (_, position) => {
        return { op: 'set', key: `${name}/${position}`, value, ...ttl } as const;
      });
      yield { op: 'transaction', key: '', steps };
    } else if (drawn < 0.35) yield { op: 'transaction', key: '', steps: [{ op: 'delete', range }] };
    else if (drawn < 0.5) {
      const { type, value: token = null } = yield { op: 'lock', key: name };
      if (type !== 'ok') continue;
      yield { op: 'entries', key: '', range };
      yield { op: 'unlock', key: name, value: token };
    } else if (drawn < 0.7) yield { op: 'count', key: '', range };
    else yield read(`${name}/${prng.int(0, groupKeys - 1)}`, prng);
  }
}

/**
 * The number of recent idempotent writes that a process may send again. Each write has its own
 * session (`writeName`), so all processes together exceed `sessionsMax`.
 */
const recentWritesMax = 8;

/** Aborts a call that has no timeout after 30 s, so that the run always finishes. */
const finalAbort: EarlyEnd = { kind: 'abort', reason: 'plain', afterMs: 30_000 };

/**
 * Makes a few requests from `SafeCalls`, sometimes fenced by a lock. Occasionally breaks another
 * process's lock first.
 */
function* safeRound(
  prng: Prng,
  shared: SharedState,
): Generator<WorkloadCall, void, OperationResponse> {
  const name = `${keysEnd}1`;
  if (shared.lastLock && prng.chance(0.3)) yield breakLockRequest(shared.lastLock);
  const taken = prng.chance(0.3) ? yield { op: 'lock', key: name } : undefined;
  const fence = taken?.type === 'ok' ? { name, token: Number(taken.value) } : undefined;
  shared.lastLock = fence ?? shared.lastLock;
  for (let left = prng.int(1, 4); left > 0; left -= 1) {
    for (const drawn of shared.safeCalls.draw(prng)) {
      const request = fenced(drawn, fence);
      if (prng.chance(0.2)) yield { ...request, hasNoTimeout: true, earlyEnd: finalAbort };
      else yield interrupt(request, prng, 0.3);
    }
  }
  if (fence) yield { op: 'unlock', key: name, value: fence.token };
}

/**
 * Tests the outcomes that the store reports, using calls that throw, time out or are aborted, as
 * well as duplicate writes and fenced writes.
 */
function* outcomes(prng: Prng, shared: SharedState): Requester {
  const named: Request[] = [];
  const lock = { op: 'lock', key: `${keysEnd}0` } as const;
  for (;;) {
    if (prng.chance(0.3)) yield* safeRound(prng, shared);
    const [key = '', other = ''] = prng.shuffle(['o0', 'o1', 'o2']);
    const value = shared.unique();
    const write = prng.pick<Request>([
      { op: 'set', key, value },
      { op: 'increment', key: 'orders', value: 1 },
      { op: 'cas', key, expected: null, value },
      { op: 'delete', key },
    ]);
    const drawn = prng.next();
    if (drawn < 0.35) yield interrupt(exchange([key, other], value), prng, 0.6);
    else if (drawn < 0.5) yield interrupt(write, prng, 0.6);
    else if (drawn < 0.8) {
      const isRepeat = named.length > 0 && prng.chance(0.5);
      const request = isRepeat ? prng.pick(named) : { ...write, writeName: `write ${value}` };
      if (!isRepeat && named.push(request) > recentWritesMax) named.shift();
      yield interrupt(request, prng, 0.3);
    } else if (drawn < 0.9) {
      const { type, value: token = null } = yield interrupt(lock, prng, 0.7);
      if (type !== 'ok') continue;
      yield write;
      yield { op: 'unlock', key: lock.key, value: token };
    } else yield read(prng.pick([key, 'orders']), prng);
  }
}
