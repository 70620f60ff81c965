/**
 * The reference model of a store. The observer's watch has recorded every revision, and the model
 * must find the cause of each: one call, or an expiry. Every result must match the revision at
 * which its call takes effect. A rejected write can't cause a revision, and an acknowledged one
 * must.
 */

import { isDeepStrictEqual as isSame } from 'node:util';
import { windowOf } from '../../../src/etcd/leases/expiry-window.ts';
import type { Made } from '../history.ts';
import type { Model, Moment } from '../search.ts';
import { choicesOf, Draft, type End, isRead, isWrite, type Keys, outcomeOn } from './keys.ts';
import { type Holding, holdingSteps, mayEnd } from './locks.ts';

export interface Revision {
  readonly revision: number;
  readonly changes: readonly { type: string; key: string }[];
  /** All keys after the changes. */
  readonly keys: Keys;
  /** When the observer received the revision. */
  readonly atMs: number;
}

/** Everything that the program has observed, apart from the calls. */
export interface Facts {
  readonly isEtcd?: boolean;
  readonly revisions: readonly Revision[];
  /** For each lock and lease: the beginning of the round in which it has ended. */
  readonly endsMs: ReadonlyMap<string, number>;
  /** The handle of each lease, by its id. */
  readonly leases: ReadonlyMap<string, string>;
  /** The acknowledged writes that have a `once` option. The model uses them only to save time. */
  readonly keyedWrites?: readonly Made[];
}

export interface State extends Holding {
  /** The index of the present revision. */
  readonly at: number;
  /** For a key with a TTL: the earliest and the latest time of its expiry. */
  readonly deadlines: Record<string, readonly [number, number]>;
  /** The first call under each `once`. */
  readonly firsts: Record<string, First>;
}

interface First {
  readonly method: string;
  readonly args: string;
  readonly steps: AtomicSteps | undefined;
  readonly fingerprint: unknown;
  readonly outcome: { result?: unknown; code?: string };
  readonly keptUntilMs: number;
}

const dayMs = 86_400_000;
/** A tolerance, because the log's timestamps are integer milliseconds. */
const roundingMs = 2;

export function storeModel(facts: Facts): Model<State> {
  const initial = { at: 0, deadlines: {}, firsts: {}, ended: [], holders: {} };
  return {
    initial,
    step(state, { made }, moment) {
      const { method } = made.call;
      if (isRead(method)) return fitsRead(facts, state, made) ? [state] : [];
      if (method === 'ttl') return fitsTtl(facts, state, made) ? [state] : [];
      if (isWrite(method)) return afterWrite(facts, state, made, moment);
      return holdingSteps[method](state, made, { ...facts, ...moment });
    },
    isTooLate: (state, { made: { call, outcome } }) =>
      isWrite(call.method) &&
      outcome?.result?.revision < facts.revisions[state.at].revision &&
      !state.firsts[onceName(call.options?.once)],
    meanwhile: (state, moment) => afterExpiry(facts, state, moment),
  };
}

/** Whether a key must already have expired when the call began. */
function isOverdue(state: State, { outcome }: Made, key: string): boolean {
  return outcome.beginMs > state.deadlines[key]?.[1];
}

/**
 * Returns the keys as a call may see them. On etcd, a read that can't have an expired key deleted,
 * such as a stale one, omits it before the revision of its deletion.
 */
function viewsOf(facts: Facts, state: State, { outcome }: Made, keys: Keys): Keys[] {
  const present = facts.revisions[state.at].keys;
  const views = [keys];
  for (const { key, leaseId, revision } of facts.isEtcd ? keys.values() : []) {
    const isPresent = present.get(key)?.revision === revision;
    if (isPresent ? state.deadlines[key]?.[0] <= outcome?.endMs : windowOf(leaseId ?? '')) {
      views.push(...views.map((view) => new Map([...view].filter(([other]) => other !== key))));
    }
  }
  return views;
}

