/**
 * Adds stubs for the embedded cluster's methods to the etcd-backed store.
 *
 * `openStore` returns either a `Cluster`, whose nodes run in this process, or a store that connects
 * to an external etcd. Only the former supports fault injection, membership changes, metrics and
 * the like. If an application calls such a method on etcd, the stub throws an error that explains
 * why it is unavailable.
 */
import { RaftError } from '../base/errors.ts';

/** The methods that `Cluster` has in addition to those of `Store`. */
export const clusterMethods: readonly string[] = [
  ...['port', 'exportSnapshot', 'transferLeadership', 'crash', 'restart', 'pause', 'resume'],
  ...['partition', 'isolate', 'link', 'rule', 'held', 'inject', 'heal', 'disk', 'slowMotion'],
  ...['endLeases', 'addNode', 'promoteNode', 'removeNode', 'replaceNode', 'resize'],
  ...['on', 'onAny', 'onMessage', 'once', 'status', 'metrics', 'prometheus', 'inspect', 'log'],
  ...['traffic', 'leases', 'turns'],
  ...['waitForLeader', 'waitForApplied', 'waitForConverged'],
];

/** Defines each of `clusterMethods` on `store` as a stub that throws `RAFT_WRONG_SERVER`. */
export function stubClusterMethods(store: object): void {
  for (const method of clusterMethods) {
    const value = (): never => {
      throw new RaftError(
        'RAFT_WRONG_SERVER',
        `${method}() is available only on an embedded cluster, but this store is connected to ` +
          'etcd. Manage etcd with etcdctl, or with the tools of the machines that it runs on.',
        { details: { outcome: 'rejected' } },
      );
    };
    Object.defineProperty(store, method, { value });
  }
}
