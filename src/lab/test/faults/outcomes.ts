/**
 * Decides whether a random fault of `simulate` affected its target. Most faults are aimed at one
 * store call, and are meant to give that call a particular _outcome_, such as a lost request or a
 * late response. The coverage report counts only the faults that achieved their outcome. A fault
 * can miss, for example because the call ended before the fault began, or was served from a
 * buffer without any request.
 */
import type { BegunCall } from '../calls/call.ts';
import type { CallTraits } from '../calls/call-traits.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread } from '../thread.ts';
import type { Variant } from './variants.ts';

/** A fault, and the call at which it is aimed. */
export interface Attempt {
  readonly variant: Variant;
  readonly thread: SimThread;
  readonly call: BegunCall;
  readonly traits: CallTraits;
}

/**
 * Whether a fault that is about to begin can produce its outcome. For example, `lease-lost`
 * requires that the client holds a lock or a lease.
 */
export function isOnTarget({ variant, thread, call, traits }: Attempt, bed: TestBed): boolean {
  const { name, at, outcome } = variant;
  if (at === 'during' && !thread.calls.has(call)) return false;
  switch (outcome) {
    case 'leader-change': {
      const needsFollower = name === 'transfer' || name === 'partition';
      return bed.leader !== undefined && (!needsFollower || bed.world.nodes.length > 1);
    }
    case 'crash-after':
      return !traits.hasFailed && (at === 'after' || thread.lastCall?.traits === traits);
    case 'lease-lost':
      return thread.holdings > 0 && (name === 'lease-end' || bed.limits.outlastsLeases);
    default:
      return true;
  }
}

/** Whether a call that has just ended was unaffected by a fault that began during it. */
export function wasUnaffected({ variant, thread, call, traits }: Attempt): boolean {
  if (variant.fate !== undefined) return !traits.hasFailed;
  // A slow call is always held back, even if the application aborts it immediately.
  if (variant.name === 'slow-call') return false;
  const isOfMessage = variant.outcome === 'request-lost' || variant.outcome === 'late';
  return isOfMessage && thread.nowMs() === call.begunAt;
}
