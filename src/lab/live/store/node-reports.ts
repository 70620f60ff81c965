/**
 * Fetches diagnostic reports about the store's data (space usage, key listings, locks) for the
 * dashboard. `NodeReports` chooses which node to query for each kind of report. It fails with
 * `RAFT_NODE_DOWN` if the cluster is unreachable, or if a report needs a leader and none is ready.
 */
import { RaftError } from '../../../base/errors.ts';
import { allSettled } from '../../../base/runtime/promises.ts';
import { wallClockMs } from '../../../base/time/clock.ts';
import type { Presence } from '../../../sharing/socket/presence.ts';
import type { NodeStatus, ReportQuery, Reports } from '../../../status/status.ts';
import { isSettledLeader, type LiveCluster } from '../live-cluster.ts';

/** Timeouts for a report that a node can give immediately, and for one that scans its keys. */
const timeoutsMs = { quick: 3_000, walk: 60_000 } as const;
/** A follower may respond in place of the leader if it lags by at most this many entries. */
const lagMax = 64;

export class NodeReports {
  readonly #cluster: LiveCluster;
  readonly #since = wallClockMs() - 1_000 * process.uptime();

  constructor(cluster: LiveCluster) {
    this.#cluster = cluster;
  }

  /** Lists the processes that use the store. For an in-process cluster, that is only this one. */
  async presence(): Promise<Presence> {
    const own = { pid: process.pid, name: 'this application', since: this.#since };
    this.#checkPresent();
    return (await this.#cluster.presence?.()) ?? { hosts: [own], clients: [] };
  }

  /** Returns the space usage of each running node that responds. */
  async usages(): Promise<(Reports['usage'] & { readonly node: string })[]> {
    const limit = { timeoutMs: timeoutsMs.quick };
    const requests = this.#running.map(async ({ id }) => {
      return { node: id, ...(await this.#cluster.reports.report(id, ['usage', {}], limit)) };
    });
    const results = await allSettled(requests);
    return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  }

  /** Requests a report from the leader, whose state includes every acknowledged write. */
  fromLeader<Name extends 'keys' | 'locks'>(
    name: Name,
    query: ReportQuery,
  ): Promise<Reports[Name]> {
    const limit = { timeoutMs: timeoutsMs.walk };
    return this.#cluster.reports.report(this.#leader.id, [name, query], limit);
  }

  /**
   * Requests the space used per key prefix. This scan runs on an up-to-date follower if possible,
   * because client calls never wait for one particular follower.
   */
  prefixes(query: ReportQuery): Promise<Reports['prefixes']> {
    const leader = this.#leader;
    const follower = this.#running.findLast(({ id, leaderId, lastApplied }) => {
      return (
        id !== leader.id && leaderId === leader.id && lastApplied + lagMax >= leader.lastApplied
      );
    });
    const limit = { timeoutMs: timeoutsMs.walk };
    return this.#cluster.reports.report((follower ?? leader).id, ['prefixes', query], limit);
  }

  get #running(): NodeStatus[] {
    this.#checkPresent();
    return this.#cluster.status().nodes.filter(({ state }) => state === 'running');
  }

  /**
   * The current leader. Throws if there is none, or if it is still replaying its log, because its
   * state is stale until then.
   */
  get #leader(): NodeStatus {
    const leaders = this.#running.filter(({ role }) => role === 'leader');
    const [leader] = leaders.sort((a, b) => b.currentTerm - a.currentTerm);
    if (leader === undefined) throw unavailable('The cluster has no leader');
    if (isSettledLeader(leader)) return leader;
    throw unavailable('The leader is still replaying its log');
  }

  #checkPresent(): void {
    const { absence } = this.#cluster;
    if (absence !== undefined) throw unavailable(absence);
  }
}

function unavailable(why: string): RaftError {
  return new RaftError('RAFT_NODE_DOWN', `${why}.`, { details: { outcome: 'rejected' } });
}
