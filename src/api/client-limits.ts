/** The limits that protect the memory of one client, on every engine. */
import { RaftError } from '../base/errors.js';
import { flag, type OptionTable, whole } from '../base/options/options.js';
import type { BudgetShare } from './call-budget.js';

export interface ClientLimits {
  readonly retry: boolean;
  readonly outstandingBytesMax: number;
  readonly watchesMax: number;
}

export const clientLimits: OptionTable<ClientLimits> = {
  retry: flag(false),
  outstandingBytesMax: whole({ min: 4_096, default: 2 ** 29 }),
  watchesMax: whole({ min: 1, max: 2 ** 23, default: 250_000 }),
};

/** The encoded bytes of calls that have not settled. */
export class OutstandingBytes {
  readonly #bytesMax: number;
  readonly #share: BudgetShare | undefined;
  #bytes = 0;
  /** The refused calls of a burst share it, because an error takes longer to make than a write. */
  #refusal: RaftError | undefined;

  /** With a `share`, the calls also count against the budget of the process. */
  constructor(bytesMax: number, share?: BudgetShare) {
    this.#bytesMax = bytesMax;
    this.#share = share;
  }

  get hasBudget(): boolean {
    return this.#share !== undefined;
  }

  /** Throws `RAFT_OVERLOADED` if a limit is reached. So a call that is alone always passes. */
  admit(ownBytes = 0): void {
    const share = this.#share;
    if (share !== undefined && !share.hasCapacity(ownBytes)) {
      this.#refusal ??= tooManyBytes(share.bytesMax, ofProcess);
    } else if (this.#bytes - ownBytes >= this.#bytesMax) {
      this.#refusal ??= tooManyBytes(this.#bytesMax, '');
    } else return;
    throw this.#refusal;
  }

  /**
   * Bytes have come or, if `change` is negative, gone. `heapChange` is what their calls take beside
   * them. Only the budget counts that.
   */
  count(change: number, heapChange = 0): void {
    this.#bytes += change;
    this.#share?.count(change, heapChange);
    if (change < 0) this.#refusal = undefined;
  }

  /** Admits a call and counts it until it has settled. One without bytes is never refused. */
  during<T>(bytes: number, send: () => Promise<T>): Promise<T> {
    if (bytes === 0) return send();
    this.admit();
    const result = send();
    const end = (): void => this.count(-bytes);
    this.count(bytes);
    result.then(end, end);
    return result;
  }
}

const ofProcess = ', which all clients of this process share under its memory limit';

function tooManyBytes(outstandingBytesMax: number, note: string): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `the calls in flight have reached ${outstandingBytesMax} bytes (outstandingBytesMax)${note}; ` +
      'await some of them before making more',
    { details: { outcome: 'rejected', outstandingBytesMax } },
  );
}

export function overloaded(outstandingMax: number): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `${outstandingMax} calls are under way; await some of them before making more`,
    { details: { outcome: 'rejected', outstandingMax } },
  );
}

export function tooManyWatches(watchesMax: number): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `${watchesMax} watches are open (watchesMax); end some, or watch a prefix instead of many keys`,
    { details: { outcome: 'rejected', watchesMax } },
  );
}