function fitsRead(facts: Facts, state: State, made: Made): boolean {
  const { call, outcome } = made;
  const { revision, consistency } = call.options ?? {};
  const past = facts.revisions.slice(0, state.at + 1);
  const fits = ({ keys }) => isSame(outcomeOn(new Draft(keys), call).result, outcome.result);
  if (revision) return fits(facts.revisions.findLast((one) => one.revision <= revision));
  const views = ({ keys }) => viewsOf(facts, state, made, keys);
  if (consistency === 'stale') return past.flatMap(views).some((keys) => fits({ keys }));
  return views(past.at(-1)).some((keys) => {
    const onTime = [...keys].filter(([key]) => !isOverdue(state, made, key));
    return fits({ keys }) && fits({ keys: new Map(onTime) });
  });
}

function fitsTtl(facts: Facts, state: State, { call, outcome }: Made): boolean {
  if (call.options?.consistency === 'stale') return true;
  const { result: leftMs, beginMs, endMs } = outcome;
  const entry = facts.revisions[state.at].keys.get(call.args[0]);
  if (entry?.leaseId === undefined) return leftMs === (entry && Infinity);
  if (leftMs === undefined) return facts.isEtcd && state.deadlines[entry.key]?.[0] <= endMs;
  const [earliestMs, latestMs] = state.deadlines[entry.key] ?? [-Infinity, Infinity];
  // On etcd, the result is the time until the key's expiry window begins.
  const window = facts.isEtcd && windowOf(entry.leaseId);
  const mostMs = leftMs + (window ? window.toMs - window.fromMs : 0);
  return leftMs < Infinity && mostMs >= earliestMs - endMs && leftMs <= latestMs - beginMs;
}

/** Returns the states after the next revision, if it only deletes keys whose TTL or lease ended. */
function afterExpiry(facts: Facts, state: State, { untilMs }: Moment): State[] {
  const [now, next] = facts.revisions.slice(state.at);
  if (!next?.changes.every(({ type }) => type === 'delete')) return [];
  const atMs = Math.min(next.atMs, untilMs);
  const leases = [];
  const deadlines = { ...state.deadlines };
  for (const { key } of next.changes) {
    const lease = facts.leases.get(now.keys.get(key)?.leaseId);
    if (lease ? !mayEnd(lease, { ...facts, untilMs: atMs }) : !(deadlines[key]?.[0] <= atMs)) {
      return [];
    }
    if (lease) leases.push(lease);
    delete deadlines[key];
  }
  const ended = [...new Set([...state.ended, ...leases])].sort();
  return [{ ...state, at: state.at + 1, deadlines, ended }];
}

function afterWrite(facts: Facts, state: State, made: Made, moment: Moment): State[] {
  const { call, outcome } = made;
  const { lock = [], once } = call.options ?? {};
  const locks = [lock, call.handle ?? []].flat();
  const isLost = (handle: string) => state.ended.includes(handle);
  if (outcome?.code === 'RAFT_LEASE_ENDED' && outcome.kind === 'rejected') {
    const leases = [call, ...(call.steps ?? [])].map((one) =>
      facts.leases.get(one.options?.leaseId),
    );
    return [...locks, ...leases].some((one) => mayEnd(one, { ...facts, ...moment })) ? [state] : [];
  }
  const first = isUnsent(call) ? undefined : state.firsts[onceName(once)];
  const repeats = first ? afterRepeat(state, made, first) : [];
  if (first?.keptUntilMs > moment.untilMs) return repeats;
  const notDone = outcome?.done === false ? [state] : [];
  if (outcome?.isRepeat || (locks.some(isLost) && outcome?.kind !== 'rejected'))
    return [...repeats, ...notDone];
  const firsts = choicesOf(call).flatMap((choices) => {
    const views = viewsOf(facts, state, made, facts.revisions[state.at].keys);
    return views.flatMap((keys, at) => {
      const draft = new Draft(keys, choices);
      const states = afterFirstCall(facts, state, made, draft);
      // Only a write whose condition fails on a read can do without deleting an expired key.
      if (at > 0 && (draft.writes.size > 0 || outcome?.result?.succeeded !== false)) return [];
      return states.filter((after) => fitsLaterRepeats(facts, after, onceName(once), moment));
    });
  });
  return [...repeats, ...firsts, ...notDone];
}

