/** How long writes stand still when the leader dies. */

import { systemClock } from '../src/clock.js';
import type { Cluster } from '../src/cluster/cluster.js';
import type { NodeStatus } from '../src/cluster/status.js';
import { RaftError } from '../src/errors.js';
import { ms } from '../src/format/figures.js';
import { spreadOf } from '../src/format/spread.js';
import { whole } from '../src/options.js';
import type { NodeId } from '../src/raft/index.js';
import { setting } from '../src/setting.js';
import { type Benchmark, benchmark } from './harness/benchmark.js';
import { SteadyLoad } from './harness/load/steady-load.js';
import { judge } from './harness/load/verdict.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';

export const failover: Benchmark = benchmark({
  name: 'failover',
  question: 'How long do writes stand still when the leader dies?',
  method:
    'Kills the thread of the leader under a steady load, again and again. Measures the time ' +
    'until a write that was sent after the kill is acknowledged. `timeouts` is the median ' +
    'divided by the longest election timeout.',
  options: {
    nodes: settings.survivors,
    kills: setting('how often the leader is killed', whole({ min: 1, max: 1_000, default: 20 })),
    rate: { ...settings.rate, default: 5_000 },
    ...settings.durability,
  },
  examples: { '3 nodes': '', '5 nodes': '--nodes 5', '3 nodes on disk': '--data-dir' },
  tiny: '--kills 1',
  run: async ({ nodes: size, kills, rate, ...data }, context) => {
    using subject = new Subject(data, context);
    await using cluster = await subject.open({ size });
    const { disk, signal } = subject;
    using load = new SteadyLoad({ store: cluster, rate, keys: steadyKeys, signal });
    await load.nextAcknowledged();
    const resumedAfterMs: number[] = [];
    for (let kill = 0; kill < kills; kill += 1) {
      context.tell(kill / kills, `kill ${kill + 1}`);
      resumedAfterMs.push((await endLeader(cluster, load, { signal })).resumedAfterMs);
      // The next kill meets a whole cluster: it is the loss of one node that is measured.
      await cluster.waitForApplied(cluster.status().nodes[0]?.commitIndex ?? 0, { signal });
    }
    const { ledger, errors } = await load.end();
    const spread = spreadOf(resumedAfterMs);
    const { maxMs: electionTimeoutMs } = cluster.options.electionTimeout;
    return {
      resumedAfterMs,
      spread,
      electionTimeoutMs,
      electionTimeouts: spread.median / electionTimeoutMs,
      verified: await judge(cluster, [ledger], signal),
      elections: (await cluster.metrics()).elections,
      ...{ disk, errors },
    };
  },
  columns: [
    { head: 'kills', of: ({ spread }) => spread.count },
    { head: 'writes again after', show: ms, hasRange: true, of: ({ spread }) => spread.median },
    { head: 'target', of: () => '15 ms' },
    { head: 'timeouts', digits: 2, of: ({ electionTimeouts }) => electionTimeouts },
    { head: 'p99', show: ms, of: ({ spread }) => spread.p99 },
    { head: 'max', show: ms, of: ({ spread }) => spread.max },
    { head: 'elections', of: ({ elections }) => elections },
  ],
});

/** So many that a write which a fault could lose is not overwritten before long. */
export const steadyKeys = 100_000;

/** The end of one leader. Times are in ms since its thread was told to end. */
export interface EndedLeader {
  readonly successor: { readonly nodeId: NodeId; readonly term: number; readonly afterMs: number };
  /** A write that was sent after the leader's thread had ended was acknowledged. */
  readonly resumedAfterMs: number;
}

export interface EndLeaderOptions {
  readonly signal: AbortSignal;
  readonly onDown?: (nodeId: NodeId) => void;
  /** The thread of the old leader runs again. */
  readonly onRestarted?: (nodeId: NodeId, afterMs: number) => void;
}

/** Ends the thread of the leader and waits until the cluster is whole and serves again. */
export async function endLeader(
  cluster: Cluster,
  load: SteadyLoad,
  { signal, onDown, onRestarted }: EndLeaderOptions,
): Promise<EndedLeader> {
  const { nodeId, term: afterTerm } = await leaderOf(cluster, signal);
  const isThisNode = (event: { readonly nodeId: NodeId }): boolean => event.nodeId === nodeId;
  const beganMs = systemClock.nowMs();
  const sinceMs = (): number => systemClock.nowMs() - beganMs;
  const down = cluster.once('node-down', { signal, when: isThisNode });
  const [resumedAtMs, successor] = await Promise.all([
    down.then(() => {
      onDown?.(nodeId);
      return load.nextAcknowledged();
    }),
    cluster.waitForLeader({ signal, afterTerm }).then((leaderId) => ({
      nodeId: leaderId,
      term: statusOf(cluster, leaderId).currentTerm,
      afterMs: sinceMs(),
    })),
    cluster.once('node-started', { signal, when: isThisNode }).then(() => {
      onRestarted?.(nodeId, sinceMs());
    }),
    cluster.crash([nodeId]),
  ]);
  return { successor, resumedAfterMs: resumedAtMs - beganMs };
}

/** The leader with the term that it leads; whoever leads after it does so in a later one. */
export async function leaderOf(
  cluster: Cluster,
  signal: AbortSignal,
): Promise<{ readonly nodeId: NodeId; readonly term: number }> {
  for (;;) {
    await cluster.waitForLeader({ signal });
    // One look gives both: in the next one it may follow already, in the term of its successor.
    const { leaderId, nodes } = cluster.status();
    const leader = nodes.find(({ id }) => id === leaderId);
    if (leader !== undefined) return { nodeId: leader.id, term: leader.currentTerm };
  }
}

/** What a node says. Its term may be older than that of the cluster: somebody else may campaign. */
export function statusOf(cluster: Cluster, id: NodeId): NodeStatus {
  const status = cluster.status().nodes.find((node) => node.id === id);
  if (status !== undefined) return status;
  throw new RaftError('RAFT_UNKNOWN_NODE', `${id} is no node of this cluster`);
}
