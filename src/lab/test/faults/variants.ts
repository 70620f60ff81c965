/**
 * The table of the random faults of `simulate`. Each row is a variant: one kind of fault, with the
 * moment at which it hits a call, its length, and the outcome that it gives the call.
 *
 * A variant's `weight` estimates, from 0 to about 1, how likely it is to reveal a bug at a given
 * call. The reasoning is that of lineage-driven fault injection (Alvaro et al., 2015): attack what
 * the successful run depended on. A write that is not idempotent depends on its response, a lock
 * holder on not being slow, and the first of two writes on the client's survival. A weight of 0
 * means that the variant does not apply. Weights decide only the order in which faults are tried.
 */
import type { FaultSpec } from '../../faults/fault.ts';
import type { CallTraits, Fate } from '../calls/call-traits.ts';
import type { InjectionPoint } from './injection-points.ts';
import type { FaultName } from './names.ts';

/**
 * What a random fault of `simulate` did to a store call:
 *
 * - `request-lost`: the request did not reach the store.
 * - `reply-lost`: the write was applied, but the client did not get the response.
 * - `late`: the request or its result arrived late, so that other clients could act first.
 * - `leader-change`: the leader crashed, froze, was cut off or stepped down during the call.
 * - `crash-before`: the client crashed before it sent the request.
 * - `crash-after`: the call took effect, and the client crashed before its next call.
 * - `lease-lost`: the client lost its locks and leases.
 * - `compacted`: the store discarded old revisions while the client was away.
 * - `cluster-fault`: some other fault affected the nodes or the network during the call.
 */
export type CallOutcome =
  | ('request-lost' | 'reply-lost' | 'late' | 'leader-change')
  | ('crash-before' | 'crash-after' | 'lease-lost' | 'compacted' | 'cluster-fault');

export interface Variant {
  readonly name: FaultName;
  /** Absent if the fault concerns a client's clock or all TTLs instead of one call. */
  readonly outcome?: CallOutcome;
  /**
   * When the fault begins: `before` the call sends anything, just before it sends its `write`,
   * `during` its round trip, `after` the result has arrived but before the application sees it, or
   * `between` this call and the next. A write may follow the call's reads, or the opening of a
   * session.
   */
  readonly at: 'before' | 'write' | 'during' | 'after' | 'between';
  /**
   * How long the fault lasts: until the `call` gives up, until another client has `overtaken` this
   * one, `long` enough for all timeouts and TTLs to expire, or for a `random` time.
   */
  readonly lasts?: 'call' | 'overtaken' | 'long' | 'random';
  /** For a node or network fault: what to inject. Default: a random fault of this name. */
  readonly spec?: FaultSpec;
  /** For clock skew: how far the clock is ahead, unless the skew is part of a combination. */
  readonly skewMs?: number;
  /** For a connection loss: what happens to the write. */
  readonly fate?: Fate;
  /** For a compaction: the fault that stops the client from reading in the meantime. */
  readonly through?: 'cut-off' | 'client-pause';
  readonly weight: (
    subject: Exclude<InjectionPoint['subject'], CallTraits> | SurveyedCall,
  ) => number;
}

/** A call, with what the survey knows about the rest of the program. */
export interface SurveyedCall extends CallTraits {
  /** Whether another client makes calls that may conflict with this one. */
  readonly isContended: boolean;
  /** Whether that is true of the client's previous call. */
  readonly followsContended: boolean;
  /** Whether the program uses a TTL, or runs for longer than a call's timeout. */
  readonly hasLongWaits: boolean;
  /** Whether any client reads from a node that may be behind. */
  readonly hasStaleReads: boolean;
}

type Weight = (call: SurveyedCall) => number;
type Row = Omit<Variant, 'weight'>;

/** The weight of a fault that is unlikely to matter, but is still tried on every call. */
const low = 0.12;
/** The weight of a further way to produce an outcome that another variant already covers. */
const rare = 0.03;

/** Creates a variant that only a named client can get. */
function ofClient(row: Row, weight: Weight): Variant {
  return ofCall(row, (call) => (call.isTest ? 0 : weight(call)));
}

/**
 * Returns a factor for a fault's weight, based on who made the call. A feature, such as the queue,
 * makes many calls and tolerates most faults. The application is most likely to notice a fault in
 * the feature's first request or in its writes.
 */
