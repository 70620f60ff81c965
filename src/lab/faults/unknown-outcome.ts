/**
 * A call whose outcome is unknown, and what `settle()` says about it.
 *
 * Its operation stays open in the history until then. It ends as `ok` with its revision, or as
 * `fail`. So the check judges the claim of `settle()` as it judges any answer.
 */
import { isRaftError, type RaftError, type Settled } from '../../base/errors.js';
import type { Answer, Request } from './request.js';

/** After these, another try cannot find out more. */
const finalCodes: ReadonlySet<string> = new Set(['RAFT_SESSION_EXPIRED', 'RAFT_STOPPED']);

export class UnknownOutcome {
  /** How the operation ends if nobody finds out more. */
  readonly unsettled: Answer;
  /** Why the last try has found nothing out. */
  problem: RaftError | undefined;
  readonly #request: Request;
  readonly #error: RaftError;
  readonly #results: Answer['results'];

  /** `results`: what the last run of a transaction has read. */
  constructor(request: Request, error: RaftError, unsettled: Answer, results: Answer['results']) {
    this.#request = request;
    this.#error = error;
    this.unsettled = unsettled;
    this.#results = results;
  }

  /**
   * Asks once. Resolves to the end of the operation, or to `undefined` if a later try may find out.
   * Rejects only with what is no error of the store.
   */
  async settle(): Promise<Answer | undefined> {
    try {
      return this.#answerOf(await this.#error.settle());
    } catch (error) {
      if (!isRaftError(error)) throw error;
      this.problem = error;
      return finalCodes.has(error.code) ? this.unsettled : undefined;
    }
  }

  #answerOf({ done, revision }: Settled): Answer {
    const { op } = this.#request;
    // The client goes on until the lease has ended, whatever became of this attempt.
    if (op === 'revoke' || op === 'unlock') {
      return done ? { type: 'ok', isSettled: true } : this.unsettled;
    }
    if (!done) return { type: 'fail', error: this.#error.code, isSettled: true };
    // A caller relies on a lock that is settled as done. Its token is the revision of its key.
    if (op === 'lock') return { type: 'ok', value: revision ?? 0, isSettled: true };
    return {
      type: 'ok',
      ...(revision !== undefined && { revision }),
      ...(this.#results && { results: this.#results }),
      isSettled: true,
    };
  }
}
