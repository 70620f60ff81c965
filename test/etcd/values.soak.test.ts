/**
 * Tests values on a real etcd that an earlier release or another application has written, and `cas`
 * with large values.
 */
import { openStore } from '../../src/index.ts';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile(quickEtcd);
const patient = { requestTimeoutMs: 60_000 };

async function putBytes(key: string, hex: string): Promise<void> {
  await using raw = await openStore(urlOf(await etcd()), { ...patient, codec: 'bytes' });
  await raw.set(key, Buffer.from(hex, 'hex'));
}

for (const exactlyOnce of [false, true]) {
  const open = async () => await openStore(urlOf(await etcd()), { ...patient, exactlyOnce });
  const how = exactlyOnce ? 'with exactlyOnce' : 'without exactlyOnce';

  withEtcd(
    `cas() matches a value that is stored in an earlier release's encoding, ${how}`,
    async (t) => {
      await using store = await open();
      await putBytes('map', '06ff0f3b22016149023a02');

      const other = await store.cas('map', new Map([['a', 2]]), 'wrong');
      const same = await store.cas('map', new Map([['a', 1]]), 'right');

      t.like(other, { succeeded: false, entry: { value: new Map([['a', 1]]) } });
      t.true(same.succeeded);
      t.is(await store.get('map'), 'right');
    },
  );

  withEtcd(
    `cas() works if the expected and new values together exceed etcd's request size, ${how}`,
    async (t) => {
      await using store = await open();
      const [first, second] = ['a', 'b'].map((letter) => letter.repeat(2 ** 20));
      await store.set('large', first);

      const results = await Promise.all([1, 2].map(() => store.cas('large', first, second)));

      t.deepEqual(results.map(({ succeeded }) => succeeded).sort(), [false, true]);
      t.true((await store.get('large')) === second);
    },
  );
}

withEtcd(
  "get() of an undecodable value fails with an error that names the key, and writes to the key don't throw",
  async (t) => {
    await using store = await openStore(urlOf(await etcd()), patient);
    await putBytes('broken', '06ffff');

    t.like(await t.throwsAsync(store.get('broken')), { details: { key: 'broken' } });
    const refused = { succeeded: false, entry: { key: 'broken', value: undefined } };
    t.like(await store.cas('broken', 1, 2), refused);
    t.like(await store.set('broken', 1, { ifAbsent: true }), refused);
    t.like(await store.delete('broken', { ifRevision: 1 }), refused);
    t.true((await store.set('broken', 1)).succeeded);
  },
);
