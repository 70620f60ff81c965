/**
 * Tracks the progress of a transaction in order to build a helpful `RAFT_TIMEOUT` error. The error
 * says how many times the callback ran, whether the callback or the commit was still pending, and
 * which key caused the most conflicts.
 */
import { RaftError } from '../base/errors.js';
import { describe } from '../base/options/options.js';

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
    const times = runs === 1 ? 'once' : `${runs} times`;
    const what = this.isCommitting ? 'its commit has no answer' : 'its code has not ended';
    const message = `no end within ${timeoutMs} ms; the transaction ran ${times}`;
    const [busiest] = [...(this.#conflicts ?? [])].sort(([, a], [, b]) => b - a);
    const details = { outcome: 'rejected', timeoutMs, runs } as const;
    if (busiest === undefined) {
      return new RaftError('RAFT_TIMEOUT', `${message}, and ${what}`, { details });
    }
    const [key, conflicts] = busiest;
    const why = `${key === undefined ? 'a range' : `the key ${describe(key)}`} after it had read it`;
    const count = conflicts === 1 ? 'once' : `${conflicts} times`;
    const advice = key === undefined ? adviceOn.range : adviceOn.key;
    return new RaftError(
      'RAFT_TIMEOUT',
      `${message}: others changed ${why} (${count}), and now ${what}. ${advice}`,
      { details: { ...details, conflicts, ...(key !== undefined && { key }) } },
    );
  }
}

/**
 * The advice does not suggest a longer timeout, because plain writes never wait for a transaction.
 */
const adviceOn = {
  key:
    'To add to a number, call tx.increment and do not read the key. Otherwise let every writer ' +
    'of that key use withLock, or read it before the transaction if an older value will do',
  range:
    'Read a smaller range, let every writer of that range use withLock, or read it before the ' +
    'transaction if older values will do',
} as const;
