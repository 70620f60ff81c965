/**
 * The ways in which a test workload interrupts its own store call: it throws inside a transaction,
 * aborts the call's signal, or sets a very short timeout.
 *
 * Workloads attach a random `EarlyEnd` to some requests, to check that the store still reports
 * correctly whether an interrupted write took effect.
 */
import { RaftError } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import type { OperationName } from '../check/fields.ts';

/**
 * The kind of error that the workload throws or aborts with.
 *
 * - `plain`: an ordinary application error, not a `RaftError`.
 * - `rejected`: the `RaftError` of some other request, which says that the request was rejected.
 * - `done`: the `RaftError` of some other request with an unknown outcome, whose `settle()` says
 *   that the request took effect.
 *
 * A store that rethrows one of the last two unchanged reports the outcome of the wrong request.
 */
export type Reason = 'plain' | 'rejected' | 'done';

/** How a call is interrupted. */
export type EarlyEnd =
  /** The transaction's callback throws after its last step. */
  | { readonly kind: 'throw'; readonly reason: Reason; readonly timeoutMs?: number }
  | { readonly kind: 'abort'; readonly reason: Reason; readonly afterMs: number }
  | { readonly kind: 'timeout'; readonly timeoutMs: number };

/** The `error` that the history records for a call that failed with `Interrupted`. */
export const interrupted = 'interrupted';

/** The ordinary application error that is used for the reason `plain`. */
export class Interrupted extends Error {}

/** Creates the error that the workload throws or aborts with. */
export function errorFor(reason: Reason): Error {
  if (reason === 'plain') return new Interrupted('The test workload interrupted this call.');
  return new RaftError(
    'RAFT_TIMEOUT',
    "balsa's fault test interrupted this call on purpose with a fake timeout error. No action " +
      'is needed.',
    {
      details: { outcome: reason === 'done' ? 'unknown' : 'rejected' },
      settle: async () => ({ done: true, revision: 1 }),
    },
  );
}

const reasons: readonly Reason[] = ['plain', 'rejected', 'done'];

/**
 * Picks a random interruption for an operation. Most delays are about as long as a request takes,
 * so that the call is interrupted while its request is in flight.
 */
export function drawEarlyEnd(prng: Prng, op: OperationName): EarlyEnd {
  const reason = prng.pick(reasons);
  const limitMs = prng.pick([1, 3, 10, 40]);
  const timeoutMs = prng.int(1, limitMs);
  if (op === 'transaction' && prng.chance(0.6)) {
    return { kind: 'throw', reason, ...(prng.chance(0.7) && { timeoutMs }) };
  }
  if (prng.chance(0.5)) return { kind: 'timeout', timeoutMs };
  return { kind: 'abort', reason, afterMs: prng.next() * limitMs };
}
