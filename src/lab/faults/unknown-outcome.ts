/**
 * Resolves a test workload's write that failed with an unknown outcome, for example after a
 * timeout. The store's error has a `settle()` method that tries to find out whether the write took
 * effect.
 *
 * The operation stays open in the recorded history until `settle()` responds, and then completes as
 * `ok` with its revision or as `fail`. The linearizability checker therefore verifies the result of
 * `settle()` like any other response.
 */
import { isRaftError, type RaftError, type Settled } from '../../base/errors.ts';
import type { OperationResponse, Request } from './request.ts';

/** The errors of `settle()` after which another attempt cannot learn anything more. */
const finalCodes: ReadonlySet<string> = new Set(['RAFT_SESSION_EXPIRED', 'RAFT_STOPPED']);

export class UnknownOutcome {
  /** The completion to record if the outcome is never determined. */
  readonly unsettled: OperationResponse;
  /** The error of the latest failed `settle()` attempt. */
  lastError: RaftError | undefined;
  readonly #request: Request;
  readonly #error: RaftError;
  readonly #results: OperationResponse['results'];

  /** For a transaction, `results` holds what the latest run of its callback read. */
  constructor(
    request: Request,
    error: RaftError,
    unsettled: OperationResponse,
    results: OperationResponse['results'],
  ) {
    this.#request = request;
    this.#error = error;
    this.unsettled = unsettled;
    this.#results = results;
  }

  /**
   * Calls the error's `settle()` once. Resolves to the operation's completion, or to `undefined` if
   * a later attempt may still succeed. Rejects only with errors that do not come from the store.
   */
  async settle(): Promise<OperationResponse | undefined> {
    try {
      return this.#responseOf(await this.#error.settle());
    } catch (error) {
      if (!isRaftError(error)) throw error;
      this.lastError = error;
      return finalCodes.has(error.code) ? this.unsettled : undefined;
    }
  }

  #responseOf({ done, revision }: Settled): OperationResponse {
    const { op } = this.#request;
    // The client keeps trying until the lease is gone, so a failed attempt does not mean `fail`.
    if (op === 'revoke' || op === 'unlock') {
      return done ? { type: 'ok', isSettled: true } : this.unsettled;
    }
    if (!done) return { type: 'fail', error: this.#error.code, isSettled: true };
    // A caller may rely on a lock whose acquisition is settled as done. The fencing token is the
    // revision of the lock's key.
    if (op === 'lock') return { type: 'ok', value: revision ?? 0, isSettled: true };
    return {
      type: 'ok',
      ...(revision !== undefined && { revision }),
      ...(this.#results && { results: this.#results }),
      isSettled: true,
    };
  }
}