/**
 * Checks the result just recorded for an idempotency key against the retries that are sent later.
 * If the first call timed out, only such a retry reveals when it took effect. Without this check,
 * the search would notice a wrong guess rounds later, and run out of steps while backtracking.
 */
function fitsLaterRepeats(facts: Facts, state: State, name: string, { untilMs }: Moment): boolean {
  const first = state.firsts[name];
  if (!first) return true;
  return (facts.keyedWrites ?? [])
    .filter(({ call }) => onceName(call.options.once) === name && !isUnsent(call))
    .filter(({ sentMs, outcome }) => (outcome.beginMs ?? sentMs) > untilMs)
    .filter(({ outcome }) => outcome.endMs < first.keptUntilMs)
    .every((repeat) => afterRepeat(state, repeat, first).length > 0);
}

export function onceName(once): string | undefined {
  return once?.session ? `${once.session} ${once.serial}` : (once?.key ?? once);
}

/** Returns the arguments that a retry must repeat. TTLs and leases may differ. */
function argumentsOf({ method, args, options: { ifAbsent, ifPresent, ifRevision } }): string {
  if (method === 'atomic' || method === 'transaction') return '';
  const own = {
    expire: () => args[0],
    increment: () => [args[0], args[1] ?? 1],
    setMany: () => [...new Map(args[0])],
    deleteMany: () => [...new Set(args[0])],
  };
  return JSON.stringify([own[method]?.() ?? args, ifAbsent ? 0 : ifRevision, ifPresent]);
}

type AtomicSteps = Record<'outline' | 'checks' | 'checkedKeys' | 'values', string>;

/** Returns the parts of an atomic write that a retry must repeat. Their order may differ. */
function stepsOf({ method, steps }): AtomicSteps | undefined {
  if (method !== 'atomic') return undefined;
  const textOf = (partsOf): string =>
    steps
      .map((step) => JSON.stringify(partsOf(step.method, ...step.args)))
      .filter(Boolean)
      .sort()
      .join();
  return {
    outline: textOf((kind, key, by = 1) =>
      kind === 'check' ? undefined : [kind, key, kind !== 'set' && by],
    ),
    checks: textOf((kind, { key, revision = 0 }) =>
      kind === 'check' ? [key, revision] : undefined,
    ),
    checkedKeys: textOf((kind, { key }) => (kind === 'check' ? key : undefined)),
    values: textOf((kind, key, value) => (kind === 'set' ? [key, value] : undefined)),
  };
}

function isRetry(call, { args, steps: first }: First): boolean {
  const own = stepsOf(call);
  if (!own || !first) return argumentsOf(call) === args;
  const isSameIn = (part: keyof AtomicSteps) => own[part] === first[part];
  if (call.options.once.session) return ['outline', 'checkedKeys', 'values'].every(isSameIn);
  return isSameIn('outline') && (!isSameIn('checks') || isSameIn('values'));
}

function afterRepeat(state: State, { call, outcome }: Made, first: First): State[] {
  const { fingerprint, onRepeat } = call.options.once;
  const isEqual =
    first.method === call.method &&
    (fingerprint && first.fingerprint ? fingerprint === first.fingerprint : isRetry(call, first));
  const expected = isEqual ? first.outcome : { code: 'RAFT_INVALID_OPTION' };
  if (outcome?.kind === 'unknown') return outcome.done === undefined ? [] : [state];
  if (outcome?.kind === 'ok' && onRepeat && !outcome.isRepeat) return [];
  const { revision } = Object(outcome?.result);
  const isRevisionKept = revision === (expected.revision ?? revision);
  return outcome && isRevisionKept && fitsResult(expected, outcome) ? [state] : [];
}

function fitsResult(expected, { result, code }): boolean {
  if (code !== undefined || expected.code !== undefined) return code === expected.code;
  const { revision, index, ...rest } = Object(result);
  return isSame(expected.result, revision === undefined ? result : rest);
}

