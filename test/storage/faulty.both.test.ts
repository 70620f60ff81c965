/**
 * Tests the on-disk storage with injected disk faults other than power loss. It must never return
 * wrong data, and after a failure it must not acknowledge anything more. Also runs the conformance
 * suite on a disk that stalls. The conformance suite (`conformance.ts`) checks how any storage must
 * save and recover terms, votes, log entries and snapshots. A segment is one of the files that the
 * log is divided into.
 */

import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import { Prng } from '../../src/base/prng.ts';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { type DiskFaults, FaultyFileSystem } from '../../src/storage/file-system/faulty.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { sized, soak, times } from '../support/soak.ts';
import { testConformance } from './conformance.ts';
import {
  endlessStorage,
  makeEntry,
  type Observation,
  observe,
  perform,
  type Step,
  StorageModel,
  steps,
} from './model.ts';

const options = {
  directory: '/node',
  directoryId: 3,
  logBytesMax: 512,
  entriesMax: 16,
  entryBytesMax: 64,
  snapshotBytesMax: 64,
  segmentBytes: 1_024,
};

function faultyOver(disk: SimulatedDisk, faults: DiskFaults): FaultyFileSystem {
  const fileSystem = new FaultyFileSystem(disk, () => {});
  fileSystem.faults = faults;
  return fileSystem;
}

testConformance('faulty', (limits) => {
  const fileSystem = faultyOver(new SimulatedDisk(), { seed: 5, stallChance: 0.2, stallMs: 1 });
  let last: Storage | undefined;
  return {
    open: () => {
      last?.sync(() => {});
      last = openFileStorage({
        ...options,
        logBytesMax: limits.logBytes,
        entriesMax: limits.entries,
        snapshotBytesMax: limits.snapshotBytes,
        entryBytesMax: Math.min(1_024, limits.logBytes / 8),
        fileSystem,
      });
      return last;
    },
  };
});

interface Run {
  /** What had been acknowledged when the disk failed, and what may have been written since. */
  readonly allowed: readonly string[];
  readonly failure: unknown;
}

/** Runs the steps with a sync and a maintenance tick after each, until the disk fails. */
function runUntilFailure(storage: Storage, list: readonly Step[]): Run {
  const model = new StorageModel();
  let allowed = [JSON.stringify(model.observe())];
  for (const step of list) {
    const before = model.copy();
    try {
      perform(step, storage, model);
      allowed.push(JSON.stringify(model.observe()));
      let isDurable = false;
      storage.sync(() => {
        isDurable = true;
      });
      if (isDurable) allowed = [JSON.stringify(model.observe())];
      storage.maintain();
    } catch (failure) {
      return { allowed: [...allowed, ...whatMayBe(step, before)], failure };
    }
  }
  return { allowed, failure: undefined };
}

/** Every state that an interrupted step may leave. */
function whatMayBe(step: Step, before: StorageModel): string[] {
  const after = before.copy();
  perform(step, endlessStorage, after);
  const states = step.kind === 'snapshot' ? [after, after.inTermOfSnapshot()] : [after];
  for (let index = before.firstIndex - 1; index < after.lastIndex; index++) {
    if (index < after.firstIndex - 1) continue;
    const part = after.copy();
    part.truncate(index);
    states.push(part);
  }
  return states.map((state) => JSON.stringify(state.observe()));
}

/**
 * At most one write is corrupted silently. If both the last write and the marker after it were
 * corrupted, no log could tell that from a torn write.
 */
const kinds: readonly [string, DiskFaults][] = [
  ['EIO', { errorChance: 0.03 }],
  ['ENOSPC', { fullChance: 0.03 }],
  ['flipped bits', { flipChance: 0.05, silentMax: 1 }],
  ['misdirected writes', { misdirectChance: 0.05, silentMax: 1 }],
  ['a mix of EIO, ENOSPC and stalls', { errorChance: 0.01, fullChance: 0.01, stallChance: 0.1 }],
];

const numRuns = times(100, 400);
const enough = numRuns / 20;

