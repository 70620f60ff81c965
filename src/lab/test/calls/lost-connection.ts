/**
 * What a write gets from etcd when its connection breaks, unless the store has `retry` or
 * `exactlyOnce`: an unknown outcome, and a `settle()` that cannot find out (src/etcd/failure.ts).
 */
import { type ErrorCode, RaftError } from '../../../base/errors.js';
import { sleep } from '../../../base/time/clock.js';
import type { SimThread } from '../thread.js';

/** What becomes of the write. `late`: it is done after its call has rejected. */
export type Fate = 'done' | 'lost' | 'late';

export interface ConnectionLoss {
  readonly fate: Fate;
  readonly code: ErrorCode;
  /** How late a late write is. */
  readonly lateMs: number;
}

/** The codes that src/etcd gives to such a write. */
export const lossCodes: readonly ErrorCode[] = ['RAFT_NODE_DOWN', 'RAFT_NO_QUORUM', 'RAFT_TIMEOUT'];

/** A program may ask until it knows. That never ends, on etcd neither. */
const settlesMax = 1_000;
/** Lets time pass between two questions. */
const settleMs = 1;

/** `once` is the option of the write. With a key, the error is `retryable`. */
export function connectionError(
  { code }: ConnectionLoss,
  thread: SimThread,
  once: unknown,
): RaftError {
  const key = typeof once === 'string' ? once : Object(once).key;
  const details = { outcome: 'unknown', ...(key !== undefined && { once: key }) } as const;
  const advice = 'a store that is opened with retry: true or exactlyOnce: true can find out';
  let settles = 0;
  const settle = async (): Promise<never> => {
    settles += 1;
    if (settles === settlesMax) {
      const text = `${thread.id} repeats settle() for ever, but on etcd only ${advice}`;
      thread.fail(new RaftError('RAFT_SIMULATION_STUCK', text));
    }
    thread.stir();
    await sleep(thread.clock, settleMs);
    throw new RaftError(code, `the outcome stays unknown; ${advice}`, { details, settle });
  };
  const message = 'the connection was lost, as it can be on etcd; this write may have been done';
  return new RaftError(code, message, { details, settle });
}
