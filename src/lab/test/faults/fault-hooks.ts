/**
 * The hooks through which the simulated clients and their stores in `simulate` report each
 * opportunity for a random fault, such as a store call or a message. `SeededFaults` implements the
 * hooks, and `noFaults` is the placeholder until it is attached.
 */
import type { BegunCall } from '../calls/call.js';
import type { ConnectionLoss } from '../calls/lost-connection.js';
import type { SimThread, ThreadHost } from '../thread.js';

/** The faults that a call is eligible for. */
export interface CallRisks {
  /** The longest delay that the call may get, or 0 if it cannot be delayed. */
  readonly delayMsMax: number;
  /** Whether the call may fail with a simulated connection loss. */
  readonly mayBreak: boolean;
}

/** The faults that were chosen for a call. */
export interface CallFaults {
  readonly delayMs: number;
  readonly loss?: ConnectionLoss | undefined;
}

/**
 * The hooks. Besides `call`, `moment` reports that a client sends or receives a message or acquires
 * something, and `firstUse` reports the first use of the wall clock or of a TTL.
 */
export type FaultHooks = ThreadHost['faults'] & {
  /** Reports that a thread is making a store call, and returns the faults to apply to it. */
  call(thread: SimThread, call: BegunCall, risks: CallRisks): CallFaults;
};

export const noFaults: FaultHooks = {
  moment: () => {},
  firstUse: () => {},
  call: () => ({ delayMs: 0 }),
};
