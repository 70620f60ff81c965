/**
 * Breaks down, for the recovery benchmark, where a node spends its time when it starts from a log
 * on disk. It replays the log on the current thread with the real storage and state machine code,
 * and times each step.
 */
import { readFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { RaftError } from '../../src/base/errors.ts';
import { type Elapsed, stopwatch } from '../../src/lab/measure/stopwatch.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { type FileSystem, nodeFileSystem } from '../../src/storage/file-system/file-system.ts';
import { recoverState } from '../../src/storage/recovery.ts';
import { DiskLog } from '../../src/storage/wal/disk-log.ts';
import { segmentPath } from '../../src/storage/wal/wal-segment.ts';

/**
 * The steps of recovery:
 *
 * - `read`: reading the log from the disk or the page cache.
 * - `crc`: computing the checksums.
 * - `decode`: the rest of the work of finding the records.
 * - `copy`: copying the records' rows into the in-memory log.
 * - `apply`: reading each entry again and applying it to the state machine.
 */
export const stepNames = ['read', 'crc', 'decode', 'copy', 'apply'] as const;

export type RecoverySteps = Readonly<Record<(typeof stepNames)[number], Elapsed>>;

/** The number of entries to apply between checks of the abort signal. */
const entriesPerYield = 512;

/** Times the recovery of a node directory that has a log and no snapshot, without modifying it. */
export async function measureSteps(
  directory: string,
  { logBytesMax, signal }: { readonly logBytesMax: number; readonly signal: AbortSignal },
): Promise<RecoverySteps> {
  const scanReads = new Timer();
  const [scan, fill, crc] = [new Timer(), new Timer(), new Timer()];
  const state = scan.add(() => recoverState(withTimedReads(scanReads), directory));
  if (state === undefined) {
    throw new RaftError(
      'RAFT_BROKEN_INVARIANT',
      `Cannot load the Raft log that the benchmark wrote to ${directory}.`,
    );
  }
  const limits = { logBytesMax, entriesMax: 2 ** 18, entryBytesMax: 2 ** 20 };
  const place = { fs: nodeFileSystem, directory, directoryId: state.wal.directoryId };
  const log = fill.add(() => new DiskLog({ ...limits, ...place }, state));
  for (const { sequence } of state.wal.segments) {
    const bytes = readFileSync(segmentPath(directory, sequence));
    crc.add(() => crc32(bytes));
  }
  const each = (of: (name: keyof Elapsed) => number): Elapsed => {
    return { ms: Math.max(0, of('ms')), cpuMs: Math.max(0, of('cpuMs')) };
  };
  return {
    read: each((time) => scanReads[time]),
    crc: each((time) => crc[time]),
    decode: each((time) => scan[time] - scanReads[time] - crc[time]),
    copy: each((time) => fill[time]),
    apply: await applyAll(log, signal),
  };
}

async function applyAll(log: DiskLog, signal: AbortSignal): Promise<Elapsed> {
  const machine = new StateMachine();
  const elapsed = stopwatch();
  for (let index = log.firstIndex; index <= log.lastIndex; index += 1) {
    const payload = log.payload(index);
    const term = log.termAt(index) ?? 0;
    if (payload.end > payload.start) machine.apply(payload, { index, term });
    if (index % entriesPerYield !== 0) continue;
    await setImmediate();
    signal.throwIfAborted();
  }
  return elapsed();
}

function withTimedReads(timer: Timer): FileSystem {
  return {
    ...nodeFileSystem,
    open: (path, mode) => {
      const file = nodeFileSystem.open(path, mode);
      const read = file.read.bind(file);
      file.read = (target, at) => timer.add(() => read(target, at));
      return file;
    },
  };
}

/** Adds up the time of several pieces of work. */
class Timer implements Elapsed {
  ms = 0;
  cpuMs = 0;

  add<T>(work: () => T): T {
    const elapsed = stopwatch();
    const result = work();
    const { ms, cpuMs } = elapsed();
    this.ms += ms;
    this.cpuMs += cpuMs;
    return result;
  }
}
