/** Ways in which a program ends its own call early: it throws, it aborts, or it has little time. */
import { RaftError } from '../../base/errors.js';
import type { Prng } from '../../base/prng.js';
import type { OperationName } from '../check/event.js';

/**
 * An error of the program. `plain` is none of balsa's. The others come from another request, which
 * was `rejected`, or whose outcome is unknown and which `settle()` finds `done`. A store that
 * passes such an error on unchanged makes a claim about the wrong request.
 */
export type Reason = 'plain' | 'rejected' | 'done';

export type EarlyEnd =
  /** The code of a transaction throws after its last step. */
  | { readonly kind: 'throw'; readonly reason: Reason; readonly timeoutMs?: number }
  | { readonly kind: 'abort'; readonly reason: Reason; readonly afterMs: number }
  | { readonly kind: 'timeout'; readonly timeoutMs: number };

/** The error of a call that has ended with a plain error of the program. */
export const interrupted = 'interrupted';

/** The plain error of the program. */
export class Interrupted extends Error {}

export function errorFor(reason: Reason): Error {
  if (reason === 'plain') return new Interrupted('the program has ended the call');
  return new RaftError('RAFT_TIMEOUT', 'another request has failed', {
    details: { outcome: reason === 'done' ? 'unknown' : 'rejected' },
    settle: async () => ({ done: true, revision: 1 }),
  });
}

const reasons: readonly Reason[] = ['plain', 'rejected', 'done'];

/** Most times are about as long as a request takes, so the call ends while one is under way. */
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
