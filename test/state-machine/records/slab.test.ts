/**
 * Tests the slab allocator for the store's shared memory: allocations never overlap, waste little
 * space, and can be reused after they are freed.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { Pages, reserveStoreMemory, unitBytes } from '../../../src/state-machine/memory/memory.ts';
import { Slab } from '../../../src/state-machine/memory/slab.ts';

function create(): { pages: Pages; slab: Slab } {
  const pages = new Pages(reserveStoreMemory(2 ** 28));
  return { pages, slab: new Slab(pages) };
}

for (const kibibytes of [1, 2, 4, 8, 16, 20, 32, 64, 128, 256, 512]) {
  const times = kibibytes <= 2 ? 1.1 : kibibytes <= 64 ? 1.15 : 1.3;
  test(`values of ${kibibytes} KiB use less than ${times} times their size in memory`, (t) => {
    const { pages, slab } = create();
    const byteLength = kibibytes * 1_024 + 32;
    const count = Math.floor(2 ** 25 / byteLength);

    for (let made = 0; made < count; made += 1) slab.allocate(byteLength);

    t.true(pages.usedBytes < times * count * byteLength, `${pages.usedBytes} bytes`);
  });
}

test('random allocations never overlap, and clear() returns all pages as one contiguous range', (t) => {
  const { pages, slab } = create();
  const prng = new Prng(1);
  const live: (readonly [start: number, end: number])[] = [];

  for (let step = 0; step < 5_000; step += 1) {
    const byteLength = prng.int(8, 2 ** prng.int(4, 20));
    const start = unitBytes * slab.allocate(byteLength);
    live.push([start, start + byteLength]);
    if (live.length < 300) continue;
    const [[gone = 0] = []] = live.splice(prng.int(0, live.length - 1), 1);
    slab.free(gone / unitBytes);
  }
  live.sort(([a], [b]) => a - b);
  slab.clear();

  t.true(live.every(([start], at) => start >= (live[at - 1]?.[1] ?? 0)));
  t.is(pages.contiguousFreeBytes, 2 ** 28 - 2 ** 16);
  t.is(pages.take(257), 1);
});

test('memory freed by many small allocations is reused for large ones', (t) => {
  const { pages, slab } = create();
  const small = Array.from({ length: 100_000 }, () => slab.allocate(128));
  const { byteLength } = pages.shared;

  for (const address of small) slab.free(address);
  for (let made = 0; made < 20; made += 1) slab.allocate(500_000);

  t.is(pages.shared.byteLength, byteLength);
});

test('an allocation that does not fit throws RAFT_OVERLOADED', (t) => {
  t.throws(() => create().slab.allocate(2 ** 28), { code: 'RAFT_OVERLOADED' });
});
