/**
 * Tests how a node writes snapshots incrementally, and how they interact with writes, installs and
 * closing. A checkpoint is a snapshot that is saved so that the log can be trimmed. An export is
 * one that is streamed to a reader as a backup. A node installs a snapshot when it replaces its
 * state with one from the leader. A tick is the unit of time for a node's timers. A "pitfall" is a
 * numbered category of bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import type { Raft } from '../../../src/raft/index.ts';
import { nodeBounds } from '../../../src/replica/bounds.ts';
import type { ReplicaLimits, ReplicaParts } from '../../../src/replica/replica-options.ts';
import { Checkpoint } from '../../../src/replica/snapshots/checkpoint.ts';
import { type ExportPart, ExportStream } from '../../../src/replica/snapshots/export-stream.ts';
import { LogSpace } from '../../../src/replica/snapshots/log-space.ts';
import { Pace } from '../../../src/replica/snapshots/pace.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { createMemory, openMemoryStorage } from '../../../src/storage/index.ts';
import { apply, set } from '../../protocol/batches.ts';
import { snapshotOf } from '../../protocol/snapshots.ts';
import { makeEntry } from '../../storage/model.ts';

/** A stub of the Raft core that never allows the log to be trimmed. */
const raft = {
  snapshotTaken: () => {},
  compact: () => {},
  indexLeaving: () => 0,
  ticks: 0,
  stableIndex: 0,
  replicatedByAll: 0,
  transfer: undefined,
} as unknown as Raft;

const limits: ReplicaLimits = {
  entryBytesMax: 2 ** 20,
  applyBytesMax: 2 ** 20,
  checkpointBytes: 2 ** 30,
  forwardsMax: 1,
  patienceTicks: 1,
};

function checkpointOf(parts: ReplicaParts, pace = new Pace(10)): Checkpoint {
  return new Checkpoint({ ...parts, bounds: nodeBounds, space: new LogSpace(parts), pace });
}

/** An export that is fetched in one part. */
function exportOf(id: string, minIndex: number) {
  const stream = new ExportStream({ id, minIndex }, 2 ** 30);
  const done = new Promise<ExportPart>((response, fail) =>
    stream.read({ resolve: response, fail }),
  );
  return Object.assign(stream, { done });
}

test('an export fails if an incoming snapshot interrupts it, and a checkpoint is still saved afterwards', async (t) => {
  const storage = openMemoryStorage(createMemory({}));
  const machine = new StateMachine();
  for (let index = 1; index <= 40; index += 1) {
    storage.append([makeEntry(index, 1, 8)]);
    apply(machine, index, { commands: [set(`k${index}`, 'v'.repeat(100_000))] });
  }
  const checkpoint = checkpointOf({ raft, storage, machine, limits });
  const job = exportOf('one', 39);

  t.false(checkpoint.step(40), 'nobody wants a snapshot yet');
  checkpoint.queueExport(job);
  t.false(checkpoint.step(38), 'what is wanted was not applied yet');
  checkpoint.recordApplied(limits.checkpointBytes, 1);
  t.true(checkpoint.step(40));
  // A leader begins to send its own snapshot to this node.
  storage.beginSnapshot({ index: 41, term: 1 }).abandon();
  apply(machine, 41, { commands: [set('k1', 'later')] });
  storage.append([makeEntry(41, 1, 8)]);
  checkpoint.recordApplied(limits.checkpointBytes, 1);
  while (checkpoint.step(41));

  await t.throwsAsync(job.done, { code: 'RAFT_NODE_DOWN' });
  t.is(storage.log.snapshotIndex, 41);
});

/** Creates a node whose values need more than one step to save, with an export queued. */
function exporting(snapshotBytesMax = 2 ** 23) {
  const storage = openMemoryStorage(createMemory({ snapshotBytesMax }));
  const machine = new StateMachine();
  storage.append([makeEntry(1, 1, 8)]);
  for (const index of [1, 2])
    apply(machine, index, { commands: [set(`k${index}`, 'v'.repeat(600_000))] });
  const checkpoint = checkpointOf({ raft, storage, machine, limits });
  const queue = (name: string) => {
    const job = exportOf(name, 1);
    checkpoint.queueExport(job);
    return job;
  };
  return { storage, checkpoint, queue, job: queue('first') };
}

test('an export that is requested while a snapshot is in progress is served by the next snapshot', async (t) => {
  const { checkpoint, queue, job } = exporting();
  t.true(checkpoint.step(1));

  const jobs = [job, queue('second')];
  while (checkpoint.step(1));

  t.deepEqual(await Promise.all(jobs.map(async ({ done }) => (await done).name.index)), [1, 1]);
});

