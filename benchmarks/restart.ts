/**
 * `balsa bench restart` measures how long an on-disk cluster takes to serve reads again after a
 * clean shutdown, and how much disk space a node uses.
 *
 * The keys are written once or many times, and the cluster is closed. It is then reopened, verified
 * and closed again several times. `recovery.ts` measures the start after a crash instead.
 */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mebibytes, ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer, optional } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { writeKeys } from '../src/lab/load/load.ts';
import { type LoadVerdict, verifyRun } from '../src/lab/load/verdict.ts';
import { type Elapsed, stopwatch } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { timeOpening } from './jobs/opening.ts';

export const restart: Benchmark = benchmark({
  name: 'restart',
  summary: 'measure restart time and disk use',
  question: 'How long does a cluster take to restart, and how much disk space does it use?',
  method:
    'This benchmark writes keys to a cluster on disk, and then closes and reopens it several ' +
    'times. `ready after` is the time from the `createCluster` call until a linearizable read ' +
    'returns, and `CPU` is the CPU time of the process over that period. `close` is the time ' +
    'to shut down. `directory` is the size of the largest node directory after the first ' +
    'shutdown, and `peak directory` is the largest size seen up to then.',
  options: {
    keys: { ...settings.keys, default: 100_000 },
    writes: setting(
      'number of writes, which is raised to --keys if it is lower; by default one per key',
      optional(integer({ min: 1, max: 1_000_000_000 })),
    ),
    valueBytes: settings.valueBytes,
    outstanding: settings.outstanding,
    restarts: setting('number of restarts', integer({ min: 1, max: 1_000, default: 5 })),
    dataDir: settings.dataDir,
  },
  examples: { '100,000 writes': '', '2,000,000 writes': '--writes 2000000' },
  tiny: '--keys 100 --writes 1000 --restarts 1',
  readsBack: true,
  // The state must fit within the cluster's `storeBytesMax`.
  dataBytesMax: 2 ** 29 - 2 ** 26,
  run: async ({ restarts, writes = 0, dataDir, ...size }, context) => {
    using subject = new Subject({ dataDir }, context);
    const { disk, signal } = subject;
    await using first = await subject.open(longTimeouts);
    const calls = Math.max(writes, size.keys);
    let directoryBytesMost = 0;
    const onProgress = (done: number): void => {
      context.reportProgress((0.8 * done) / calls, 'writing');
      directoryBytesMost = Math.max(directoryBytesMost, largestNodeDirectoryBytes(subject));
    };
    const written = await writeKeys({ ...size, store: first, calls, signal, onProgress });
    await first.close();

    const directoryBytes = largestNodeDirectoryBytes(subject);
    const openedMs: number[] = [];
    const served: Elapsed[] = [];
    const closed: Elapsed[] = [];
    let verified: LoadVerdict | undefined;
    while (served.length < restarts && verified?.problem === undefined) {
      context.reportProgress(0.8 + (0.2 * served.length) / restarts, 'reopening the cluster');
      const opening = stopwatch();
      const { store, elapsed } = await timeOpening(() =>
        subject.open(longTimeouts, () => openedMs.push(opening().ms)),
      );
      await using cluster = store;
      served.push(elapsed);
      verified = await verifyRun(cluster, [written.writeRecord], signal);
      const closing = stopwatch();
      await cluster.close();
      closed.push(closing());
    }
    const servedMs = served.map((one) => one.ms);
    return {
      writesPerSecond: written.operations / written.seconds,
      directoryBytes,
      directoryBytesMost: Math.max(directoryBytes, directoryBytesMost),
      openedMs,
      servedMs,
      servedMsSpread: spreadOf(servedMs),
      cpuMs: served.map((one) => one.cpuMs),
      closedMs: closed.map((one) => one.ms),
      ...{ errors: written.errors, disk, ...(verified && { verified }) },
    };
  },
  columns: [
    { head: 'writes/s', of: ({ writesPerSecond }) => writesPerSecond },
    {
      head: 'ready after',
      show: ms,
      hasRange: true,
      of: ({ servedMsSpread }) => servedMsSpread.median,
    },
    { head: 'max', show: ms, of: ({ servedMsSpread }) => servedMsSpread.max },
    { head: 'CPU', show: ms, of: ({ cpuMs }) => spreadOf(cpuMs).median },
    { head: 'close', show: ms, of: ({ closedMs }) => spreadOf(closedMs).median },
    { head: 'directory', show: mebibytes, of: ({ directoryBytes }) => directoryBytes },
    { head: 'peak directory', show: mebibytes, of: ({ directoryBytesMost }) => directoryBytesMost },
  ],
});

const longTimeouts = { requestTimeoutMs: 60_000, startTimeoutMs: 60_000 };

/** Returns the size of the largest node directory. */
function largestNodeDirectoryBytes({ path }: Subject): number {
  return Math.max(...readdirSync(path).map((node) => bytesIn(join(path, node))));
}

/** Returns the total size of the files in `directory` whose names match `name`. */
export function bytesIn(directory: string, name: RegExp = /^/): number {
  return readdirSync(directory).reduce((sum, file) => {
    // A running node may have deleted the file since the directory was listed.
    const stat = statSync(join(directory, file), { throwIfNoEntry: false });
    return name.test(file) ? sum + (stat?.size ?? 0) : sum;
  }, 0);
}
