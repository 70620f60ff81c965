/**
 * Measures the raw write-and-sync latency of a disk. Benchmarks that run on disk report it with
 * their results, so that a reader can tell the disk's cost from balsa's. This file also measures
 * the size of a directory.
 */
import {
  closeSync,
  fdatasyncSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { RaftError } from '../../src/base/errors.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../../src/lab/load/latency.ts';
import type { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';

export interface DiskFigures {
  /** The file system type, such as `ext4`, or `tmpfs`, on which nothing is durable. */
  readonly fileSystem: string;
  /** The latency of one 4 KiB write into a preallocated file, plus one fdatasync. */
  readonly syncMicros: LatencyMicros;
}

const pageBytes = 4_096;
/** The size of the test file, the same as a log segment. */
const fileBytes = 2 ** 24;
/** The maximum number of samples. A slow disk reaches the time limit first and yields fewer. */
const samplesMax = 1_000;

/**
 * Measures the disk for at most `seconds`. Call it while no cluster is using the disk. Throws
 * `RAFT_STORAGE_FAILED` if the disk is full or reports any other error.
 */
export function measureDisk(directory: ScratchDirectory, seconds: number): DiskFigures {
  const path = join(directory.path, 'sync');
  let file: number | undefined;
  try {
    file = openSync(path, 'w');
    writeFileSync(file, Buffer.alloc(fileBytes));
    fdatasyncSync(file);
    return { fileSystem: directory.fileSystem, syncMicros: timeSyncs(file, seconds) };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new RaftError('RAFT_STORAGE_FAILED', `Cannot write to ${directory.path}: ${why}`, {
      cause: error,
    });
  } finally {
    if (file !== undefined) closeSync(file);
    rmSync(path, { force: true });
  }
}

/**
 * Returns the total size of all files under a directory. Files that a running store removes in the
 * meantime are ignored.
 */
export function directoryBytes(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(directory, name), { throwIfNoEntry: false }))
    .reduce((sum, one) => sum + (one?.isFile() ? one.size : 0), 0);
}

function timeSyncs(file: number, seconds: number): LatencyMicros {
  const page = Buffer.alloc(pageBytes, 'a');
  const counts = emptyLatencies();
  const endMs = systemClock.nowMs() + seconds * 1_000;
  for (let sample = 0; sample < samplesMax; sample += 1) {
    const beganMs = systemClock.nowMs();
    if (sample > 0 && beganMs >= endMs) break;
    writeSync(file, page, 0, pageBytes, (sample * pageBytes) % fileBytes);
    fdatasyncSync(file);
    countLatency(counts, systemClock.nowMs() - beganMs);
  }
  return summarizeLatencies([counts]);
}
