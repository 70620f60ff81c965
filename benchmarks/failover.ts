/** How long writes stand still when the leader dies. */

import { ms } from '../src/format/figures.js';
import { spreadOf } from '../src/format/spread.js';
import { endLeader } from '../src/lab/load/end-leader.js';
import { SteadyLoad, steadyKeys } from '../src/lab/load/steady-load.js';
import { judge } from '../src/lab/load/verdict.js';
import { whole } from '../src/options/options.js';
import { setting } from '../src/options/setting.js';
import { type Benchmark, benchmark } from './harness/benchmark.js';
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
  readsBack: true,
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
    { head: 'timeouts', digits: 2, of: ({ electionTimeouts }) => electionTimeouts },
    { head: 'p99', show: ms, of: ({ spread }) => spread.p99 },
    { head: 'max', show: ms, of: ({ spread }) => spread.max },
    { head: 'elections', of: ({ elections }) => elections },
  ],
});
