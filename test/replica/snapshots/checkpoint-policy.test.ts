/**
 * Tests the rules for when a node takes a checkpoint, which means saving a snapshot so that its log
 * can be trimmed. A log is "crowded" when it is more than half full.
 *
 * `checkpointBytes` is the log size at which a checkpoint is normally due. Unless that option is
 * set explicitly, the threshold adapts to the size of the state and to bursts of writes. A tick is
 * the unit of time for a node's timers.
 */
import test from 'ava';
import {
  type CheckpointInputs,
  isCheckpointDue,
  isWorthSavingAtClose,
  ticksUntilLogSave,
  ticksUntilMachineSave,
} from '../../../src/replica/snapshots/checkpoint-policy.ts';

const mib = 2 ** 20;
const disk = {
  isScarce: false,
  freeBytes: 2 ** 40,
  replacedBytes: 0,
  neededBytes: 0,
  excessBytes: 0,
};
const calm: CheckpointInputs = {
  unsaved: { entries: 1, commands: 1, bytes: 100 },
  capacity: { entries: 2 ** 18, bytes: 256 * mib },
  isCrowded: false,
  checkpointBytes: 16 * mib,
  boundsReplay: false,
  followsLoad: false,
  lastBytes: mib,
  nextBytes: mib,
  peakBytes: mib,
  ticksSinceCheckpoint: 1_000,
  idleTicks: 0,
  hasTrailingEntries: false,
  failure: undefined,
  hasTransfer: false,
  mustMeasure: false,
  isPartialDue: false,
  isShortOfDisk: false,
  disk,
};
const after = (mibs: number) => ({ unsaved: { entries: 1, commands: 1, bytes: mibs * mib } });
const wasted = { ...disk, replacedBytes: 100 * mib };
const tiny = { boundsReplay: true, nextBytes: 2 ** 14 };
const writes = (entries: number, commands: number) => ({
  unsaved: { entries, commands, bytes: 16 * commands },
});
const singles = { ...tiny, ...writes(2_000, 2_000), ticksSinceCheckpoint: 1 };
const batches = { ...tiny, ...writes(20, 20_000) };
/** 15 MiB within two seconds, with the default options. */
const burst = { ...tiny, ...after(15), followsLoad: true, ticksSinceCheckpoint: 200 };
/** A burst of 16 MiB. At a lower write rate, a log of this size would need a checkpoint. */
const longBurst = { ...burst, ...after(16), nextBytes: 4 * mib };
/** Three seconds without writes, and log files that exceed four snapshots by 5 MiB. */
const idle = { followsLoad: true, idleTicks: 300, disk: { ...disk, excessBytes: 9 * mib } };

