/**
 * Tests that concurrent transactions are sent to the nodes in one batch (request). Also tests that
 * conflicts with large values do not use up the limited space for responses, which other calls in
 * the batch need.
 */
import { soak, test } from '../../support/soak.ts';
import { Simulated } from '../simulated.ts';

const keys = Array.from({ length: 100 }, (_, at) => `key/${at}`);

test('100 small concurrent transactions are sent in one request', async (t) => {
  using world = new Simulated();
  const store = world.reader;
  await world.run(store.set('ready', true));
  const { attempts } = store.counters;

  const add = (key: string) => store.transaction(async (tx) => tx.set(key, !(await tx.get(key))));
  await world.run(Promise.all(keys.map(add)));

  t.is(store.counters.attempts - attempts, 1);
  t.is(await world.run(store.count({ prefix: 'key/' })), 100);
});

soak(
  'transactions that conflict on large values succeed on retry, and a failed cas() or check() after them still returns its value',
  async (t) => {
    using world = new Simulated({}, { responseBytes: 2 ** 25, checkpointBytes: 2 ** 26 });
    const { reader: store, writer } = world;
    const long = new Uint8Array(500_000);
    const some = keys.slice(0, 36);
    await world.run(store.set('ready', true));
    let open = () => {};
    const gate = new Promise<void>((resolve) => (open = resolve));

    const transactions = some.map((key) =>
      store.transaction(async (tx) => {
        const { length } = (await tx.get<Uint8Array>(key)) ?? [];
        await gate;
        tx.set(key, length);
      }),
    );
    await world.run(Promise.all([...some, 'other'].map((key) => writer.set(key, long))));
    open();
    for (let left = 20; left > 0; left -= 1) await undefined;
    const swap = store.cas('other', 1, 2);
    const checked = store.atomic().check({ key: 'other', revision: 1 }).set('other', 2).commit();
    await world.run(Promise.all([swap, checked, ...transactions]));

    t.is((await swap).entry.value.length, long.length);
    t.is((await checked).entries[0].value.length, long.length);
    t.deepEqual(await world.run(store.getMany(some)), Array(36).fill(long.length));
  },
);
