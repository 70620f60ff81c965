/**
 * `balsa bench restart` measures how long an on-disk cluster takes to serve reads again after a
 * clean shutdown, and how much disk space a node uses.
 *
 * The keys are written once or many times, and the cluster is closed. It is then reopened, verified
 * and closed again several times. `recovery.ts` measures the start after a crash instead.
 */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mebibytes, ms } from '../src/base/format/figures.js';
import { spreadOf } from '../src/base/format/spread.js';
import { integer, optional } from '../src/base/options/options.js';
import { setting } from '../src/base/options/setting.js';
import { writeKeys } from '../src/lab/load/load.js';
import { type LoadVerdict, verifyRun } from '../src/lab/load/verdict.js';
import { type Elapsed, stopwatch } from '../src/lab/measure/stopwatch.js';
import { type Benchmark, benchmark } from './harness/benchmark.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';
import { timeOpening } from './jobs/opening.js';

export const restart: Benchmark = benchmark({
  name: 'restart',
  question: 'How long until a closed cluster serves again, and how much disk does it take?',
  method:
    'Writes keys over and over on disk, closes the cluster and opens it again. `serves` is ' +
    'the time from the call of `createCluster` until a linearizable read is answered. `CPU` ' +
    'is the CPU time of the whole process until then. `directory` is the size of the largest ' +
    'directory of a node: after the first close, and at its maximum.',
  options: {
    keys: { ...settings.keys, default: 100_000 },
    writes: setting(
      'number of writes; by default one for each key',
      optional(integer({ min: 1, max: 1_000_000_000 })),
    ),
    valueBytes: settings.valueBytes,
    outstanding: settings.outstanding,
    restarts: setting('how often', integer({ min: 1, max: 1_000, default: 5 })),
    dataDir: settings.dataDir,
  },
  examples: { '100,000 writes': '', '2,000,000 writes': '--writes 2000000' },
  tiny: '--keys 100 --writes 1000 --restarts 1',
  readsBack: true,
  // The state must fit within the cluster's `snapshotBytesMax`.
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
      context.reportProgress(0.8 + (0.2 * served.length) / restarts, 'opening the cluster again');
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
    { head: 'serves', show: ms, hasRange: true, of: ({ servedMsSpread }) => servedMsSpread.median },
    { head: 'max', show: ms, of: ({ servedMsSpread }) => servedMsSpread.max },
    { head: 'CPU', show: ms, of: ({ cpuMs }) => spreadOf(cpuMs).median },
    { head: 'close', show: ms, of: ({ closedMs }) => spreadOf(closedMs).median },
    { head: 'directory', show: mebibytes, of: ({ directoryBytes }) => directoryBytes },
    { head: 'at most', show: mebibytes, of: ({ directoryBytesMost }) => directoryBytesMost },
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
