/** The limits that protect the memory of one client, on every engine. */
import { RaftError } from '../errors.js';
import { flag, type OptionTable, whole } from '../options/options.js';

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
  #bytes = 0;
  /** The refused calls of a burst share it, because an error takes longer to make than a write. */
  #refusal: RaftError | undefined;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Throws `RAFT_OVERLOADED` if the limit is reached. So a call that is alone always passes. */
  admit(ownBytes = 0): void {
    const outstandingBytesMax = this.#bytesMax;
    if (this.#bytes - ownBytes < outstandingBytesMax) return;
    this.#refusal ??= new RaftError(
      'RAFT_OVERLOADED',
      `the calls in flight have reached ${outstandingBytesMax} bytes (outstandingBytesMax); ` +
        'await some of them before making more',
      { details: { outcome: 'rejected', outstandingBytesMax } },
    );
    throw this.#refusal;
  }

  /** Bytes have come or, if `change` is negative, gone. */
  count(change: number): void {
    this.#bytes += change;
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
