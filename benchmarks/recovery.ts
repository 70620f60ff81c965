/**
 * `balsa bench recovery` measures how long a node takes to recover from a crash by replaying a long
 * log.
 *
 * A single node, configured never to take a snapshot, is written to until its log has the requested
 * size. Its thread is then killed. The cluster is reopened several times, and must have the same
 * state digest each time. This is done with a cold page cache, where the files can be evicted from
 * it, and with a warm one.
 */
import { execFile } from 'node:child_process';
import { closeSync, fsyncSync, openSync, readdirSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { RaftError } from '../src/base/errors.ts';
import { mebibytes, ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer, optionError } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import type { Cluster } from '../src/cluster/cluster.ts';
import type { ClusterOptions } from '../src/cluster/public-options.ts';
import type { Elapsed } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { measureSteps, type RecoverySteps, stepNames } from './harness/recovery-steps.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { timeOpening } from './jobs/opening.ts';
import { bytesIn } from './restart.ts';

/** `cold`: the log is read from disk. `warm`: the log is in the operating system's page cache. */
type CacheState = 'cold' | 'warm';

export const recovery: Benchmark = benchmark({
  name: 'recovery',
  summary: 'measure crash recovery from a long log',
  question: 'How long does a node take to recover from a long log?',
  method:
    'This benchmark writes a long log on a single node without taking a snapshot, kills the ' +
    'node, and restarts it. `ready after` is the time from the `createCluster` call until a ' +
    'linearizable read returns, and `CPU` is the CPU time of the process over that period. ' +
    "`cold` means that the files were not in the operating system's page cache. The run fails " +
    'unless the node recovers the same state as before. The last five columns break recovery ' +
    'down into steps, which are measured separately on one thread.',
  options: {
    // Log files grow in steps of up to 16 MiB, so a short log cannot be measured accurately.
    bytes: {
      help: 'size of the log',
      ...settings.byteSize({ min: 2 ** 25, max: 2 ** 30 }),
      default: 2 ** 30,
    },
    keys: { ...settings.keys, default: 100_000 },
    // A value must fit into half of a log entry.
    valueBytes: { ...settings.valueBytes, ...integer({ min: 8, max: 30_000, default: 100 }) },
    recoveries: setting(
      'number of recoveries per page cache state (cold and warm)',
      integer({ min: 1, max: 100, default: 3 }),
    ),
    dataDir: settings.dataDir,
  },
  examples: { 'a log of 1 GiB': '--recoveries 1', 'a log of 128 MiB': '--bytes 128MiB' },
  tiny: '--bytes 32MiB --recoveries 1 --value-bytes 10000 --keys 100',
  run: async ({ bytes, recoveries, dataDir, ...size }, context) => {
    using subject = new Subject({ dataDir, syncPolicy: 'none' }, context);
    const { path } = subject;
    assertSpace(path, bytes);
    const written = await writeLog(subject, { ...size, bytes, tell: context.reportProgress });
    const logBytes = logBytesIn(path);
    const caches: readonly CacheState[] = (await evictFromPageCache(path))
      ? ['cold', 'warm']
      : ['warm'];
    const cases = [];
    for (const [at, cache] of caches.entries()) {
      context.reportProgress(0.5 + (0.5 * at) / caches.length, `recovering, ${cache} cache`);
      const served: Elapsed[] = [];
      while (served.length < recoveries) {
        if (cache === 'cold') await evictFromPageCache(path);
        const { store, elapsed } = await timeOpening(() => subject.open(longLogOptions));
        await using cluster = store;
        served.push(elapsed);
        const { digest } = await cluster.inspect(nodeId);
        if (digest !== written.digest) {
          throw new RaftError(
            'RAFT_BROKEN_INVARIANT',
            'The recovered state differs from the state before the crash.',
          );
        }
        await crashWithoutSnapshot(cluster, path);
        subject.signal.throwIfAborted();
      }
      // The elapsed time and the process's CPU time until the first read returned.
      const servedMs = served.map((one) => one.ms);
      const cpuMs = served.map((one) => one.cpuMs);
      if (cache === 'cold') await evictFromPageCache(path);
      const steps = await measureSteps(join(path, nodeId), { logBytesMax, signal: subject.signal });
      cases.push({ cache, servedMs, servedMsSpread: spreadOf(servedMs), cpuMs, steps });
    }
    const { writes, entries } = written;
    return { logBytes, entries, writes, cases, disk: subject.disk };
  },
  rows: ({ cases }) => cases,
  columns: [
    { head: 'page cache', of: ({ cache }) => cache },
    {
      head: 'ready after',
      show: ms,
      hasRange: true,
      of: ({ servedMsSpread }) => servedMsSpread.median,
    },
    { head: 'max', show: ms, of: ({ servedMsSpread }) => servedMsSpread.max },
    { head: 'CPU', show: ms, of: ({ cpuMs }) => spreadOf(cpuMs).median },
    ...stepNames.map((head) => {
      return { head, show: ms, of: ({ steps }: { steps: RecoverySteps }) => steps[head].ms };
    }),
  ],
});

const nodeId = 'n1';
/**
 * Matches the log's segment files, but not the preallocated next segment, which exists only some of
 * the time.
 */
const segmentName = /^\d+\.wal$/;
/** The disk space needed in addition to the log: the preallocated segment, plus a margin. */
const spareBytes = 2 ** 26;
/**
 * The approximate size of one `setMany` call, chosen so that two calls fill a log entry. With small
 * entries, the node would take a snapshot too early.
 */
const callBytes = 2 ** 15;
/** The approximate size of an encoded command, excluding its value. */
const commandBytes = 24;
const callsInFlight = 8;
const logBytesMax = 2 ** 31;
/**
 * The largest log that is written. A node takes a snapshot when half of its log capacity is in use,
 * so this stays one segment below that.
 */
const unsavedBytesMax = logBytesMax / 2 - 2 ** 24;

/**
 * Cluster options with a log so large that the node never takes a snapshot automatically, because
 * none is due until the log is half full. The size of the entries matters too: small entries, or
 * the space that entries leave unused at the ends of segments, could make the log count as half
 * full earlier.
 */
const longLogOptions: ClusterOptions = {
  nodes: [nodeId],
  ...{ logBytesMax, checkpointBytes: 2 ** 30, entryBytesMax: 2 ** 16 },
  ...{ requestTimeoutMs: 600_000, startTimeoutMs: 600_000 },
};

/** Throws `RAFT_INVALID_OPTION` if the disk does not have enough free space for the log. */
function assertSpace(directory: string, bytes: number): void {
  const { bavail, bsize } = statfsSync(directory);
  if (bavail * bsize >= bytes + spareBytes) return;
  throw optionError(
    '--data-dir',
    `The disk has only ${mebibytes(bavail * bsize)} free, but the benchmark needs ` +
      `${mebibytes(bytes + spareBytes)}. Free some space, reduce --bytes, or choose another ` +
      'disk with --data-dir.',
  );
}

interface LogSize {
  readonly bytes: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly tell: Context['reportProgress'];
}

/** Writes until the log is long enough, and then kills the node before it can take a snapshot. */
async function writeLog(subject: Subject, options: LogSize) {
  const { bytes, keys, valueBytes, tell: reportProgress } = options;
  const { path, signal } = subject;
  await using cluster = await subject.open(longLogOptions);
  const fitting = Math.floor(callBytes / (valueBytes + commandBytes));
  const keysPerCall = Math.min(keys, Math.max(1, fitting));
  const value = Buffer.alloc(valueBytes, 'a');
  let writes = 0;
  const write = async (): Promise<void> => {
    for (let done = 0; done < Math.min(bytes, unsavedBytesMax); done = logBytesIn(path)) {
      signal.throwIfAborted();
      reportProgress((0.5 * done) / bytes, 'writing the log');
      const first = writes;
      writes += keysPerCall;
      const names = Array.from({ length: keysPerCall }, (_, at) => `key${(first + at) % keys}`);
      await cluster.setMany(names.map((name) => [name, value]));
    }
  };
  await Promise.all(Array.from({ length: callsInFlight }, write));
  const { lastApplied: entries, digest } = await cluster.inspect(nodeId);
  await crashWithoutSnapshot(cluster, path);
  return { entries, writes, digest };
}

/**
 * Kills the node, and throws if it has taken a snapshot. A clean shutdown would take one, leaving
 * the next start with nothing to replay.
 */
async function crashWithoutSnapshot(cluster: Cluster, directory: string): Promise<void> {
  await cluster.crash(nodeId, { restart: false });
  const names = readdirSync(join(directory, nodeId));
  if (!names.some((name) => name.includes('.snapshot'))) return;
  throw new RaftError(
    'RAFT_BROKEN_INVARIANT',
    'The node took a snapshot unexpectedly, so recovery from the full log cannot be measured.',
  );
}

function logBytesIn(directory: string): number {
  return bytesIn(join(directory, nodeId), segmentName);
}

/**
 * Evicts the log's files from the operating system's page cache. Returns false if that is not
 * possible here.
 */
async function evictFromPageCache(directory: string): Promise<boolean> {
  const names = readdirSync(join(directory, nodeId)).filter((name) => segmentName.test(name));
  for (const name of names) {
    const path = join(directory, nodeId, name);
    // Dirty pages cannot be evicted, so flush the file first.
    const file = openSync(path, 'r+');
    fsyncSync(file);
    closeSync(file);
    try {
      await promisify(execFile)('dd', [`if=${path}`, 'iflag=nocache', 'count=0']);
    } catch {
      return false;
    }
  }
  return true;
}