const running: Record<string, [Partial<CheckpointInputs>, boolean]> = {
  'a short log': [after(15), false],
  'a log that has reached checkpointBytes': [after(16), true],
  'a 16 MiB log with a 20 MiB state': [{ ...after(16), lastBytes: 20 * mib }, false],
  'a log twice as large as the state': [{ ...after(40), lastBytes: 20 * mib }, true],
  'a quarter-full log, even with a huge state': [{ ...after(64), lastBytes: 900 * mib }, true],
  'many small entries': [{ unsaved: { entries: 2 ** 16, commands: 2 ** 16, bytes: mib } }, true],
  'a tiny state and 1,000 single writes': [{ ...tiny, ...writes(1_000, 1_000) }, false],
  'a tiny state and 2,000 single writes': [singles, true],
  '2,000 writes in memory, just after a checkpoint': [{ ...singles, disk: undefined }, false],
  '2,000 writes with an explicit checkpointBytes': [{ ...singles, boundsReplay: false }, false],
  '2,000 writes during a snapshot transfer': [{ ...singles, hasTransfer: true }, false],
  'a tiny state and 20,000 writes in batches': [batches, true],
  'batched writes just after a checkpoint': [{ ...batches, ticksSinceCheckpoint: 99 }, false],
  'batched writes and a 1 MiB state': [{ ...batches, nextBytes: mib }, false],
  'batched writes and large sessions': [{ ...batches, lastBytes: 2 * mib }, false],
  'a tiny state and a few large values': [{ ...tiny, ...after(5) }, true],
  'a large state and a million writes': [
    { ...tiny, ...writes(60_000, 1_000_000), nextBytes: 8 * mib },
    false,
  ],
  'large log files on an idle node': [idle, true],
  'large log files shortly after a write': [{ ...idle, idleTicks: 299 }, false],
  'large log files on an idle node after a burst': [{ ...burst, ...idle }, true],
  'large log files and a larger state': [{ ...idle, nextBytes: 2 * mib }, false],
  'large log files with no unsaved entries': [{ ...idle, ...writes(0, 0) }, false],
  'large log files that a follower needs': [{ ...idle, hasTrailingEntries: true }, false],
  'large log files with an explicit checkpointBytes': [{ ...idle, followsLoad: false }, false],
  'a burst of writes': [burst, false],
  'a burst ten seconds after the last checkpoint': [
    { ...burst, ticksSinceCheckpoint: 1_000 },
    true,
  ],
  'a 16 MiB burst with a tiny state': [{ ...burst, ...after(16) }, true],
  'a burst 31 times as large as the state': [{ ...burst, ...after(31), nextBytes: mib }, false],
  'a burst 32 times as large as the state': [{ ...burst, ...after(32), nextBytes: mib }, true],
  'a 63 MiB burst with a 4 MiB state': [{ ...longBurst, ...after(63) }, false],
  'a burst that fills a quarter of the log': [{ ...longBurst, ...after(64) }, true],
  'a burst in a crowded log': [{ ...longBurst, ...after(32), isCrowded: true }, true],
  'a burst with an explicit checkpointBytes': [{ ...longBurst, followsLoad: false }, true],
  'a burst with in-memory storage': [{ ...burst, disk: undefined }, true],
  'a burst on a small disk': [{ ...burst, disk: { ...disk, freeBytes: 900 * mib } }, true],
  'a burst on a nearly full disk': [{ ...burst, disk: { ...disk, isScarce: true } }, true],
  'a burst and a state machine of unknown size': [{ ...burst, mustMeasure: true }, true],
  'moderate writes with the default options': [{ ...burst, ...batches }, true],
  'a long log during a snapshot transfer': [{ ...after(64), hasTransfer: true }, false],
  'a crowded log during a snapshot transfer': [
    { ...after(32), hasTransfer: true, isCrowded: true },
    true,
  ],
  'a crowded log that a snapshot would not relieve': [{ ...after(16), isCrowded: true }, false],
  'a node whose checkpoint has just failed': [
    { ...after(16), failure: { isChanged: true }, ticksSinceCheckpoint: 9 },
    false,
  ],
  'a node on disk whose checkpoint failed long ago': [
    { ...after(16), failure: { isChanged: false } },
    true,
  ],
  'an in-memory node whose checkpoint failed long ago': [
    { ...after(16), failure: { isChanged: false }, disk: undefined },
    false,
  ],
  'a state machine of unknown size': [{ mustMeasure: true }, true],
  'a state that has shrunk': [{ peakBytes: 100 * mib, disk: wasted }, true],
  'old files on a large disk': [{ disk: wasted }, false],
  'old files on a full disk': [{ disk: wasted, isShortOfDisk: true }, true],
};

for (const [name, [facts, isDue]] of Object.entries(running)) {
  test(`a checkpoint is ${isDue ? 'due' : 'not due'} for ${name}`, (t) => {
    t.is(isCheckpointDue({ ...calm, ...facts }), isDue);
  });
}

test('ticksUntilLogSave() tells a node that goes idle after a burst when its checkpoint will be due', (t) => {
  t.is(ticksUntilLogSave({ ...calm, ...burst }), 800);
  t.is(ticksUntilLogSave({ ...calm, ...longBurst, nextBytes: 8 * mib }), 800);
  t.is(ticksUntilLogSave({ ...calm, ...burst, ...after(5), nextBytes: 8 * mib }), Infinity);
});

test('a closing node saves a snapshot if its log is long relative to its state, or its log files are large', (t) => {
  const saves = (facts: Partial<CheckpointInputs>, isSealed = false): boolean =>
    isWorthSavingAtClose({ ...calm, ...facts }, isSealed);
  const long = { disk: { ...disk, neededBytes: 17 * mib } };

  t.false(saves({ disk: { ...disk, neededBytes: 3 * mib } }));
  t.true(saves({}, true));
  t.true(saves(after(1)));
  t.false(saves({ ...after(1), nextBytes: 100 * mib }));
  t.true(saves(long));
  t.false(saves({ ...long, unsaved: { entries: 0, commands: 0, bytes: 0 } }));
  t.false(saves({ ...long, failure: { isChanged: false } }));
});

test('idle state machines are saved soon, but less often the larger the state is', (t) => {
  const ticksFor = (nextBytes: number, idleTicks: number, ticksSinceIdleSave: number): number =>
    ticksUntilMachineSave({ ...calm, nextBytes, machines: { idleTicks, ticksSinceIdleSave } });

  t.is(ticksUntilMachineSave(calm), Number.POSITIVE_INFINITY);
  t.is(ticksFor(100 * mib, 30, Number.POSITIVE_INFINITY), 70);
  t.is(ticksFor(100, 100, 100), 900);
  t.is(ticksFor(100 * mib, 100, 0), 102_400, 'one KiB for each tick');
  t.true(isCheckpointDue({ ...calm, machines: { idleTicks: 100, ticksSinceIdleSave: 2_000 } }));
});
