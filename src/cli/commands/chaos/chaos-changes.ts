/**
 * Performs the membership changes of `balsa chaos` on a live cluster.
 *
 * The nemesis (the fault injector) treats a membership change as a fault with a start and an end.
 * It models an operator who adds, promotes, removes or replaces nodes while other faults occur, and
 * who gives up when the fault's time is over.
 */

import { isRaftError, RaftError } from '../../../base/errors.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { ChangeFault } from '../../../lab/faults/change.ts';
import type { Undo } from '../../../lab/faults/nemesis.ts';

export class MembershipChanges {
  /** The number of membership calls that have succeeded. */
  done = 0;
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /**
   * Starts a change in the background. It runs concurrently with other faults, which may well make
   * it fail. The returned function aborts the change and waits for it to settle. That function
   * ignores expected failures, and rethrows only broken invariants and errors that are not a
   * `RaftError`.
   */
  begin(fault: ChangeFault, ids: readonly string[]): Undo {
    const ended = new AbortController();
    const failure = this.#perform(fault, ids, ended.signal).then(
      () => undefined,
      (error: unknown) => ({ error }),
    );
    return async () => {
      const message = 'The membership change did not finish in the time that the test allowed.';
      ended.abort(new RaftError('RAFT_TIMEOUT', message));
      const { error } = (await failure) ?? {};
      if (error === undefined) return;
      if (!isRaftError(error) || error.code === 'RAFT_BROKEN_INVARIANT') throw error;
    };
  }

  /**
   * Performs the steps of a change in order. `ids` are the nodes to remove. As many of them as
   * possible are paired with a new voter and replaced.
   */
  async #perform(fault: ChangeFault, ids: readonly string[], signal: AbortSignal): Promise<void> {
    const cluster = this.#cluster;
    const { add = 0, addLearners = 0, promotes, size } = fault;
    const call = async (change: Promise<unknown>): Promise<void> => {
      await change;
      this.done += 1;
    };
    if (size !== undefined) return call(cluster.resize(size, { signal }));
    const replaced = ids.slice(0, add);
    for (const id of replaced) await call(cluster.replaceNode(id, { signal }));
    for (let count = replaced.length; count < add + addLearners; count += 1) {
      await call(cluster.addNode(undefined, { learner: count >= add, signal }));
    }
    for (const id of promotes ? cluster.status().configuration.learners : []) {
      await call(cluster.promoteNode(id, { signal }));
    }
    if (ids.length > add) await call(cluster.removeNode(ids.slice(add), { signal }));
  }
}