test('a checkpoint that becomes due during an export is taken right after it', (t) => {
  const { storage, checkpoint } = exporting();
  checkpoint.recordApplied(limits.checkpointBytes - 1, 1);
  t.true(checkpoint.step(1));

  checkpoint.recordApplied(1, 1);
  while (checkpoint.step(1));

  t.is(storage.log.snapshotIndex, 1);
});

test('a node that closes during an export still saves a checkpoint', (t) => {
  const { storage, checkpoint } = exporting();
  checkpoint.recordApplied(2 ** 20, 1);
  t.true(checkpoint.step(1));

  while (checkpoint.closingProgress !== undefined) checkpoint.stepBeforeClose(1);

  t.is(storage.log.snapshotIndex, 1);
});

test('an export fails with RAFT_NODE_DOWN when the node installs a snapshot from the leader', async (t) => {
  const { storage, checkpoint, job } = exporting();
  t.true(checkpoint.step(1));

  storage.append([makeEntry(2, 1, 8)]);
  checkpoint.reset();
  while (checkpoint.step(2));

  await t.throwsAsync(job.done, { code: 'RAFT_NODE_DOWN' });
});

test('an export continues when the concurrent checkpoint runs out of space', async (t) => {
  const { storage, checkpoint, job } = exporting(2 ** 16);
  checkpoint.recordApplied(limits.checkpointBytes, 1);

  while (checkpoint.step(1));

  t.true((await job.done).bytes.byteLength > 100_000);
  t.is(storage.log.snapshotIndex, 0);
});

test('pitfall 19: a snapshot is labeled with the last applied index, not with the commit index', (t) => {
  const storage = openMemoryStorage(createMemory({}));
  const machine = new StateMachine();
  for (let index = 1; index <= 40; index += 1) {
    storage.append([makeEntry(index, 1, 8)]);
    if (index <= 30) apply(machine, index, { commands: [set(`k${index}`, 1)] });
  }
  const ahead = Object.assign({ commitIndex: 40 }, raft);
  const eager = { ...limits, checkpointBytes: 8 };
  const checkpoint = checkpointOf({ raft: ahead, storage, machine, limits: eager });

  checkpoint.recordApplied(8, 1);
  while (checkpoint.step(30));

  t.is(storage.log.snapshotIndex, 30);
});

test('a small state is saved even if its old revisions do not fit in the snapshot', (t) => {
  const storage = openMemoryStorage(createMemory({ snapshotBytesMax: 2 ** 16 }));
  const machine = new StateMachine();
  for (let index = 1; index <= 100; index += 1) {
    storage.append([makeEntry(index, 1, 8)]);
    apply(machine, index, { commands: [set('k', 'v'.repeat(1_000))] });
  }
  const eager = { ...limits, checkpointBytes: 8 };
  const checkpoint = checkpointOf({ raft, storage, machine, limits: eager });

  checkpoint.recordApplied(8, 1);
  while (checkpoint.step(100));

  t.is(storage.log.snapshotIndex, 100);
});

test('writes accepted in one loop iteration count against the free log space even before they are stored', (t) => {
  const { entryBytesMax } = limits;
  const storage = openMemoryStorage(createMemory({ logBytesMax: 16 * entryBytesMax }));
  const space = new LogSpace({ raft, storage, limits });
  const accepted = (): number =>
    Array.from({ length: 20 }).filter(() => space.hasSpaceFor(entryBytesMax, 'store')).length;

  t.is(accepted(), 13, 'three entries are the reserve');
  t.is(accepted(), 0);
  space.recordStored();
  t.is(accepted(), 13);
});

test('a closing cluster waits for a snapshot only if the log is long relative to the state', (t) => {
  const storage = openMemoryStorage(createMemory({}));
  const machine = new StateMachine();
  for (let index = 1; index <= 24; index += 1) {
    storage.append([makeEntry(index, 1, 8)]);
    apply(machine, index, { commands: [set(`k${index}`, 'v'.repeat(1_000_000))] });
  }
  const checkpoint = checkpointOf({ raft, storage, machine, limits });

  checkpoint.recordApplied(2 ** 20, 1);
  const afterShortLog = checkpoint.closingProgress;
  checkpoint.recordApplied(2 ** 20, 1);
  const shares = [checkpoint.closingProgress];
  for (checkpoint.stepBeforeClose(24); checkpoint.isSaving; checkpoint.stepBeforeClose(24)) {
    shares.push(checkpoint.closingProgress);
  }

  t.is(afterShortLog, undefined);
  t.is(shares[0], 0);
  t.true((shares.at(-1) ?? 0) > 0.9);
  t.is(checkpoint.closingProgress, undefined);
});

