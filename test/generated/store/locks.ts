/** Models locks and leases for the store model. Each one is identified by its handle. */
import type { Made } from '../history.ts';

export interface Holding {
  /** Locks and leases that the store no longer has. Sorted. */
  readonly ended: readonly string[];
  /** For each lock, the last holder that knows that it acquired the lock. */
  readonly holders: Record<string, { handle: string; token: number }>;
}

interface Situation {
  readonly untilMs: number;
  readonly endsMs: ReadonlyMap<string, number>;
}

/**
 * Whether a lock or lease may have expired, which it may only in the round when its holder notices.
 */
export function mayEnd(handle: string | undefined, { endsMs, untilMs }: Situation): boolean {
  return endsMs.get(handle) <= untilMs;
}

function without<State extends Holding>(state: State, handle: string | undefined): State {
  if (handle === undefined || state.ended.includes(handle)) return state;
  return { ...state, ended: [...state.ended, handle].sort() };
}

function acquire(state, { call, outcome }: Made, situation: Situation) {
  const [[name], { handle }, token] = [call.args, call, outcome.result];
  const last = state.holders[name];
  if (last && (last.token >= token || !mayEnd(last.handle, situation))) return [];
  const holders = { ...state.holders, [name]: { handle, token } };
  return [{ ...without(state, last?.handle), holders }];
}

/** Models `breakLock`, which may also hit a holder that never learns that it had the lock. */
function breakLock(state, { call, outcome }: Made, situation: Situation) {
  const last = state.holders[call.args[0]];
  const { token = last?.token } = call.options ?? {};
  if (!last || last.token !== token || state.ended.includes(last.handle)) return [state];
  if (outcome.result === false && !mayEnd(last.handle, situation)) return [];
  return [without(state, last.handle)];
}

function locks(state, { outcome }: Made, situation: Situation) {
  const fits = Object.entries(state.holders).every(([name, { handle, token }]) => {
    const isListed = outcome.result.some((one) => one.name === name && one.token === token);
    return isListed ? !state.ended.includes(handle) : mayEnd(handle, situation);
  });
  return fits ? [state] : [];
}

/** Models closing a lease. By the time that the call resolves, the lease's keys are deleted. */
function closeLease(state, { call }: Made, { revisions, leases }) {
  const keys = [...revisions[state.at].keys.values()];
  const hasKeys = keys.some(({ leaseId }) => leases.get(leaseId) === call.handle);
  return hasKeys ? [] : [without(state, call.handle)];
}

/** `withLock` may leave a release that takes longer than 250 ms to the background. */
function release(state, { call: { handle }, outcome: { beginMs, endMs } }: Made) {
  const mayGoOn = handle.startsWith('withLock') && endMs - beginMs >= 250;
  return [mayGoOn ? state : without(state, handle)];
}

/** The model's steps for lock and lease calls that have succeeded. */
export const holdingSteps = {
  ...{ lock: acquire, withLock: acquire, breakLock, locks, closeLease },
  release,
};