function shareOf({ origin, writes, acquiresLease }: CallTraits): number {
  if (origin === 'application') return 1;
  if (acquiresLease) return 0.3;
  if (origin === 'first') return 0.8;
  return writes ? 0.35 : 0.1;
}

function ofCall(row: Row, weight: Weight): Variant {
  return {
    ...row,
    weight: (subject) => (typeof subject === 'string' ? 0 : weight(subject) * shareOf(subject)),
  };
}

function ofConnection(fate: Fate, outcome: CallOutcome, weight: Weight): Variant {
  return ofClient({ name: 'connection-loss', at: 'before', fate, outcome }, (call) =>
    call.fates.includes(fate) ? 1.05 * weight(call) : 0,
  );
}

function ofFirstUse(of: string, row: Omit<Row, 'at'>, weight: number): Variant {
  return { ...row, at: 'before', weight: (subject) => (subject === of ? weight : 0) };
}

/**
 * Caps a weight if the store has `retry`, because the application then sees a lost message only as
 * a delay.
 */
function ifVisible({ isRetried }: CallTraits, weight: number): number {
  return isRetried ? Math.min(weight, low) : weight;
}

const lostResponse: Weight = (call) =>
  call.writes ? ifVisible(call, call.isIdempotent ? 0.6 : 1) : 0;
const lostRequest: Weight = (call) =>
  ifVisible(call, call.writes || call.origin === 'first' ? 0.65 : 0.4);
const lateWrite: Weight = (call) => (call.writes ? ifVisible(call, 0.35) : 0);

/**
 * A pause exposes what a client assumes between two calls: that nobody else has changed the keys,
 * or that a TTL has not run out.
 */
const lateRequest: Weight = (call) => {
  const { writes, isContended, previousGroups, groups, iterates, isClaim, owns } = call;
  if (iterates) return low;
  if (!isContended && !owns) return call.followsContended ? 0.3 : low;
  let weight = writes ? 0.7 : 0.4;
  if (previousGroups === undefined) weight *= 0.4;
  if (!isClaim && previousGroups?.some((group) => groups.includes(group))) weight *= 1.3;
  return owns && !isClaim ? 1.4 * weight : weight;
};
/**
 * The weight of a pause that outlasts all TTLs. It is mostly lower than that of a short pause,
 * because letting everything expire can hide an ordinary race as well as reveal one.
 */
const lateBeyondTtls: Weight = (call) => {
  if (call.owns) return lateRequest(call);
  // The handler of a job relies on its worker's lease.
  if (call.holds && call.writes && call.origin === 'application') return 0.7;
  return call.hasLongWaits ? (call.holds ? 0.6 : 0.35) * lateRequest(call) : 0;
};
const lateResult: Weight = ({ acquires }) => (acquires ? 0.6 : rare);
const compacted: Weight = ({ iterates, needsHistory }) => {
  if (iterates) return 0.8;
  return needsHistory ? low : 0;
};
/** Only a client that reads stale values can notice a lagging node. */
const lag: Weight = ({ writes, hasStaleReads }) => (writes && hasStaleReads ? 0.9 : rare);
const leaderChange: Weight = ({ writes }) => (writes ? 1.1 * low : low);

const crash = { name: 'client-crash' } as const;
const pause = { name: 'client-pause', outcome: 'late' } as const;
const compaction = { name: 'compaction', outcome: 'compacted', at: 'before' } as const;
const ofLeader = { outcome: 'leader-change', at: 'during', lasts: 'random' } as const;
const isolatedLeader = {
  kind: 'partition',
  shape: { kind: 'isolate', nodes: 'leader' },
  mode: 'drop',
} as const;
const isolatedFollower = {
  ...isolatedLeader,
  shape: { kind: 'isolate', nodes: 'random follower' },
} as const;
/**
 * Crashes a majority of the nodes. Calls then fail with different errors than when the client is
 * cut off from all nodes.
 */
const outage = {
  name: 'crash',
  spec: { kind: 'crash', nodes: 'majority' },
  at: 'before',
  lasts: 'call',
} as const;
const ofCluster = { outcome: 'cluster-fault', at: 'before', lasts: 'random' } as const;
const clusterNames = [
  ...(['partition', 'one-way', 'pause', 'crash', 'restart'] as const),
  ...(['loss', 'delay', 'duplication', 'reordering', 'corruption'] as const),
];

