/**
 * Tests the simulator's simple `Disk`, which delays syncs in virtual time and can lose unsynced
 * writes in a crash. It must also pass the conformance tests that every implementation of a node's
 * log storage has to pass.
 */
import test from 'ava';
import { MemoryDisk as Disk } from '../../../src/lab/sim/disk/disk.ts';
import { VirtualTime } from '../../../src/lab/sim/virtual-time.ts';
import { testConformance } from '../../storage/conformance.ts';
import { makeEntry } from '../../storage/model.ts';

const sizes = { logBytesMax: 8192, entryBytesMax: 512, entriesMax: 64, snapshotBytesMax: 256 };

function createDisk(options: { isDelayed?: boolean; syncMs?: number[]; kept?: number } = {}): {
  disk: Disk;
  time: VirtualTime;
} {
  const time = new VirtualTime();
  const syncMs = [...(options.syncMs ?? [])];
  const disk = new Disk({
    sizes,
    time,
    watch: { append: () => {}, recovered: () => {}, countCoverage: () => {} },
    isDelayed: options.isDelayed ?? true,
    drawSyncMs: () => syncMs.shift() ?? 5,
    drawKept: (writes) => Math.min(writes, options.kept ?? 0),
  });
  return { disk, time };
}

function run(time: VirtualTime, ms: number): void {
  while (time.nextMs <= ms) time.runNext();
  time.advanceTo(ms);
}

for (const isDelayed of [false, true]) {
  testConformance(`a simulated disk, ${isDelayed ? 'delayed' : 'immediate'}`, (limits) => {
    const time = new VirtualTime();
    const disk = new Disk({
      sizes: {
        logBytesMax: limits.logBytes,
        entryBytesMax: limits.logBytes / 8,
        entriesMax: limits.entries,
        snapshotBytesMax: limits.snapshotBytes,
      },
      time,
      watch: { append: () => {}, recovered: () => {}, countCoverage: () => {} },
      isDelayed,
      drawSyncMs: () => 0,
      // The conformance suite restarts without a sync and expects all data, so nothing is lost.
      drawKept: (writes) => writes,
    });
    return {
      open: () => {
        disk.crash();
        return disk.open();
      },
    };
  });
}

test('a crash loses unsynced writes and keeps synced ones', (t) => {
  const { disk, time } = createDisk();
  const storage = disk.open();
  storage.saveHardState({ currentTerm: 1, votedFor: 'n1' });
  storage.append([makeEntry(1, 1, 8)]);
  storage.sync(() => {});
  run(time, 5);
  storage.saveHardState({ currentTerm: 2, votedFor: 'n2' });
  storage.append([makeEntry(2, 2, 8)]);

  disk.crash();
  const found = disk.open();

  t.deepEqual(found.log.hardState, { currentTerm: 1, votedFor: 'n1' });
  t.is(found.log.lastIndex, 1);
});

test('the unsynced writes that survive a crash are always a prefix of them', (t) => {
  for (const kept of [0, 1, 2, 3]) {
    const { disk } = createDisk({ kept });
    const storage = disk.open();
    for (const index of [1, 2, 3]) storage.append([makeEntry(index, 1, 8)]);

    disk.crash();

    t.is(disk.open().log.lastIndex, kept);
  }
});

test('a sync calls back only after its delay, when the data has become durable', (t) => {
  const { disk, time } = createDisk({ syncMs: [20] });
  const storage = disk.open();
  storage.append([makeEntry(1, 1, 8)]);
  let isDone = false;
  storage.sync(() => {
    isDone = true;
  });

  run(time, 19);
  t.false(isDone);
  t.is(disk.durable.lastIndex, 0);
  run(time, 20);

  t.true(isDone);
  t.is(disk.durable.lastIndex, 1);
});

test('a fast sync that overtakes a slow one also makes the earlier writes durable', (t) => {
  const { disk, time } = createDisk({ syncMs: [20, 1] });
  const storage = disk.open();
  const done: number[] = [];
  storage.append([makeEntry(1, 1, 8)]);
  storage.sync(() => done.push(1));
  storage.append([makeEntry(2, 1, 8)]);
  storage.sync(() => done.push(2));

  run(time, 1);
  t.is(disk.durable.lastIndex, 2);
  run(time, 20);

  t.deepEqual(done, [2, 1]);
  t.is(disk.durable.lastIndex, 2);
});

test('a crash during a sync cancels its callback and discards the pending data', (t) => {
  const { disk, time } = createDisk();
  const storage = disk.open();
  storage.append([makeEntry(1, 1, 8)]);
  storage.sync(() => t.fail());

  disk.crash();
  run(time, 100);

  t.is(disk.durable.lastIndex, 0);
});

test("the disk copies the bytes, so later changes to the caller's buffer have no effect", (t) => {
  const { disk, time } = createDisk();
  const storage = disk.open();
  const payload = Buffer.from('before');
  storage.append([{ index: 1, term: 1, kind: 'command', byteLength: 6, payload }]);
  storage.sync(() => {});
  payload.write('afters');

  run(time, 5);
  disk.crash();
  const { bytes, start, end } = disk.open().log.payload(1);

  t.is(bytes.toString('latin1', start, end), 'before');
});