/** Creates a node with 8 MB of data, and an export whose reader has not yet read anything. */
function streaming() {
  const storage = openMemoryStorage(createMemory({}));
  const machine = new StateMachine();
  for (let index = 1; index <= 80; index += 1) {
    storage.append([makeEntry(index, 1, 8)]);
    apply(machine, index, { commands: [set(`k${index}`, 'v'.repeat(100_000))] });
  }
  const checkpoint = checkpointOf({ raft, storage, machine, limits });
  const stream = new ExportStream({ minIndex: 80, id: 'one' }, 100_000);
  checkpoint.queueExport(stream);
  while (checkpoint.step(80));
  const parts: ExportPart[] = [];
  /** Reads all parts that are available. */
  const fetch = (): void => {
    for (let count = -1; count < parts.length && !parts.at(-1)?.isLast;) {
      count = parts.length;
      stream.read({ resolve: (part) => parts.push(part), fail: () => {} });
    }
  };
  return { storage, machine, checkpoint, stream, parts, fetch };
}

test('an export pauses for a slow reader, and continues once the reader has caught up', (t) => {
  const { machine, checkpoint, parts, fetch } = streaming();

  fetch();
  t.false(parts.at(-1)?.isLast);
  t.true(parts.length < 60);
  while (checkpoint.step(80)) fetch();
  fetch();

  t.true(parts.at(-1)?.isLast);
  t.true(Buffer.concat(parts.map(({ bytes }) => bytes)).equals(snapshotOf(machine)));
});

test('a stalled reader of an export does not delay a checkpoint, and still receives the whole export', (t) => {
  const { storage, machine, checkpoint, parts, fetch } = streaming();

  checkpoint.recordApplied(limits.checkpointBytes, 1);
  while (checkpoint.step(80));
  fetch();

  t.is(storage.log.snapshotIndex, 80);
  t.true(Buffer.concat(parts.map(({ bytes }) => bytes)).equals(snapshotOf(machine)));
});

test('if an export has setsPace set, its stalled reader does delay the snapshot, even if a checkpoint is due', (t) => {
  const { storage, checkpoint, stream, fetch } = streaming();
  stream.setsPace = true;

  checkpoint.recordApplied(limits.checkpointBytes, 1);
  while (checkpoint.step(80));

  t.is(storage.log.snapshotIndex, 0);
  for (fetch(); checkpoint.step(80);) fetch();
  t.is(storage.log.snapshotIndex, 80);
});

test('a checkpoint reports isBehind when writes outpace it, until it has caught up', (t) => {
  const { storage, machine } = streaming();
  const pace = new Pace(10);
  const checkpoint = checkpointOf({ raft, storage, machine, limits }, pace);
  pace.tick({ ticks: 10, commitIndex: 80 }, false);
  checkpoint.recordApplied(limits.checkpointBytes, 1);
  t.false(checkpoint.step(80), 'the budget is spent');
  t.false(checkpoint.isBehind);

  pace.earn(2 ** 18);

  t.true(checkpoint.isBehind);
  while (checkpoint.step(80));
  t.false(checkpoint.isBehind);
  t.true(checkpoint.savedBytes >= 2 ** 21 && checkpoint.savedBytes < 2 ** 22);
});

test('a small state is saved once the node has applied all committed entries, and then at most every 100 ticks', (t) => {
  const storage = openMemoryStorage(createMemory({}));
  const core = { ...raft, ticks: 0, commitIndex: 2 };
  const parts = { raft: core as Raft, storage, machine: new StateMachine() };
  const checkpoint = checkpointOf({ ...parts, limits: { ...limits, boundsReplay: true } });
  const savedAfter = (index: number): number => {
    storage.append([makeEntry(index, 1, 8)]);
    checkpoint.recordApplied(8, 20_000);
    while (checkpoint.step(index));
    return storage.log.snapshotIndex;
  };

  t.deepEqual([1, 2, 3].map(savedAfter), [0, 2, 2]);
  t.is(checkpoint.dueTicks, 100);
  core.ticks = 100;
  t.is(savedAfter(4), 4);
  t.is(checkpoint.dueTicks, Number.POSITIVE_INFINITY);
});
