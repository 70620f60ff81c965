/**
 * Tests that bursts of concurrent calls return correct results when the internal limits of the
 * nodes and clients, such as batch and page sizes, are made tiny. No faults are injected.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { gate } from '../../features/queue/helpers.ts';
import { seedsOf } from '../../support/seeds.ts';
import { openSmallQueue } from '../../support/small-limits.ts';
import { simulateEach } from './many-seeds.ts';

const count = 12;
const numbers = Array.from({ length: count }, (_, at) => at);
const all = (call) => Promise.all(numbers.map(call));
const keyOf = (prefix: string, at: number): string => `${prefix}${String(at).padStart(2, '0')}`;
const valueAt = (at: number): string => `${at} ${'x'.repeat(300)}`;

async function listOf(items) {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}

/** Makes bursts of concurrent calls of each kind, and asserts their results. */
async function bursts(store, name: string, prng: Prng): Promise<void> {
  const [todo, done] = [`${name}/todo/`, `${name}/done/`];
  const values = numbers.map(valueAt);
  const watch = store.watch({ prefix: todo });
  const first = watch.next();

  await all((at) => store.set(keyOf(todo, at), values[at]));
  assert.deepEqual(await store.getMany(numbers.map((at) => keyOf(todo, at))), values);
  const swaps = await all((at) => store.cas(keyOf(todo, at), 'other', 0));
  assert.ok(swaps.every(({ succeeded }) => !succeeded));
  const moves = await all(() => store.atomic().move({ prefix: todo, limit: 1 }, done).commit());
  assert.deepEqual(
    moves.map(({ moved }) => moved[0].value),
    values,
  );
  const entries = await listOf(store.entries({ prefix: done, reverse: true }));
  assert.deepEqual(entries.map(({ value }) => value).reverse(), values);
  assert.equal(await store.count({ prefix: `${name}/` }), count);

  const changes = [...(await first).value.changes];
  while (changes.length < 2 * count) changes.push(...(await watch.next()).value.changes);
  await watch.return();
  assert.deepEqual(
    changes.map(({ value }) => value),
    [...values, ...values.map(() => undefined)],
  );

  const locks = await all((at) => store.lock(keyOf(name, at)));
  assert.equal((await store.locks()).filter((lock) => lock.name.startsWith(name)).length, count);
  await Promise.all(locks.map((lock) => lock.release()));

  const queue = openSmallQueue(prng, store, name);
  await queue.addMany(numbers, { delayMs: 10 });
  const ran = [];
  const end = gate();
  const worker = queue.work(({ data }) => void (ran.push(data) === count && end.open()));
  await end;
  await worker.close();
  assert.deepEqual(ran, numbers);
}

test.serial(
  'bursts of calls from three clients return correct results with randomly chosen tiny limits',
  async (t) => {
    const seeds = seedsOf('small limits', { quick: 1, full: 400, first: 2 });

    const report = await simulateEach({ seeds, faults: 'none', hasSmallLimits: true }, (sim) =>
      Promise.all(
        ['a', 'b', 'c'].map((name) =>
          sim.run(name, (store) => bursts(store, name, new Prng(sim.seed))),
        ),
      ),
    );

    t.is(report.seeds, seeds.length);
  },
);
