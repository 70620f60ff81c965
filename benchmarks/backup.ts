/**
 * `balsa bench backup` measures how long it takes to export a cluster's state to a file, and how
 * much that delays concurrent writes.
 *
 * After the keys are written, one client writes continuously while these steps repeat:
 *
 *     writes only (baseline) │ export
 *
 * Finally, a second cluster is restored from the last export, and its keys are verified.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { mebibytes, ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { writeKeys } from '../src/lab/load/load.ts';
import { SteadyLoad } from '../src/lab/load/steady-load.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { pause, stopwatch } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark, latencyColumns } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

/** The duration of each round's baseline stage, in which the client writes undisturbed. */
const baselineMs = 1_000;
const timeoutMs = 600_000;

export const backup: Benchmark = benchmark({
  name: 'backup',
  summary: 'measure export time',
  question: 'How long does an export take, and does it delay writes?',
  method:
    'This benchmark exports an in-memory cluster to a file. Meanwhile, one client writes ' +
    'continuously, one write at a time. The latency columns describe those writes, so `max` ' +
    'shows how long the cluster was blocked. Finally, the benchmark restores a second cluster ' +
    'from the file, and verifies its keys.',
  options: {
    nodes: settings.nodes,
    keys: { ...settings.keys, default: 1_000_000 },
    valueBytes: settings.valueBytes,
    rounds: setting('number of exports', integer({ min: 1, max: 1_000, default: 3 })),
    dataDir: settings.dataDir,
  },
  examples: { '1,000,000 keys': '' },
  tiny: '--keys 1000 --rounds 1',
  readsBack: true,
  run: async ({ nodes: size, keys, valueBytes, rounds, dataDir }, context) => {
    using directory = new ScratchDirectory(dataDir);
    using subject = new Subject({}, context);
    await using cluster = await subject.open({ size });
    const { signal } = subject;
    const file = join(directory.path, 'backup');
    context.reportProgress(0, 'writing the keys');
    const { writeRecord } = await writeKeys({
      store: cluster,
      keys,
      valueBytes,
      calls: keys,
      signal,
    });
    const backgroundLoad = { keyPrefix: 'meanwhile', keys: 100, valueBytes: 8, outstanding: 1 };
    const tookMs = { alone: [] as number[], exporting: [] as number[] };
    using load = new SteadyLoad({ store: cluster, ...backgroundLoad, signal });
    const measure = async (stage: keyof typeof tookMs, work: () => Promise<unknown>) => {
      context.reportProgress(tookMs.exporting.length / rounds, stage);
      load.begin(stage);
      const elapsed = stopwatch();
      await work();
      tookMs[stage].push(elapsed().ms);
      // Wait for one more write, so that a write that this stage delayed is attributed to it.
      await load.nextAcknowledged();
      load.begin();
    };
    while (tookMs.exporting.length < rounds) {
      await measure('alone', () => pause(baselineMs, signal));
      await measure('exporting', () => cluster.exportSnapshot(file, { timeoutMs, signal }));
    }
    const { errors } = await load.end();
    await cluster.close();
    context.reportProgress(1, 'restoring');
    await using restored = await subject.open({ size, restoreFrom: file });
    const writesOf = (stage: keyof typeof tookMs) => load.figures(stage).latencyMicros;
    return {
      fileBytes: statSync(file).size,
      fileSystem: directory.fileSystem,
      exportedMs: spreadOf(tookMs.exporting),
      writes: { alone: writesOf('alone'), exporting: writesOf('exporting') },
      verified: await verifyRun(restored, [writeRecord], signal),
      errors,
    };
  },
  rows: ({ writes, exportedMs, fileBytes }) => [
    { name: 'only writes', latencyMicros: writes.alone, took: undefined, fileBytes: undefined },
    { name: 'an export', latencyMicros: writes.exporting, took: exportedMs, fileBytes },
  ],
  columns: [
    { head: 'during', of: ({ name }) => name },
    { head: 'duration', show: ms, hasRange: true, of: ({ took }) => took?.median },
    { head: 'file size', show: mebibytes, of: ({ fileBytes }) => fileBytes },
    ...latencyColumns,
  ],
});
