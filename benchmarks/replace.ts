/**
 * `balsa bench replace` measures how long it takes to replace a follower of a large store with a
 * new node, and how that affects the write latency of clients.
 *
 * A fixed-rate write load runs throughout, and latencies are recorded separately for three stages:
 *
 *     keys are written │ steady load: before │ during │ after
 *                               replaceNode called   resolved
 */
import { micros, ms, ratioText } from '../src/base/format/figures.ts';
import { writeKeys } from '../src/lab/load/load.ts';
import { SteadyLoad } from '../src/lab/load/steady-load.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import { pause, stopwatch } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import { Network, networkSettings } from './harness/network.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

/** The length of the JIT warm-up, as a fraction of `--seconds`. */
const warmUpShare = 0.5;
/**
 * How long the load continues after the replacement, as a fraction of `--seconds`. The process
 * frees the old node's memory during this time.
 */
const afterShare = 0.2;

// `--pair-delay-ms` cannot name the node that joins.
const { pairDelayMs: _, ...uniformNetwork } = networkSettings;

export const replace: Benchmark = benchmark({
  name: 'replace',
  summary: 'measure write latency while a node is replaced',
  question: 'How does replacing a node affect clients?',
  method:
    'This benchmark fills a store, runs a steady write load, and calls `replaceNode` for a ' +
    'follower. The latency columns describe the writes before and during that call, each ' +
    'timed from its scheduled start. `ratio` is `p99 during` divided by `p99 before`. `max ' +
    "after` is the slowest write just after the call, while the old node's memory is freed. " +
    '`failed` counts failed writes, and `elections` counts the elections since the call.',
  options: {
    nodes: settings.faultTolerantNodes,
    keys: { ...settings.keys, default: 1_000_000 },
    valueBytes: settings.valueBytes,
    rate: { ...settings.rate, default: 5_000 },
    seconds: { ...settings.seconds, help: 'seconds to measure before the replacement', default: 5 },
    ...uniformNetwork,
    ...settings.durability,
  },
  examples: { 'in memory': '', 'on disk': '--data-dir' },
  tiny: '--keys 100 --rate 1000 --seconds 0.1',
  readsBack: true,
  run: async ({ seconds, ...data }, context) => {
    const { keys, valueBytes, rate } = data;
    const network = new Network(data);
    using subject = new Subject(data, context);
    await using cluster = await subject.open(network.clusterOptions);
    const { signal } = subject;
    const target = { store: cluster, keys, valueBytes, signal };
    const written = await writeKeys({
      ...target,
      calls: keys,
      onProgress: (done) => context.reportProgress((0.4 * done) / keys, 'writing the keys'),
    });
    network.emulateOn(cluster);
    using load = new SteadyLoad({ ...target, rate, outstanding: 16_384, loadId: 2 });
    context.reportProgress(0.4, 'measuring before the replacement');
    await load.nextAcknowledged();
    await pause(1_000 * warmUpShare * seconds, signal);
    load.begin('before');
    await pause(1_000 * seconds, signal);
    load.begin();
    const { elections: electionsBefore } = await cluster.metrics();
    context.reportProgress(0.7, 'replacing a follower');
    load.begin('during');
    const elapsed = stopwatch();
    await cluster.replaceNode('random follower', { signal, timeoutMs: 600_000 });
    const replacedMs = elapsed().ms;
    await load.nextAcknowledged();
    load.begin('after');
    await pause(1_000 * afterShare * seconds, signal);
    const { writeRecord, errors } = await load.end();
    const { elections } = await cluster.metrics();
    const stages = {
      before: load.figures('before'),
      during: load.figures('during'),
      after: load.figures('after'),
    };
    return {
      ...{ replacedMs, stages, errors, disk: subject.disk },
      ratio: stages.during.latencyMicros.p99 / Math.max(1, stages.before.latencyMicros.p99),
      failed: Object.values(errors).reduce((sum, count) => sum + count, 0),
      elections: elections - electionsBefore,
      verified: await verifyRun(cluster, [written.writeRecord, writeRecord], signal),
    };
  },
  columns: [
    { head: 'replaced in', show: ms, hasRange: true, of: ({ replacedMs }) => replacedMs },
    { head: 'p99 before', show: micros, of: ({ stages }) => stages.before.latencyMicros.p99 },
    { head: 'p99 during', show: micros, of: ({ stages }) => stages.during.latencyMicros.p99 },
    { head: 'ratio', show: ratioText, hasRange: true, of: ({ ratio }) => ratio },
    { head: 'max during', show: micros, of: ({ stages }) => stages.during.latencyMicros.max },
    { head: 'max after', show: micros, of: ({ stages }) => stages.after.latencyMicros.max },
    { head: 'writes during', of: ({ stages }) => stages.during.writes },
    { head: 'failed', of: ({ failed }) => failed },
    { head: 'elections', of: ({ elections }) => elections },
  ],
});
