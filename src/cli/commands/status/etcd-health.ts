/**
 * The health check of `balsa status --store etcd://…`. It queries each etcd member and converts the
 * results to the `Health` report that is also used for an embedded cluster, with one row per
 * member.
 */
import type { MemberCall } from '../../../etcd/connection/member.ts';
import { healthOfEtcd, type MemberHealth } from '../../../etcd/health.ts';
import { type Health, healthOf, type NodeHealth, nodeHealth, problemOf } from './health.ts';

export async function etcdHealth(url: string, options: object, call: MemberCall): Promise<Health> {
  const members = await healthOfEtcd(url, options, call);
  const state = members.some(({ hasResponded }) => hasResponded) ? 'running' : 'unreachable';
  return healthOf(state, members.map(rowOf));
}

function rowOf({ address, status, hasResponded, problem }: MemberHealth): NodeHealth {
  const leads = status?.leader === status?.header?.memberId;
  const figures = status && {
    role: status.isLearner ? 'learner' : leads ? 'leader' : 'follower',
    term: status.raftTerm,
    commitIndex: status.raftIndex,
    lastApplied: status.raftAppliedIndex,
    storeBytes: status.dbSize,
  };
  const node = { id: address, state: hasResponded ? 'running' : 'down' } as const;
  return nodeHealth(node, { ...figures, problem: problem ? problemOf(problem) : null });
}
