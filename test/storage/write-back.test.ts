/**
 * Tests `SegmentMaker`, which preallocates the log's next segment file in steps. Each step is
 * flushed to disk in the background (a "write-back").
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { nodeFileSystem } from '../../src/storage/file-system/file-system.ts';
import { SegmentMaker } from '../../src/storage/wal/wal-segment.ts';
import { directoryOf } from '../support/directory.ts';

const mib = 2 ** 20;

/** Returns a maker for a 3 MiB segment, whose write-backs complete when the test calls `ends`. */
function makerOf(t) {
  const calls = [];
  const ends = [];
  const open = (path, mode) => {
    const file = nodeFileSystem.open(path, mode);
    return {
      path,
      write: (bytes, at) => calls.push(at === 0 && bytes.length < mib ? 'header' : at / mib),
      sync: () => calls.push('sync'),
      writeBack: (done) => ends.push(done),
      [Symbol.dispose]: () => file[Symbol.dispose](),
    };
  };
  const options = { fs: { ...nodeFileSystem, open }, directory: directoryOf(t) };
  const name = { sequence: 2, directoryId: 1 };
  const maker = new SegmentMaker({ ...options, segmentBytes: 3 * mib }, name);
  t.teardown(() => maker[Symbol.dispose]());
  return { maker, calls, ends };
}

test('each step waits for the previous write-back, and only the last step syncs', (t) => {
  const { maker, calls, ends } = makerOf(t);

  for (const step of [0, 1, 2]) {
    t.deepEqual([maker.stepDurably(), maker.stepDurably()], [false, false]);
    t.is(calls.length, step + 1);
    ends.shift()();
  }

  t.true(maker.stepDurably());
  t.deepEqual(calls, [0, 1, 2, 'header', 'sync']);
});

test('a segment that is needed during a write-back is completed and synced immediately', (t) => {
  const { maker, calls } = makerOf(t);
  maker.stepDurably();

  while (!maker.step());

  t.deepEqual(calls, [0, 1, 2, 'header', 'sync']);
  t.true(maker.stepDurably());
});

test('if a write-back fails, the segment cannot be completed and its error is thrown', (t) => {
  const { maker, ends } = makerOf(t);
  maker.stepDurably();

  ends.shift()(Object.assign(new Error('input/output error'), { code: 'EIO' }));

  t.throws(() => maker.stepDurably(), { code: 'EIO' });
  t.throws(() => maker.finish(), { code: 'EIO' });
});

test('a real file can be closed while its write-back is in progress', async (t) => {
  t.timeout(30_000);
  const path = join(directoryOf(t), 'file');
  const file = nodeFileSystem.open(path, 'create');
  file.write(Buffer.from('text'), 0);

  const ended = new Promise((resolve) => file.writeBack(resolve));
  file[Symbol.dispose]();

  t.is(await ended, undefined);
  t.is(readFileSync(path, 'utf8'), 'text');
});