export const variants: readonly Variant[] = [
  ofClient(
    { name: 'cut-off', outcome: 'request-lost', at: 'before', lasts: 'call' },
    (call) => (call.writes ? 0.3 : 1) * lostRequest(call),
  ),
  ofClient({ name: 'loss', outcome: 'request-lost', at: 'write', lasts: 'call' }, (call) =>
    call.writes ? lostRequest(call) : 0,
  ),
  ofClient({ name: 'cut-off', outcome: 'request-lost', at: 'before', lasts: 'long' }, (call) =>
    call.owns ? 0.45 : rare,
  ),
  ofClient({ name: 'lost-reply', outcome: 'reply-lost', at: 'write' }, lostResponse),
  ofClient({ name: 'delay', outcome: 'late', at: 'write', lasts: 'call' }, lateWrite),

  ofClient(
    { ...pause, at: 'before', lasts: 'call' },
    (call) => (call.owns ? 0.25 : 1) * lateRequest(call),
  ),
  ofClient({ ...pause, at: 'before', lasts: 'long' }, lateBeyondTtls),
  ofClient({ ...pause, at: 'before', lasts: 'overtaken' }, (call) =>
    call.isContended ? (call.owns ? 0.85 : 0.4) * lateRequest(call) : 0,
  ),
  ofClient({ ...pause, at: 'after', lasts: 'long' }, lateResult),
  ofClient({ ...pause, at: 'after', lasts: 'overtaken' }, (call) => 0.6 * lateResult(call)),
  ofClient({ ...pause, at: 'between', lasts: 'long' }, ({ gapMs }) => (gapMs > 0 ? rare : 0)),
  ofClient({ ...pause, at: 'during', lasts: 'random' }, () => rare),

  ofClient({ ...crash, outcome: 'crash-before', at: 'before' }, (call) => {
    if (!call.writes) return low;
    return call.hasWritten ? 1.3 : 0.5;
  }),
  ofClient({ ...crash, outcome: 'crash-after', at: 'after' }, ({ writes }) => (writes ? 1.2 : low)),
  ofClient({ ...crash, outcome: 'crash-after', at: 'between' }, ({ gapMs }) =>
    gapMs > 0 ? 0.4 : 0,
  ),

  ofClient({ name: 'lease-end', outcome: 'lease-lost', at: 'before' }, ({ holds, writes }) => {
    if (!holds) return 0;
    return writes ? 0.4 : low;
  }),
  ofClient({ name: 'lease-end', outcome: 'lease-lost', at: 'after' }, ({ acquiresLease }) =>
    acquiresLease ? 0.7 : 0,
  ),
  ofClient({ name: 'cut-off', outcome: 'lease-lost', at: 'between', lasts: 'long' }, (call) =>
    call.acquiresLease ? 0.6 : 0,
  ),
  ofClient({ ...compaction, through: 'cut-off' }, compacted),
  ofClient({ ...compaction, through: 'client-pause' }, (call) => 0.3 * compacted(call)),

  ofCall({ ...ofLeader, name: 'crash', spec: { kind: 'crash', nodes: 'leader' } }, leaderChange),
  ofCall({ ...ofLeader, name: 'pause', spec: { kind: 'pause', nodes: 'leader' } }, () => rare),
  ofCall({ ...ofLeader, name: 'partition', spec: isolatedLeader }, () => rare),
  ofCall({ ...ofLeader, name: 'transfer' }, () => rare),
  ofClient({ ...outage, outcome: 'cluster-fault' }, (call) => 0.25 * lostRequest(call)),
  ofCall({ ...ofCluster, name: 'partition', spec: isolatedFollower, lasts: 'long' }, lag),
  ...clusterNames.map((name) => ofCall({ ...ofCluster, name }, () => rare)),

  ofConnection('done', 'reply-lost', lostResponse),
  ofConnection('lost', 'request-lost', lostRequest),
  ofConnection('late', 'late', () => 0.6),
  ofClient({ name: 'slow-call', outcome: 'late', at: 'before' }, ({ delayMsMax, isOverlapped }) => {
    if (delayMsMax === 0) return 0;
    return isOverlapped ? 0.5 : rare;
  }),
  ofFirstUse('wall clock', { name: 'clock-skew', skewMs: 600_000 }, 0.7),
  ofFirstUse('wall clock', { name: 'clock-skew', skewMs: -600_000 }, 0.4),
  ofFirstUse('first TTL', { name: 'late-expiry' }, 0.2),
];
