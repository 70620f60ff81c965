/** The occasions on which a drawn fault may begin. The program's threads and stores report them. */
import type { BegunCall } from '../calls/call.js';
import type { ConnectionLoss } from '../calls/lost-connection.js';
import type { SimThread, ThreadHost } from '../thread.js';

/** What a call can suffer. */
export interface CallRisks {
  /** 0 if it cannot be held up. */
  readonly delayMsMax: number;
  /** Whether its connection can break. */
  readonly mayBreak: boolean;
}

export interface CallFaults {
  readonly delayMs: number;
  readonly loss?: ConnectionLoss | undefined;
}

export type Occasions = ThreadHost['faults'] & {
  /** A thread makes a call. */
  call(thread: SimThread, call: BegunCall, risks: CallRisks): CallFaults;
};

export const noFaults: Occasions = {
  moment: () => {},
  firstUse: () => {},
  call: () => ({ delayMs: 0 }),
};
