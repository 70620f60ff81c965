/** What a cluster in this process can do, and an etcd in other processes cannot. */
import { RaftError } from '../base/errors.js';

/** The methods that `Cluster` has beside those of `Store`. */
export const clusterMethods: readonly string[] = [
  ...['port', 'exportSnapshot', 'transferLeadership', 'crash', 'restart', 'pause', 'resume'],
  ...['partition', 'isolate', 'link', 'rule', 'held', 'inject', 'heal', 'disk', 'slowMotion'],
  ...['endLeases', 'addNode', 'promoteNode', 'removeNode', 'replaceNode', 'resize'],
  ...['on', 'onAny', 'onMessage', 'once', 'status', 'metrics', 'prometheus', 'inspect', 'log'],
  ...['traffic', 'leases', 'turns', 'importSnapshot'],
  ...['waitForLeader', 'waitForApplied', 'waitForConverged', 'waitUntil'],
];

/** Gives a store methods that only say why it has none. */
export function refuseClusterMethods(store: object): void {
  for (const method of clusterMethods) {
    const value = (): never => {
      throw new RaftError(
        'RAFT_WRONG_SERVER',
        `${method}() needs a cluster in this process; this store is an etcd in other processes, ` +
          'which has tools of its own: etcdctl, and those of its machines',
        { details: { outcome: 'rejected' } },
      );
    };
    Object.defineProperty(store, method, { value });
  }
}
