/**
 * `balsa bench catch-up` measures how long a follower takes to catch up after missing many writes,
 * and how that affects the write latency of clients.
 *
 * The follower is stopped while the keys are written, and then restarted under a fixed-rate write
 * load. Latencies are recorded separately for three stages:
 *
 *     writes without the follower │ steady load: before │ during │ after
 *                                                    restart  caught up
 */

import { micros, ms } from '../src/base/format/figures.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import type { Cluster } from '../src/cluster/cluster.ts';
import { statusOf } from '../src/lab/load/kill-leader.ts';
import { writeKeys } from '../src/lab/load/load.ts';
import { SteadyLoad } from '../src/lab/load/steady-load.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import { pause, stopwatch } from '../src/lab/measure/stopwatch.ts';
import type { NodeId } from '../src/raft/index.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import { Network, networkSettings } from './harness/network.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

export const catchUp: Benchmark = benchmark({
  name: 'catch-up',
  summary: 'measure how fast a lagging follower catches up',
  question: 'How long does a follower take to catch up after an outage?',
  method:
    'This benchmark crashes a follower, makes many writes while it is down, and restarts it ' +
    'under a steady write load. `caught up after` is the time until the follower has applied ' +
    'all entries that were committed a round trip earlier. `via` shows whether it received ' +
    'log entries or a snapshot. The latency columns describe the writes before, during and ' +
    'after the catch-up.',
  options: {
    nodes: settings.faultTolerantNodes,
    writes: setting(
      'number of writes while the follower is down',
      integer({ min: 1, max: 1_000_000_000, default: 1_000_000 }),
    ),
    keys: { ...settings.keys, default: 100_000 },
    valueBytes: settings.valueBytes,
    rate: settings.rate,
    seconds: {
      ...settings.seconds,
      help: 'seconds to measure before and after the catch-up',
      default: 3,
    },
    ...networkSettings,
    ...settings.durability,
  },
  examples: { 'in memory': '', 'on disk': '--data-dir' },
  tiny: '--writes 1000 --keys 100 --rate 1000 --seconds 0.1',
  readsBack: true,
  run: async ({ writes, seconds, ...data }, context) => {
    const { keys, valueBytes, rate } = data;
    const network = new Network(data);
    using subject = new Subject(data, context);
    await using cluster = await subject.open(network.clusterOptions);
    const { signal } = subject;
    const leader = await cluster.waitForLeader({ signal });
    const away = cluster.nodes.find((id) => id !== leader) ?? leader;
    await cluster.crash(away, { restart: false });
    const target = { store: cluster, keys, valueBytes, signal };
    const written = await writeKeys({
      ...target,
      calls: writes,
      onProgress: (done) =>
        context.reportProgress((0.6 * done) / writes, `writing while ${away} is down`),
    });
    network.emulateOn(cluster);
    using load = new SteadyLoad({ ...target, rate, outstanding: 16_384, loadId: 2 });
    const pass = (): Promise<void> => pause(1_000 * seconds, signal);
    await load.nextAcknowledged();
    context.reportProgress(0.6, `measuring while ${away} is down`);
    load.begin('before');
    await pass();
    const { elections: electionsBefore } = await cluster.metrics();
    const followerStatus = statusOf(cluster, away);
    const leaderStatus = statusOf(cluster, await cluster.waitForLeader({ signal }));
    context.reportProgress(0.8, `waiting for ${away} to catch up`);
    load.begin('during');
    const elapsed = stopwatch();
    await cluster.restart(away);
    const startedMs = elapsed().ms;
    await waitUntilCaughtUp(cluster, away, network.roundTripMs(leaderStatus.id, away), signal);
    const caughtUpMs = elapsed().ms;
    load.begin('after');
    await pass();
    const { writeRecord, errors } = await load.end();
    const { elections } = await cluster.metrics();
    return {
      away,
      /** The number of committed entries that the follower was missing when it restarted. */
      entries: leaderStatus.commitIndex - followerStatus.lastLogIndex,
      /** `log` if the leader still had all those entries. Otherwise it had to send a snapshot. */
      by: leaderStatus.firstLogIndex > followerStatus.lastLogIndex + 1 ? 'snapshot' : 'log',
      ...{ startedMs, caughtUpMs },
      stages: {
        before: load.figures('before'),
        during: load.figures('during'),
        after: load.figures('after'),
      },
      elections: elections - electionsBefore,
      verified: await verifyRun(cluster, [written.writeRecord, writeRecord], signal),
      ...{ errors, disk: subject.disk },
    };
  },
  columns: [
    { head: 'missed entries', of: ({ entries }) => entries },
    { head: 'via', of: ({ by }) => by },
    { head: 'caught up after', show: ms, hasRange: true, of: ({ caughtUpMs }) => caughtUpMs },
    { head: 'p99 before', show: micros, of: ({ stages }) => stages.before.latencyMicros.p99 },
    { head: 'p99 during', show: micros, of: ({ stages }) => stages.during.latencyMicros.p99 },
    { head: 'p99 after', show: micros, of: ({ stages }) => stages.after.latencyMicros.p99 },
    { head: 'max during', show: micros, of: ({ stages }) => stages.during.latencyMicros.max },
    { head: 'writes during', of: ({ stages }) => stages.during.writes },
    { head: 'elections', of: ({ elections }) => elections },
  ],
});

const pollIntervalMs = 5;

/**
 * Resolves once `node` has caught up, which means that it has applied the highest commit index that
 * any node had more than `lagMs` ago. Under load, a follower is always behind by the network's delay.
 */
async function waitUntilCaughtUp(
  cluster: Cluster,
  node: NodeId,
  lagMs: number,
  signal: AbortSignal,
): Promise<void> {
  const elapsed = stopwatch();
  const polls: { readonly atMs: number; readonly committed: number }[] = [];
  for (;;) {
    const atMs = elapsed().ms;
    const earlier = polls.findLast((poll) => poll.atMs < atMs - lagMs);
    if (earlier && statusOf(cluster, node).lastApplied >= earlier.committed) return;
    const committed = Math.max(...cluster.status().nodes.map(({ commitIndex }) => commitIndex));
    polls.push({ atMs, committed });
    await pause(pollIntervalMs, signal);
  }
}
