/** When a node saves its state. */
import test from 'ava';
import {
  type CheckpointInputs,
  isCheckpointDue,
  isWorthSavingAtClose,
  ticksUntilLogSave,
} from '../../../src/replica/snapshots/checkpoint-policy.js';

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
/** The same for 16 MiB, which would be due for a snapshot in any case at a lower rate. */
const longBurst = { ...burst, ...after(16), nextBytes: 4 * mib };
/** Three seconds without writes, and log files that exceed four snapshots by 5 MiB. */
const idle = { followsLoad: true, idleTicks: 300, disk: { ...disk, excessBytes: 9 * mib } };

const running: Record<string, [Partial<CheckpointInputs>, boolean]> = {
  'a short log': [after(15), false],
  'a log of checkpointBytes': [after(16), true],
  'the same beside a large state': [{ ...after(16), lastBytes: 20 * mib }, false],
  'twice that state': [{ ...after(40), lastBytes: 20 * mib }, true],
  'a quarter of the log, whatever the state': [{ ...after(64), lastBytes: 900 * mib }, true],
  'many small entries': [{ unsaved: { entries: 2 ** 16, commands: 2 ** 16, bytes: mib } }, true],
  'a tiny state and 1,000 single writes': [{ ...tiny, ...writes(1_000, 1_000) }, false],
  'a tiny state and 2,000 single writes': [singles, true],
  'those writes in memory, just after a save': [{ ...singles, disk: undefined }, false],
  'those writes and a stated checkpointBytes': [{ ...singles, boundsReplay: false }, false],
  'those writes during a transfer': [{ ...singles, hasTransfer: true }, false],
  'a tiny state and 20,000 writes in batches': [batches, true],
  'those batches just after a save': [{ ...batches, ticksSinceCheckpoint: 99 }, false],
  'those batches and a state of 1 MiB': [{ ...batches, nextBytes: mib }, false],
  'those batches and large sessions': [{ ...batches, lastBytes: 2 * mib }, false],
  'a tiny state and a few large values': [{ ...tiny, ...after(5) }, true],
  'a large state and a million writes': [
    { ...tiny, ...writes(60_000, 1_000_000), nextBytes: 8 * mib },
    false,
  ],
  'large log files on an idle node': [idle, true],
  'those files shortly after a write': [{ ...idle, idleTicks: 299 }, false],
  'those files right after a burst': [{ ...burst, ...idle }, true],
  'those files beside a larger state': [{ ...idle, nextBytes: 2 * mib }, false],
  'those files with nothing to save': [{ ...idle, ...writes(0, 0) }, false],
  'those files while a follower needs them': [{ ...idle, hasTrailingEntries: true }, false],
  'those files and a stated checkpointBytes': [{ ...idle, followsLoad: false }, false],
  'a burst of writes': [burst, false],
  'that burst ten seconds after the last save': [{ ...burst, ticksSinceCheckpoint: 1_000 }, true],
  'that burst when it reaches 16 MiB beside a tiny state': [{ ...burst, ...after(16) }, true],
  'that burst at 31 times the state': [{ ...burst, ...after(31), nextBytes: mib }, false],
  'that burst at 32 times the state': [{ ...burst, ...after(32), nextBytes: mib }, true],
  'that burst beside a larger state': [{ ...longBurst, ...after(63) }, false],
  'that burst when it fills a quarter of the log': [{ ...longBurst, ...after(64) }, true],
  'that burst in a crowded log': [{ ...longBurst, ...after(32), isCrowded: true }, true],
  'that burst and a stated checkpointBytes': [{ ...longBurst, followsLoad: false }, true],
  'that burst in memory': [{ ...burst, disk: undefined }, true],
  'that burst on a small disk': [{ ...burst, disk: { ...disk, freeBytes: 900 * mib } }, true],
  'that burst on a scarce disk': [{ ...burst, disk: { ...disk, isScarce: true } }, true],
  'that burst and a machine of unknown size': [{ ...burst, mustMeasure: true }, true],
  'moderate writes with the default options': [{ ...burst, ...batches }, true],
  'a long log during a transfer': [{ ...after(64), hasTransfer: true }, false],
  'a crowded log during a transfer': [{ ...after(32), hasTransfer: true, isCrowded: true }, true],
  'a crowded log that a snapshot would not relieve': [{ ...after(16), isCrowded: true }, false],
  'a failure a moment ago': [
    { ...after(16), failure: { isChanged: true }, ticksSinceCheckpoint: 9 },
    false,
  ],
  'an old failure on disk': [{ ...after(16), failure: { isChanged: false } }, true],
  'an old failure in memory': [
    { ...after(16), failure: { isChanged: false }, disk: undefined },
    false,
  ],
  'a machine of unknown size': [{ mustMeasure: true }, true],
  'a state that has shrunk': [{ peakBytes: 100 * mib, disk: wasted }, true],
  'old files on a large disk': [{ disk: wasted }, false],
  'old files on a full disk': [{ disk: wasted, isShortOfDisk: true }, true],
};

for (const [name, [facts, isDue]] of Object.entries(running)) {
  test(`a checkpoint is ${isDue ? 'due' : 'not due'} for ${name}`, (t) => {
    t.is(isCheckpointDue({ ...calm, ...facts }), isDue);
  });
}

test('a node that falls idle after a burst knows when its snapshot is due', (t) => {
  t.is(ticksUntilLogSave({ ...calm, ...burst }), 800);
  t.is(ticksUntilLogSave({ ...calm, ...longBurst, nextBytes: 8 * mib }), 800);
  t.is(ticksUntilLogSave({ ...calm, ...burst, ...after(5), nextBytes: 8 * mib }), Infinity);
});

test('a closing node saves a long log, and a short one in long files', (t) => {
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
