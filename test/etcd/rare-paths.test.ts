/**
 * Tests rare cases of the etcd-backed store against a simulated etcd: range reads that span several
 * pages, conditional writes that race with another writer, and lost messages during writes, lock
 * releases and watches.
 */
import test from 'ava';
import { all, codeOf } from '../api/suite/stage.ts';
import { DrivenEtcd } from './simulated/driven.ts';

test.serial(
  'after a scan of very large values, the page size grows again, so 100 small values take only two requests',
  async (t) => {
    const etcd = new DrivenEtcd();
    const store = etcd.client({}, { pageBytesMax: 100_000 }).store();
    const entriesOf = (prefix: string, count: number, value: string): [string, string][] =>
      Array.from({ length: count }, (_, at) => [`${prefix}${at}`, value]);
    await etcd.until(store.setMany(entriesOf('large/', 2, 'x'.repeat(100_000))));
    await etcd.until(store.setMany(entriesOf('small/', 100, 'x')));
    await etcd.until(all(store.entries({ prefix: 'large/' })));
    let requests = 0;
    etcd.before = () => {
      requests += 1;
    };

    const entries = await etcd.until(all(store.entries({ prefix: 'small/' })));

    t.deepEqual([entries.length, requests], [100, 2]);
  },
);

// `once` is the option for an idempotency key. The entry must match the result's revision so that a
// watch that starts at that revision misses no change.
for (const [name, write] of Object.entries({
  'set() with ifAbsent and once': (store) => store.set('a', 1, { ifAbsent: true, once: 'k' }),
  'cas() with a long expected value': (store) => store.cas('a', 'x'.repeat(20_000), 1),
})) {
  test.serial(
    `if the condition of ${name} is false while another client keeps writing the key, the result contains the entry as of result.revision`,
    async (t) => {
      const etcd = new DrivenEtcd();
      const store = await etcd.until(etcd.client().open());
      await etcd.until(store.set('a', 0));
      const versions = new Map([[etcd.keys.revision, 1]]);
      // Another program writes the key before each request.
      etcd.before = () => {
        etcd.write({ put: { key: Buffer.from('a'), ignoreValue: true } });
        versions.set(etcd.keys.revision, versions.size + 1);
      };

      const result = await etcd.until(write(store));

      const [, version] = [...versions].findLast(([revision]) => revision <= result.revision);
      t.like(result, { succeeded: false, entry: { version } });
      if (name.endsWith('once')) t.deepEqual(await etcd.until(write(store)), result);
    },
  );
}

test.serial('a lock release that timed out can be retried, and then frees the lock', async (t) => {
  const etcd = new DrivenEtcd();
  const client = etcd.client();
  const store = client.store();
  const lock = await etcd.until(store.lock('l', { ttlMs: 600_000 }));
  client.hazards.add(() => Infinity);
  t.is(await etcd.until(codeOf(() => lock.release())), 'RAFT_TIMEOUT');
  client.hazards.clear();

  await etcd.until(lock.release());

  t.deepEqual(await etcd.until(store.locks()), []);
});

test.serial(
  "if expire() finds no key and the response to storing its idempotency record is lost, the outcome is 'unknown'",
  async (t) => {
    const etcd = new DrivenEtcd();
    const client = etcd.client();
    const store = await etcd.until(client.open({ exactlyOnce: true }));
    const expire = () => store.expire('a', 60_000, { once: 'k' });
    // The first transaction finds that the key is missing. The second one records that.
    let responses = 0;
    client.hazards.add((way, method) => {
      if (way === 'response' && method === 'txn') responses += 1;
      return responses > 1 ? Infinity : 0;
    });

    const error = await t.throwsAsync(etcd.until(expire()));
    client.hazards.clear();

    t.like(error, { details: { outcome: 'unknown', once: 'k' } });
    t.deepEqual(await etcd.until(error.settle()), { done: false, revision: undefined });
    await etcd.until(store.set('a', 1));
    t.false(await etcd.until(expire()));
  },
);

test.serial(
  'count() with reverse includes all keys of a range that is read in several pages',
  async (t) => {
    const etcd = new DrivenEtcd();
    const store = etcd.client({}, { pageKeys: 1 }).store({ separateLocks: true });
    await etcd.until(store.setMany([...'abcdefghij'].map((key) => [key, 1])));
    const count = (reader) => reader.count({ prefix: '' }, { reverse: true });

    t.is(await etcd.until(count(store)), 10);
    t.is(await etcd.until(store.transaction(count)), 10);
  },
);

test.serial(
  'a watch that took 30 seconds to open still detects a hung stream quickly',
  async (t) => {
    const etcd = new DrivenEtcd();
    const client = etcd.client();
    const store = await etcd.until(client.open());
    const endMs = etcd.clock.nowMs() + 30_000;
    let responses = 0;
    // After the outage, the first reply confirms the watch, and the second one is lost.
    client.hazards.add((way, method) => {
      if (way !== 'response' || method !== 'watch') return 0;
      return etcd.clock.nowMs() < endMs || ++responses === 2 ? Infinity : 0;
    });
    await using watch = store.watch('a', { since: etcd.keys.revision });
    const changed = watch.next();
    await etcd.pass(40_000);

    await etcd.until(store.set('a', 1));
    await etcd.until(changed);

    t.true(responses > 2 && etcd.clock.nowMs() < endMs + 15_000);
    await etcd.until(store.close());
  },
);
