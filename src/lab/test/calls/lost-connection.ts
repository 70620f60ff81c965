/**
 * The error for the `connection-loss` fault of `simulate`. It imitates what a write gets from the
 * etcd engine when its connection breaks and the store has `exactlyOnce: false`: an
 * unknown outcome, and a `settle()` that can never determine whether the write took effect
 * (src/etcd/failure.ts).
 */
import { type ErrorCode, RaftError } from '../../../base/errors.ts';
import { sleep } from '../../../base/time/clock.ts';
import type { SimThread } from '../thread.ts';
import { clientSubject } from './call.ts';
import type { Fate } from './call-traits.ts';

export interface ConnectionLoss {
  readonly fate: Fate;
  readonly code: ErrorCode;
  /** The delay of a `late` write. */
  readonly lateMs: number;
}

/** The error codes that src/etcd uses for such a write. */
export const lossCodes: readonly ErrorCode[] = ['RAFT_NODE_DOWN', 'RAFT_NO_QUORUM', 'RAFT_TIMEOUT'];

/**
 * The number of `settle()` calls that fails the run. An application may retry until it knows the
 * outcome, which would loop forever, on etcd as well.
 */
const settlesMax = 1_000;
/** The virtual duration of `settle()`, so that time passes between attempts. */
const settleMs = 1;

/**
 * Creates the error. `once` is the write's option of that name. If it contains an idempotency key,
 * the error is `retryable`.
 */
export function connectionError(
  { code }: ConnectionLoss,
  thread: SimThread,
  once: unknown,
): RaftError {
  const key = typeof once === 'string' ? once : Object(once).key;
  const details = { outcome: 'unknown', ...(key !== undefined && { once: key }) } as const;
  const advice = 'To get a definite outcome, set the option exactlyOnce to true.';
  let settles = 0;
  const settle = async (): Promise<never> => {
    settles += 1;
    if (settles === settlesMax) {
      const text =
        `${clientSubject(thread.id)} keeps calling settle() on the error of a write that lost ` +
        'its connection. On etcd, settle() can never determine whether that write was applied. ' +
        advice;
      thread.fail(new RaftError('RAFT_SIMULATION_STUCK', text));
    }
    thread.stir();
    await sleep(thread.clock, settleMs);
    const text = `settle() cannot determine whether the write was applied. ${advice}`;
    throw new RaftError(code, text, { details, settle });
  };
  const message =
    'The connection was lost (a simulated etcd fault). The write may or may not have been applied.';
  return new RaftError(code, message, { details, settle });
}
