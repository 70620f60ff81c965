/**
 * Tracks the progress of a transaction in order to build a helpful `RAFT_TIMEOUT` error. The error
 * says how many times the callback ran, whether the callback or the commit was still pending, and
 * which key caused the most conflicts.
 */
import { RaftError } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';

export class Progress {
  runs = 0;
  isCommitting = false;
  /** The number of conflicts per key. Conflicts on a range are counted under `undefined`. */
  #conflicts: Map<string | undefined, number> | undefined;

  /**
   * Records that another writer changed this key (or a range, if `undefined`) after the transaction
   * read it.
   */
  conflicted(key: string | undefined): void {
    this.#conflicts ??= new Map();
    this.#conflicts.set(key, (this.#conflicts.get(key) ?? 0) + 1);
  }

  /**
   * Creates the timeout error, with the outcome `rejected`. The caller changes that to `unknown` if
   * a commit may have been applied.
   */
  timedOut(timeoutMs: number): RaftError {
    const { runs } = this;
    const attempts = runs === 1 ? '1 attempt' : `${runs} attempts`;
    const awaited = this.isCommitting ? 'a response to its commit' : 'its callback to finish';
    const message = `The transaction timed out after ${timeoutMs} ms (${attempts}) while waiting for ${awaited}.`;
    const [busiest] = [...(this.#conflicts ?? [])].sort(([, a], [, b]) => b - a);
    const details = { outcome: 'rejected', timeoutMs, runs } as const;
    if (busiest === undefined) return new RaftError('RAFT_TIMEOUT', message, { details });
    const [key, conflicts] = busiest;
    const changed = key === undefined ? 'a key range' : `the key ${describe(key)}`;
    const count = conflicts === 1 ? 'once' : `${conflicts} times`;
    const advice = key === undefined ? adviceOn.range : adviceOn.key;
    return new RaftError(
      'RAFT_TIMEOUT',
      `${message} It conflicted ${count} with other writes to ${changed} that it had read. ${advice}`,
      { details: { ...details, conflicts, ...(key !== undefined && { key }) } },
    );
  }
}

/**
 * The advice does not suggest a longer timeout, because plain writes never wait for a transaction.
 */
const adviceOn = {
  key:
    'To add to a number, call tx.increment() without reading the key. Otherwise, use withLock() ' +
    'in every writer of that key, or read the key before the transaction if a stale value is ' +
    'acceptable.',
  range:
    'Read a smaller range, use withLock() in every writer of that range, or read the range before ' +
    'the transaction if stale values are acceptable.',
} as const;
