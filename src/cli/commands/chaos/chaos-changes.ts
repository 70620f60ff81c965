/** The changes of members that a nemesis asks of a live cluster. */

import { isRaftError, RaftError } from '../../../base/errors.js';
import type { Cluster } from '../../../cluster/cluster.js';
import type { ChangeFault } from '../../../lab/faults/change.js';
import type { Undo } from '../../../lab/faults/nemesis.js';

export class LiveChanges {
  /** Calls that have resolved. */
  done = 0;
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** The change goes on beside other faults. They may well make it fail. */
  begin(fault: ChangeFault, ids: readonly string[]): Undo {
    const ended = new AbortController();
    const failure = this.#carryOut(fault, ids, ended.signal).then(
      () => undefined,
      (error: unknown) => ({ error }),
    );
    return async () => {
      ended.abort(new RaftError('RAFT_TIMEOUT', 'the operator has given up'));
      const { error } = (await failure) ?? {};
      if (error === undefined) return;
      if (!isRaftError(error) || error.code === 'RAFT_BROKEN_INVARIANT') throw error;
    };
  }

  async #carryOut(fault: ChangeFault, ids: readonly string[], signal: AbortSignal): Promise<void> {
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
