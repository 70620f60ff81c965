/**
 * Tests `DuplicateFilter`, which makes a node handle only the first copy of a request that the
 * network has duplicated.
 */
import test from 'ava';
import * as fc from 'fast-check';
import type { Frame } from '../../../src/actor/mailbox/mailbox.ts';
import { DuplicateFilter } from '../../../src/replica/duplicate-filter.ts';

function request(id: number, { source = 7, incarnation = 1 } = {}): Frame {
  return {
    source,
    sourceIncarnation: incarnation,
    destination: 1,
    kind: 0,
    lane: 'bulk',
    correlationId: id,
    bytes: Buffer.alloc(0),
    start: 0,
    end: 0,
  };
}

test('each request id is accepted exactly once, even if requests arrive out of order or ids wrap around', async (t) => {
  const start = fc.constantFrom(1, 4_095, 4_096, 2 ** 31 - 20);
  const sent = fc.array(fc.nat({ max: 3_000 }), { minLength: 1, maxLength: 60, size: 'max' });
  await t.notThrowsAsync(
    fc.assert(
      fc.property(start, sent, (first, steps) => {
        const filter = new DuplicateFilter();
        const seen = new Set<number>();
        for (const step of steps) {
          const id = ((first + step - 1) % (2 ** 31 - 1)) + 1;
          if (filter.isFirst(request(id)) === seen.has(id)) throw new Error(`request ${id}`);
          seen.add(id);
        }
      }),
    ),
  );
});

test('a request that is too old to be checked for duplication is dropped', (t) => {
  const filter = new DuplicateFilter();

  t.true(filter.isFirst(request(1)));
  t.true(filter.isFirst(request(10_000)));

  t.false(filter.isFirst(request(2)));
  t.true(filter.isFirst(request(9_000)));
  t.false(filter.isFirst(request(9_000)));
});

test('request ids are tracked separately for each sender, and start over when the sender restarts', (t) => {
  const filter = new DuplicateFilter();
  filter.isFirst(request(5));

  t.true(filter.isFirst(request(5, { source: 8 })));
  t.true(filter.isFirst(request(5, { incarnation: 2 })));
  t.false(filter.isFirst(request(5, { incarnation: 2 })));
  filter.forget(7);
  t.true(filter.isFirst(request(5, { incarnation: 2 })));
});

test('requests without an id are always accepted', (t) => {
  const filter = new DuplicateFilter();

  t.true(filter.isFirst(request(0)));
  t.true(filter.isFirst(request(0)));
});
