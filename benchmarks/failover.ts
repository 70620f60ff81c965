/**
 * `balsa bench failover` measures how long writes stall when the leader crashes.
 *
 * The leader's thread is killed repeatedly under a fixed-rate write load. Each sample is the time
 * from the kill until a write sent after it is acknowledged.
 *
 * By default the crash is announced: the cluster's supervisor immediately notifies the other nodes,
 * so they don't wait for an election timeout. `--no-announce` disables this optimization, which is
 * only possible within one process, to match the behaviour on a real network.
 */

import { ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { flag, integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { SteadyLoad, steadyKeys } from '../src/lab/load/steady-load.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import { Network, networkSettings } from './harness/network.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { timeFailovers } from './jobs/failovers.ts';

export const failover: Benchmark = benchmark({
  name: 'failover',
  summary: 'measure failover time after a leader crash',
  question: 'How long are writes unavailable when the leader crashes?',
  method:
    "This benchmark repeatedly kills the leader's thread under a steady write load. `failover " +
    'time` is the median time from the kill until a write sent after it is acknowledged. `× ' +
    'election timeout` is that time divided by the maximum election timeout. By default, the ' +
    'crash is announced: the cluster notifies the other nodes immediately. With ' +
    '`--no-announce`, they wait for their election timeout, as they would on a real network.',
  options: {
    nodes: settings.faultTolerantNodes,
    kills: setting(
      'number of times to kill the leader',
      integer({ min: 1, max: 1_000, default: 20 }),
    ),
    rate: { ...settings.rate, default: 5_000 },
    announce: setting('do not notify the other nodes of the crash', flag(true)),
    ...networkSettings,
    ...settings.durability,
  },
  examples: {
    '3 nodes': '',
    '3 nodes, as on a network': '--no-announce',
    '5 nodes': '--nodes 5',
    '3 nodes on disk': '--data-dir',
  },
  tiny: '--kills 1',
  readsBack: true,
  run: async ({ kills, announce, ...data }, context) => {
    const { rate } = data;
    const network = new Network(data);
    using subject = new Subject(data, context);
    await using cluster = await subject.open(network.clusterOptions);
    network.emulateOn(cluster);
    const { disk, signal } = subject;
    using load = new SteadyLoad({ store: cluster, rate, keys: steadyKeys, signal });
    const resumedAfterMs = await timeFailovers(
      { cluster, load, signal },
      { kills, announce },
      (done) => {
        context.reportProgress(done / kills, `kill ${done + 1}`);
      },
    );
    const { writeRecord, errors } = await load.end();
    const spread = spreadOf(resumedAfterMs);
    const { maxMs: electionTimeoutMs } = cluster.options.electionTimeout;
    return {
      isAnnounced: announce,
      resumedAfterMs,
      spread,
      electionTimeoutMs,
      electionTimeouts: spread.median / electionTimeoutMs,
      verified: await verifyRun(cluster, [writeRecord], signal),
      elections: (await cluster.metrics()).elections,
      ...{ disk, errors },
    };
  },
  columns: [
    { head: 'kills', of: ({ spread }) => spread.count },
    { head: 'failover time', show: ms, hasRange: true, of: ({ spread }) => spread.median },
    { head: '× election timeout', digits: 2, of: ({ electionTimeouts }) => electionTimeouts },
    { head: 'p99', show: ms, of: ({ spread }) => spread.p99 },
    { head: 'max', show: ms, of: ({ spread }) => spread.max },
    { head: 'elections', of: ({ elections }) => elections },
    { head: 'crash', of: ({ isAnnounced }) => (isAnnounced ? 'announced' : 'unannounced') },
  ],
});
