import test from 'ava';
import { BatchPool } from '../../../src/client/batches/batch-pool.js';

test('a pool reuses at most 64 buffers, and none of another size', (t) => {
  const pool = new BatchPool();
  const takeMany = (): Set<Buffer> => new Set(Array.from({ length: 100 }, () => pool.take()));
  const first = takeMany();

  for (const memory of [Buffer.alloc(8), ...first]) pool.give(memory);
  const second = takeMany();

  t.is(second.size, 100, 'no buffer is lent twice');
  t.is([...second].filter((memory) => first.has(memory)).length, 64);
});
