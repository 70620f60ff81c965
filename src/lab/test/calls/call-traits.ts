/**
 * Describes a store call in the terms that `simulate` needs to choose the faults that it injects
 * into the call: what it does, which locks or leases its client holds, and which calls precede and
 * follow it. `faults/variants.ts` uses these traits to rank the faults that a call can get.
 */
import { type BegunCall, type Call, featureOf, isWrite } from './call.ts';
import { argumentOf, keysOf, namedCalls, rowOf } from './call-table.ts';

/**
 * What happens to a write whose connection breaks. `late` means that it takes effect after its call
 * has rejected.
 */
export type Fate = 'done' | 'lost' | 'late';

export interface CallTraits {
  /** Whether the test function made the call. Such a call gets only node and network faults. */
  readonly isTest: boolean;
  /**
   * Who made the call: the `application`, or a feature such as the queue. A feature's call is the
   * `first` or a `later` one that serves a call of the application, or is `background` work.
   */
  readonly origin: 'application' | 'first' | 'later' | 'background';
  /** Whether the call asks for a lock, a lease or a key with a TTL. */
  readonly isClaim: boolean;
  /**
   * Whether the call adds an entry to the Raft log, as writes, locks and leases do. A transaction
   * is assumed to write unless it has finished without doing so.
   */
  writes: boolean;
  /** Whether applying the call twice is the same as applying it once. */
  readonly isIdempotent: boolean;
  /**
   * Whether the store retries the call through faults, so that the application sees only a delay.
   */
  readonly isRetried: boolean;
  /**
   * The possible outcomes of the write if its etcd connection breaks. Empty if `connection-loss`
   * does not apply to the call.
   */
  fates: readonly Fate[];
  /** The longest time for which etcd could delay the call, or 0 if it cannot be delayed. */
  readonly delayMsMax: number;
  /** Whether the client holds a lock or a lease. */
  readonly holds: boolean;
  /**
   * Whether the application itself, and not a feature, has acquired a lock or a lease in this
   * client, or a key with a TTL, which it may rely on like a lock.
   */
  readonly owns: boolean;
  /** Whether the call is a step of a watch or a scan. */
  readonly iterates: boolean;
  /** Whether the client has an open watch, scan or transaction, which need old revisions. */
  readonly needsHistory: boolean;
  /** Whether the call accepts a value that is out of date. */
  readonly isStale: boolean;
  /** The groups of keys that the client's previous call used. Absent for its first call. */
  readonly previousGroups: readonly string[] | undefined;
  /** Whether the client has written before. */
  readonly hasWritten: boolean;

  // The remaining traits are final only after the call has completed.

  /** The groups of keys that the call used, such as `order/`. A transaction has none at first. */
  groups: readonly string[];
  /** Whether the client made another call while this one was pending. */
  isOverlapped: boolean;
  /** Whether the call rejected. */
  hasFailed: boolean;
  /** Whether the call acquired a lock, a lease or a key with a TTL. */
  acquires: boolean;
  /** Whether the call acquired a lock or a lease. */
  acquiresLease: boolean;
  /** The virtual time between the end of the call and the client's next call, in ms. */
  gapMs: number;
}

/**
 * The methods that `slow-call` never delays, because they continue an operation that has already
 * started, or do not exist on etcd. The same goes for the steps of an iterator.
 */
const neverDelayed = ['release', 'close', 'submit', 'query'];
/** The number of a call's keys that are inspected. */
const keysMax = 16;
const readRequests = ['query', 'readIndex'];
const idempotentWrites = ['set', 'setMany', 'delete', 'deleteMany', 'persist', 'release', 'close'];

/** The state of the client that makes a call. `SimThread` implements this. */
interface Caller {
  readonly holdings: number;
  readonly hasClaimed: boolean;
  readonly hasWritten: boolean;
  readonly lastCall: { readonly traits: CallTraits } | undefined;
  count(name: 'readers'): number;
}

/** The settings of the store that is called. */
interface Settings {
  readonly retry: boolean;
  readonly exactlyOnce: boolean;
  readonly requestTimeoutMs: number;
  readonly isTest: boolean;
  /** Whether the call is made inside a transaction, so that it never reaches the network. */
  readonly isRefused: boolean;
  /** Whether the write is protected against taking effect after its call has rejected. */
  readonly isProtected: (call: Call) => boolean;
}

export function traitsOf(
  call: BegunCall,
  thread: Caller,
  { retry, exactlyOnce, requestTimeoutMs, isTest, isRefused, isProtected }: Settings,
): CallTraits {
  const { method, untilMs, begunAt } = call;
  const { effect, returns } = rowOf(method);
  const { once, ifAbsent, ifRevision, consistency } = Object(argumentOf(call, 'options'));
  const writes = effect !== 'read' && !readRequests.includes(method);
  const isPlain = idempotentWrites.includes(method) && !ifAbsent && ifRevision === undefined;
  const mayWait = returns !== 'iterator' && !neverDelayed.includes(method);
  // The etcd engine rejects writes that name a session, so they never get its connection errors.
  const mayBreak = isWrite(call) && !retry && !exactlyOnce && once?.session === undefined;
  return {
    isTest,
    origin: originOf(call),
    isClaim: Boolean(call.isClaim) || method === 'lock' || method === 'lease',
    writes,
    isIdempotent: !writes || isPlain || once !== undefined,
    isRetried: retry,
    fates: mayBreak && !isRefused ? fatesOf(call, isProtected) : [],
    delayMsMax: mayWait ? (untilMs === 0 ? requestTimeoutMs : untilMs - begunAt) / 2 : 0,
    holds: thread.holdings > 0,
    owns: thread.hasClaimed,
    iterates: returns === 'iterator',
    isStale: consistency === 'stale',
    previousGroups: thread.lastCall?.traits.groups,
    needsHistory: returns === 'iterator' || thread.count('readers') > 0,
    hasWritten: thread.hasWritten,
    groups: keyGroupsOf(call),
    isOverlapped: false,
    hasFailed: false,
    acquires: false,
    acquiresLease: false,
    gapMs: 0,
  };
}

function fatesOf(call: Call, isProtected: Settings['isProtected']): Fate[] {
  // A transaction cannot take effect late, because its callback must not run after the call has
  // rejected.
  if (call.method === 'transaction') return ['done'];
  return isProtected(call) ? ['done', 'lost'] : ['done', 'lost', 'late'];
}

function originOf(call: BegunCall): CallTraits['origin'] {
  const { outer } = call;
  if (outer === undefined) return featureOf(call) === undefined ? 'application' : 'background';
  const origin = outer.hasStarted ? 'later' : 'first';
  outer.hasStarted = true;
  return origin;
}

/**
 * Returns the groups of a call's keys. A key's group is the text before its first `/`, `:` or `.`.
 * Two calls may conflict if they share a group. The name of a lock or a state machine is treated as
 * a key.
 */
export function keyGroupsOf(call: Call): string[] {
  const steps = [call, ...(call.steps ?? []).slice(0, keysMax)];
  const keys = namedCalls.includes(call.method) ? [call.args[0]] : steps.flatMap(keysOf);
  const groups = keys.slice(0, keysMax).map((key) => {
    const start = typeof key === 'string' ? key : Object(key).prefix;
    return typeof start === 'string' ? (/^[^/:.]*/.exec(start)?.[0] ?? '') : '';
  });
  return [...new Set(groups)];
}
