/**
 * The hooks through which the simulated clients and their stores in `simulate` report each
 * opportunity for a random fault, such as a store call. `SeededFaults` implements the hooks, and
 * `noFaults` is the placeholder until it is attached.
 */
import type { BegunCall } from '../calls/call.ts';
import type { CallTraits } from '../calls/call-traits.ts';
import type { ConnectionLoss } from '../calls/lost-connection.ts';
import type { SimThread, ThreadHost } from '../thread.ts';

/** What a call's fault requires of the code that sends the call. */
export interface CallFault {
  /** How long to hold the call back before it is sent. Default: 0. */
  readonly delayMs?: number;
  readonly loss?: ConnectionLoss;
  /** For a transaction: must be called between the end of its callback and its commit. */
  readonly beforeCommit?: () => void;
  /**
   * Must be called when the call has ended. Returns true if the client has been paused or crashed,
   * so that the result has to wait.
   */
  readonly after?: () => boolean;
}

/** The hooks. `firstUse` reports the first use of the wall clock or of a TTL. */
export type FaultHooks = ThreadHost['faults'] & {
  /** Reports that a thread is making a store call, and injects the call's fault, if it gets one. */
  callBegins(thread: SimThread, call: BegunCall, traits: CallTraits): CallFault | undefined;
  /** Reports that a call has resolved or rejected. */
  callEnds(thread: SimThread, call: BegunCall, traits: CallTraits, result: 'ok' | 'failed'): void;
};

export const noFaults: FaultHooks = {
  firstUse: () => {},
  callBegins: () => undefined,
  callEnds: () => {},
};
