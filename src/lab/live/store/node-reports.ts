/** Chooses the node that answers a question about the store, and asks it. */
import { RaftError } from '../../../base/errors.js';
import { allSettled } from '../../../base/runtime/promises.js';
import { wallClockMs } from '../../../base/time/clock.js';
import type { Presence } from '../../../sharing/socket/presence.js';
import type { NodeStatus, ReportQuery, Reports } from '../../../status/status.js';
import { isSettledLeader, type LiveCluster } from '../live-cluster.js';

/** For what a node knows at once, and for a walk through all its keys. */
const timeoutsMs = { quick: 3_000, walk: 60_000 } as const;
/** A follower that lacks no more entries than this may answer for the leader. */
const lagMax = 64;

export class NodeReports {
  readonly #cluster: LiveCluster;
  readonly #since = wallClockMs() - 1_000 * process.uptime();

  constructor(cluster: LiveCluster) {
    this.#cluster = cluster;
  }

  /** A cluster of this process has only this one. */
  async presence(): Promise<Presence> {
    const own = { pid: process.pid, name: 'this program', since: this.#since };
    this.#checkPresent();
    return (await this.#cluster.presence?.()) ?? { hosts: [own], clients: [] };
  }

  /** Of each running node that answers. */
  async usages(): Promise<(Reports['usage'] & { readonly node: string })[]> {
    const limit = { timeoutMs: timeoutsMs.quick };
    const asked = this.#running.map(async ({ id }) => {
      return { node: id, ...(await this.#cluster.reports.report(id, ['usage', {}], limit)) };
    });
    const results = await allSettled(asked);
    return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  }

  /** The leader has seen every write that was answered. */
  ofLeader<Name extends 'keys' | 'locks'>(name: Name, query: ReportQuery): Promise<Reports[Name]> {
    const limit = { timeoutMs: timeoutsMs.walk };
    return this.#cluster.reports.report(this.#leader.id, [name, query], limit);
  }

  /** A follower does this work if one can, because no call waits for a single follower. */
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

  /** While a new leader replays its log, its state is of the past. */
  get #leader(): NodeStatus {
    const leaders = this.#running.filter(({ role }) => role === 'leader');
    const [leader] = leaders.sort((a, b) => b.currentTerm - a.currentTerm);
    if (leader === undefined) throw absent('No node leads');
    if (isSettledLeader(leader)) return leader;
    throw absent('The leader is replaying its log');
  }

  #checkPresent(): void {
    const { absence } = this.#cluster;
    if (absence !== undefined) throw absent(absence);
  }
}

function absent(why: string): RaftError {
  return new RaftError('RAFT_NODE_DOWN', `${why}.`, { details: { outcome: 'rejected' } });
}