for (const [name, faults] of kinds) {
  const register = name === 'EIO' || name === 'flipped bits' ? sized : soak;
  register(
    `with ${name}, acknowledged data is either recovered or reported as corrupt @slow`,
    async (t) => {
      const counts = { failed: 0, corrupt: 0, sound: 0 };
      const property = fc.property(steps, fc.nat(), (list, seed) => {
        const disk = new SimulatedDisk();
        openFileStorage({ ...options, fileSystem: disk }).close();
        const fileSystem = faultyOver(disk, {});
        const storage = openFileStorage({ ...options, fileSystem });
        fileSystem.faults = { ...faults, seed };
        const { allowed, failure } = runUntilFailure(storage, list);
        if (failure !== undefined) {
          counts.failed += 1;
          assertIsOver(storage, failure);
        }
        fileSystem.faults = {};
        try {
          const found = JSON.stringify(observe(openFileStorage({ ...options, fileSystem: disk })));
          if (!allowed.some((state) => isAsGood(found, state)))
            throw new Error(`found ${found}\nof ${allowed.join('\n')}`);
          counts.sound += 1;
        } catch (error) {
          if (!isRaftError(error, 'RAFT_STORAGE_CORRUPT')) throw error;
          counts.corrupt += 1;
        }
      });

      await t.notThrowsAsync(fc.assert(property, { numRuns }));
      const isSilent = name === 'flipped bits' || name === 'misdirected writes';
      t.true(isSilent ? counts.corrupt > enough : counts.failed > enough, JSON.stringify(counts));
      t.true(counts.sound > enough, JSON.stringify(counts));
    },
  );
}

/** Whether the states are equal, or differ only by a fallback to an older snapshot. */
function isAsGood(found: string, wanted: string): boolean {
  const [a, b] = [JSON.parse(found), JSON.parse(wanted)] as Observation[];
  if (a === undefined || b === undefined) return false;
  const snapshotIndex = ({ snapshot }: Observation): number => Number.parseInt(snapshot, 10);
  const tail = b.entries.length === 0 ? [] : a.entries.slice(-b.entries.length);
  return (
    isDeepStrictEqual(a, b) ||
    (isDeepStrictEqual(a.hardState, b.hardState) &&
      a.lastIndex === b.lastIndex &&
      a.firstIndex <= b.firstIndex &&
      snapshotIndex(a) < snapshotIndex(b) &&
      isDeepStrictEqual(tail, b.entries))
  );
}

/** Asserts that the failure has an error code, and that every later call throws it again. */
function assertIsOver(storage: Storage, failure: unknown): void {
  const isTyped =
    isRaftError(failure, 'RAFT_STORAGE_FAILED') || isRaftError(failure, 'RAFT_STORAGE_CORRUPT');
  if (!isTyped) throw failure;
  const again = [
    () => storage.saveHardState({ currentTerm: 2 ** 40 }),
    () => storage.append([makeEntry(storage.log.lastIndex + 1, 2 ** 40)]),
    () =>
      storage.sync(() => {
        throw new Error('acknowledged');
      }),
    () => storage.maintain(),
  ];
  for (const call of again) {
    try {
      call();
    } catch (error) {
      if (error === failure) continue;
      throw error;
    }
    throw new Error('a storage that had failed went on');
  }
  storage.close();
}

test('after a failed sync, the restarted storage writes the data again instead of trusting the page cache', (t) => {
  const disk = new SimulatedDisk();
  const fileSystem = faultyOver(disk, {});
  const storage = openFileStorage({ ...options, fileSystem });
  storage.append([makeEntry(1, 1)]);
  fileSystem.faults = { errorChance: 1 };
  t.throws(() => storage.sync(() => t.fail()), { code: 'RAFT_STORAGE_FAILED' });
  fileSystem.faults = {};
  // The page cache keeps the data and marks it clean, as Linux does after a failed fsync.
  const next = openFileStorage({ ...options, fileSystem });
  const { lastIndex } = next.log;

  disk.losePower('none', new Prng(1));

  t.is(openFileStorage({ ...options, fileSystem: disk }).log.lastIndex, lastIndex);
});

test('if the disk is full when the next segment is created, the error names ENOSPC, and the log can still be opened', (t) => {
  const disk = new SimulatedDisk();
  const fileSystem = faultyOver(disk, {});
  const roomy = { ...options, logBytesMax: 65_536, entriesMax: 1_024 };
  const storage = openFileStorage({ ...roomy, fileSystem });
  fileSystem.faults = { fullChance: 1 };

  const error = t.throws(() => {
    for (let index = 1; ; index++) storage.append([makeEntry(index, 1)]);
  });

  t.like(error, { code: 'RAFT_STORAGE_FAILED', details: { code: 'ENOSPC', directory: '/node' } });
  t.regex(error?.message ?? '', /ENOSPC: no space left on device/);
  t.is(openFileStorage({ ...roomy, fileSystem: disk }).log.lastIndex, 0);
});
