/** What has happened to one request so far, and the error that tells it. */
import type { CheckedCall } from '../client/verb-options.js';
import { type ErrorCode, isRaftError, RaftError, type Settled } from '../errors.js';

/** What happens if etcd gets a request twice. */
export type Repeats =
  /** It reads, or its second effect does not matter. */
  | 'harmless'
  /** It may be done twice. So it is repeated only if it was surely not done. */
  | 'harmful'
  /** etcd does it once. */
  | MarkedRequest;

export interface MarkedRequest {
  /** Finds out whether etcd has done it, and makes sure that it never will if not. */
  readonly settle: () => Promise<Settled>;
  /** An attempt was lost: etcd may have done it, or may still do it. */
  isInDoubt: boolean;
}

export class RequestFate {
  readonly #call: CheckedCall;
  readonly #repeats: Repeats;
  #attempts = 0;
  #last: RaftError | undefined;
  /** Whether the request may have been done, or may still be. */
  isInDoubt = false;

  constructor(call: CheckedCall, repeats: Repeats) {
    this.#call = call;
    this.#repeats = repeats;
  }

  get attempts(): number {
    return this.#attempts;
  }

  /** Whether it must not be sent again. */
  get isFinal(): boolean {
    return this.isInDoubt && this.#repeats === 'harmful';
  }

  /** An attempt has failed. `isLost`: nobody knows whether it has been done. */
  failed(error: RaftError, isLost: boolean): void {
    this.#attempts += 1;
    this.#last = error;
    if (!isLost || this.#repeats === 'harmless') return;
    this.isInDoubt = true;
    if (this.#repeats !== 'harmful') this.#repeats.isInDoubt = true;
  }

  /** The time is over. `problem`: what the members said when somebody was to be chosen. */
  timedOut(problem: RaftError | undefined): RaftError {
    const known = [this.#last, problem].flatMap((error) => error?.message ?? []);
    const why = [...new Set(known)].join('; ') || 'no member has answered';
    const message = `no answer within ${this.#call.timeoutMs} ms; ${why}`;
    return this.#error('RAFT_TIMEOUT', message, this.#last ?? problem);
  }

  /** It is over before its time. */
  ended(error: RaftError): RaftError {
    if (!this.isInDoubt) return error;
    const message = `${error.message}; the request was sent and may have been done`;
    return this.#error(error.code, message, error);
  }

  #error(code: ErrorCode, message: string, cause: RaftError | undefined): RaftError {
    const { timeoutMs } = this.#call;
    const outcome = this.isInDoubt ? 'unknown' : 'rejected';
    return new RaftError(code, message, {
      ...(cause ? { cause } : {}),
      details: { outcome, timeoutMs, attempts: this.#attempts },
      settle: typeof this.#repeats === 'object' ? this.#repeats.settle : nobodyKnows(code),
    });
  }
}

/** etcd does not remember who wrote what. */
function nobodyKnows(code: ErrorCode): () => Promise<Settled> {
  return async () => {
    const message =
      'the outcome stays unknown; a store that is opened with exactlyOnce: true can find out';
    throw new RaftError(code, message, { details: { outcome: 'unknown' } });
  };
}

/** A follow-up request has failed. The write may still be done, so its outcome is unknown. */
export function inDoubt(cause: unknown, settle: () => Promise<Settled>): unknown {
  if (!isRaftError(cause)) return cause;
  const details = { ...cause.details, outcome: 'unknown' } as const;
  const message = `${cause.message}; the write was sent and may have been done`;
  return new RaftError(cause.code, message, { cause, details, settle });
}
