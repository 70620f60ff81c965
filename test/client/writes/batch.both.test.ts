/** Tests `BatchPool`, which recycles the buffers in which the client encodes batches of calls. */
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { BatchPool } from '../../../src/client/batches/batch-pool.ts';
import { soak, test } from '../../support/soak.ts';

const lengths: number[] = [...Array(100).fill(0), 100_000, 100_001, 2 ** 20];

/** Takes a buffer of each length, and then releases them all. */
function burst(pool: BatchPool): Buffer[] {
  const buffers = lengths.map((length) => pool.take(length));
  for (const memory of [Buffer.alloc(8), ...buffers]) pool.release(memory);
  return buffers;
}

test('a second burst reuses all buffers of the first, whatever their number and size', (t) => {
  const pool = new BatchPool();
  const first = new Set(burst(pool));

  const second = burst(pool);

  t.is(new Set(second.filter((memory) => first.has(memory))).size, lengths.length);
  t.true(second.every((memory, at) => memory.length >= (lengths[at] as number)));
});

soak('after garbage collection, the pool retains only 64 buffers', async (t) => {
  setFlagsFromString('--expose-gc');
  const pool = new BatchPool();
  const buffers = burst(pool).map((memory) => new WeakRef(memory));

  await setImmediate();
  runInNewContext('gc')();

  t.is(buffers.filter((memory) => memory.deref()).length, 64);
  t.is(new Set(burst(pool)).size, lengths.length);
});