function afterFirstCall(facts: Facts, state: State, made: Made, draft: Draft): State[] {
  const { call, outcome = { kind: 'unknown' } } = made;
  const expected = outcomeOn(draft, call);
  const isChange = expected.code === undefined && draft.writes.size > 0;
  const after = isChange ? afterChange(facts, state, made, draft) : state;
  if (!after) return [];
  const [now, next] = facts.revisions.slice(after.at);
  if (expected.result?.moved) {
    expected.result.moved = expected.result.moved.map((key) => now.keys.get(key));
  }
  if (outcome.kind === 'unknown') {
    const hasFailed = expected.code !== undefined || expected.result?.succeeded === false;
    if (outcome.done ? hasFailed : outcome.done === false && isChange) return [];
  } else {
    const { revision = now.revision } = Object(outcome.result);
    // Locks and the records of `once` take revisions that no watch shows.
    const isLate = revision >= next?.revision;
    const isOfNow = revision >= now.revision && !isLate;
    if (!(isChange ? revision === now.revision : isOfNow)) return [];
    if (!fitsResult(expected, outcome)) return [];
  }
  const remembered = withFirst(after, made, expected);
  return remembered === state && outcome.kind === 'unknown' && outcome.done === undefined
    ? []
    : [remembered];
}

/** A numbered write without keys only asks for the revision, so its number plays no part. */
function isUnsent({ options, steps, args, handle }): boolean {
  return !!options?.once?.session && (steps ?? args[0]).length === 0 && !options.lock && !handle;
}

/** Records a first use of `once`. A failure leaves a key unused, but uses up a serial number. */
function withFirst(state: State, { call, outcome, sentMs, isRepeated }: Made, expected): State {
  const { once } = call.options ?? {};
  const hasFailed = expected.code || (call.method === 'atomic' && !expected.result.succeeded);
  if (!isRepeated || (hasFailed && !once.session)) return state;
  if (isUnsent(call)) return state;
  const first = {
    method: call.method,
    args: argumentsOf(call),
    steps: stepsOf(call),
    fingerprint: once.fingerprint,
    outcome: { ...expected, revision: outcome?.result?.revision },
    keptUntilMs: sentMs + (once.ttlMs ?? dayMs) - roundingMs,
  };
  return { ...state, firsts: { ...state.firsts, [onceName(once)]: first } };
}

/** Returns the state at the next revision, if that revision has exactly the draft's writes. */
function afterChange(facts: Facts, state: State, made: Made, draft: Draft): State | undefined {
  const [now, next] = facts.revisions.slice(state.at);
  if (next?.changes.length !== draft.writes.size || next.atMs < made.sentMs) return undefined;
  const deadlines = { ...state.deadlines };
  for (const { key } of next.changes) {
    const [write, old, entry] = [draft.writes, now.keys, next.keys].map((keys) => keys.get(key));
    if (!draft.writes.has(key) || !isSame(write?.value, entry?.value)) return undefined;
    delete deadlines[key];
    if (!entry) continue;
    const life = old ? [old.version + 1, old.createRevision] : [1, next.revision];
    if (!isSame([entry.version, entry.createRevision, entry.revision], [...life, next.revision])) {
      return undefined;
    }
    if (!fitsEnd(facts, state, write.end, { entry, old: now.keys.get(write.from) }))
      return undefined;
    const kept = write.end === 'kept' && state.deadlines[write.from];
    const beginMs = made.outcome?.beginMs ?? made.sentMs;
    const times = [beginMs - roundingMs, next.atMs + roundingMs];
    if (kept || write.end?.ttlMs) deadlines[key] = kept || times.map((ms) => ms + write.end.ttlMs);
  }
  return { ...state, at: state.at + 1, deadlines };
}

function fitsEnd({ leases }: Facts, { ended }: State, end: End, { entry, old }): boolean {
  if (end === 'kept') return entry.leaseId === old?.leaseId;
  if (end?.ttlMs) return entry.leaseId !== undefined && !leases.has(entry.leaseId);
  return entry.leaseId === end?.leaseId && !ended.includes(leases.get(entry.leaseId));
}
