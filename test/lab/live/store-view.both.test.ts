/**
 * Tests the server side of the dashboard's store view: the queries for keys, locks, queues and
 * caches, and the commands that change them. Idempotency records are the stored results of calls
 * with `once`.
 */

import { once } from 'node:events';
import { openCache } from '../../../src/features/cache/index.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { dashboard } from '../../../src/lab/live/index.ts';
import { Growth } from '../../../src/lab/live/store/growth.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { countAll } from '../../support/whole-store.ts';
import { type StoreClient, storeClient } from './store-client.ts';

async function open(t, options = {}): Promise<{ cluster: Cluster; page: StoreClient }> {
  const cluster = await createCluster({ size: 1, threads: 0, ...options });
  t.teardown(() => cluster.close());
  await countAll(cluster);
  return { cluster, page: storeClient((await dashboard(cluster)).url) };
}

function numbered(count: number, keyOf: (at: number) => string): [string, number][] {
  return Array.from({ length: count }, (_, at) => [keyOf(at), at]);
}

async function allKeys(page: StoreClient, prefix: string): Promise<string[]> {
  const keys: string[] = [];
  let from: string | undefined;
  do {
    const { rows, next } = await page.ask('keys', { prefix, from });
    keys.push(...rows.map(({ key }) => key));
    from = next;
  } while (from !== undefined);
  return keys;
}

test.serial(
  'the sizes shown for prefixes, idempotency records and queues add up to the size of the store @slow',
  async (t) => {
    const { cluster, page } = await open(t);
    // More keys than the server scans in one batch.
    await cluster.setMany(numbered(4_500, (at) => `user/${at}/name`));
    await cluster.set('sess:1', 'x'.repeat(9_000), { ttlMs: 3_600_000 });
    await cluster.set('plain', 1, { once: 'first' });
    await cluster.set('gone/1', 1);
    await cluster.delete('gone/1');
    await openQueue(cluster, 'a:b/c').add('x'.repeat(2_000));

    const { rows } = await page.ask('prefixes', { prefix: '' });
    const users = await page.ask('prefixes', { prefix: 'user/' });

    t.like(rows, [
      { kind: 'prefix', prefix: 'user/', keys: 4_500 },
      { kind: 'prefix', prefix: 'sess:', keys: 1 },
      { kind: 'queue', name: 'a:b/c' },
      { kind: 'once', keys: 1 },
      { kind: 'leaves', keys: 1 },
    ]);
    t.is(rows.length, 5);
    const sum = rows.reduce((all, { bytes }) => all + bytes, 0);
    await until(() => cluster.status().nodes[0].storeBytes === sum);
    t.like(users.rows.at(-1), { kind: 'rest', keys: 4_480 });
    t.like((await page.ask('overview', {})).space, [
      { resource: 'bytes', used: sum, max: 1.75 * 2 ** 30 },
      { resource: 'keys', max: 2 ** 23 },
      { resource: 'memory' },
    ]);
  },
);

test.serial(
  "paging through a prefix returns each key once, and hides balsa's internal keys",
  async (t) => {
    const { cluster, page } = await open(t);
    const own = ['', 'a', ...numbered(60, (at) => `ü/${at}`).map(([key]) => key), '\udcff'];
    await cluster.setMany(own.map((key) => [key, 1]));
    await cluster.set('a', 2, { once: 'pay/1' });
    await openQueue(cluster, 'mails').add(1);
    await openQueue(cluster, 'mails').pause();

    const { rows } = await page.ask('prefixes', { prefix: '' });
    const { prefix } = rows.find(({ kind }) => kind === 'once');
    const records = await page.ask('keys', { prefix });

    t.deepEqual(await allKeys(page, ''), own.toSorted());
    t.is((await allKeys(page, 'ü/1')).length, 11);
    t.deepEqual(await allKeys(page, 'none'), []);
    t.like(records.rows, [{ kind: 'once', label: 'pay/1' }]);
    t.false((await page.order({ order: 'delete-key', key: records.rows[0].key })).isDone);
  },
);

test.serial('a key is shown with its value, its size and its TTL', async (t) => {
  const { cluster, page } = await open(t);
  const lease = await cluster.lease();
  const cycle = { n: 1n, set: new Set(['a']) };
  await cluster.set('a', Object.assign(cycle, { cycle }), { ttlMs: 3_600_000 });
  await cluster.set('b', 'x'.repeat(300_000), { leaseId: lease.id });

  const [a, b] = (await page.ask('keys', { prefix: '' })).rows;

  t.regex(a.preview, /n: 1n, set: Set\(1\) \{ 'a' \}, cycle: \[Circular/);
  t.true(a.ttlMs > 3_500_000 && a.ttlMs <= 3_601_000);
  t.like(b, { preview: undefined, ttlMs: undefined, hasLease: true });
  t.true(b.valueBytes >= 300_000 && b.valueBytes < 300_016);
  t.is((await page.ask('value', { key: 'b' })).length, 100_001);
});

test.serial(
  'break-lock releases a lock only if it still has the holder that was shown',
  async (t) => {
    const { cluster, page } = await open(t);
    await cluster.lock('a');
    const first = await cluster.lock('b');
    const second = cluster.lock('b');
    await until(async () => (await cluster.locks())[1].waiters === 1);

    const { rows, count } = await page.ask('locks', { prefix: '' });
    const order = { order: 'break-lock', name: 'b', token: rows[0].token } as const;
    t.true((await page.order(order)).isDone);
    const held = await second;

    const holder = `${process.pid} this application`;
    t.like(rows, [{ name: 'b', holder, waiters: 1, waiting: [holder] }, { name: 'a' }]);
    t.is(count, 2);
    await until(() => first.signal.aborted);
    t.like(await page.order(order), { isDone: false });
    t.false(held.signal.aborted);
    t.is((await page.ask('locks', { prefix: 'a' })).count, 1);
  },
);

test.serial(
  'failed jobs are listed with their errors, and can be retried or removed',
  async (t) => {
    const { cluster, page } = await open(t);
    const queue = openQueue(cluster, 'mails');
    await queue.addMany([{ to: 'a' }, { to: 'b' }], { attemptsMax: 1 });
    const worker = queue.work(() => Promise.reject(new RangeError('no mailbox')));
    await once(worker, 'failed');
    await until(async () => (await queue.counts()).failed === 2);
    await worker.close();

    const { rows } = await page.ask('jobs', { queue: 'mails', state: 'failed' });
    const [a, b] = rows.map(({ id }) => ({ queue: 'mails', id }));
    t.true((await page.order({ order: 'retry-job', ...a })).isDone);
    // The job is waiting now, so a removal based on its earlier state must fail.
    t.false((await page.order({ order: 'remove-job', ...a, state: 'failed' })).isDone);
    t.true((await page.order({ order: 'remove-job', ...b, state: 'failed' })).isDone);
    const [key] = await allKeys(page, 'balsa-queue/v1/mails/waiting/');
    t.false((await page.order({ order: 'delete-key', key })).isDone);
    // Deleting this key would end the pause without notifying any worker.
    await queue.pause();
    t.false((await page.order({ order: 'delete-key', key: 'balsa-queue/rules/mails' })).isDone);

    t.like(rows, [{ preview: "{ to: 'a' }", error: 'RangeError: no mailbox', attempts: 1 }]);
    t.like((await page.ask('queues', {})).rows, [{ name: 'mails', waiting: 1, failed: 0 }]);
  },
);

test.serial(
  'a cache is shown with its statistics and can be cleared, and its keys are hidden from the key list',
  async (t) => {
    const { cluster, page } = await open(t);
    const cache = openCache(cluster, 'a/b', { bytesMax: 2 ** 20 });
    await cluster.setMany([...numbered(25, (at) => `a${at}`), ['z', 1]]);
    await Promise.all(numbered(40, String).map(([key]) => cache.set(key, key)));
    for (const key of ['1', '2', '3', 'none']) await cache.get(key);
    const stats = await cache.stats();

    const { rows } = await page.ask('caches', {});
    const [key] = await allKeys(page, 'balsa-cache/v1/');

    t.like(rows, [{ name: 'a/b', ...stats, entries: 40, bytesMax: 2 ** 20, hitRatio: 0.75 }]);
    t.is((await allKeys(page, '')).length, 26);
    t.like((await page.ask('prefixes', { prefix: 'balsa-cache/' })).rows, [
      { kind: 'cache', name: 'a/b' },
    ]);
    t.false((await page.order({ order: 'delete-key', key })).isDone);
    t.true((await page.order({ order: 'clear-cache', name: 'a/b' })).isDone);
    t.deepEqual([await cache.get('1'), await countAll(cluster)], [undefined, 26]);
  },
);

test.serial(
  'a queue shows its workers, limits, progress and results, and supports pause, resume, retry and cancel',
  async (t) => {
    const { cluster, page } = await open(t);
    const queue = openQueue(cluster, 'q');
    const order = async (name: string, more = {}) =>
      (await page.order({ order: name, queue: 'q', ...more })).text;
    const jobs = async (state: string) =>
      (await page.ask('jobs', { queue: 'q', state, reverse: true })).rows;
    await queue.setLimits({ activeMax: 1 });
    for (const id of ['f1', 'f2', 'done', 'runs'])
      await queue.add(id, { id, attemptsMax: 1, keepMs: 3_600_000 });
    await using _ = queue.work(async (job) => {
      if (job.id.startsWith('f')) throw new Error(job.id);
      if (job.id === 'runs') await job.progress({ rows: 7 }).then(() => once(job.signal, 'abort'));
      return 'a.csv';
    });
    await until(async () => (await queue.job('runs')).progress);

    t.like(await jobs('failed'), [{ id: 'f2' }, { id: 'f1' }]);
    t.like(await jobs('completed'), [{ id: 'done', result: { preview: "'a.csv'" } }]);
    t.like(await jobs('active'), [{ id: 'runs', progress: { preview: '{ rows: 7 }' } }]);
    t.like((await page.ask('workers', { queue: 'q' })).rows, [{ pid: process.pid, active: 1 }]);
    t.regex(await order('pause-queue'), /was paused/);
    t.is(await order('retry-failed'), 'Retried 2 jobs.');
    t.is(await order('retry-failed'), 'There are no failed jobs to retry.');
    t.is(await order('cancel-job', { id: 'runs' }), 'The job was cancelled.');
    t.is(
      await order('cancel-job', { id: 'done' }),
      "Cannot cancel job 'done', because it has already finished or been removed.",
    );
    t.like((await page.ask('queues', {})).rows, [
      {
        waiting: 2,
        active: 0,
        completedTotal: 1,
        workers: 1,
        isPaused: true,
        limits: { activeMax: 1 },
      },
    ]);
    await order('resume-queue');
    await until(async () => (await queue.counts()).failed === 2);
  },
);

test.serial(
  'schedules of several queues are listed in pages, with their last and next run times',
  async (t) => {
    const { cluster, page } = await open(t);
    const queues = ['a', 'none', 'b/c'];
    const expected = ['a', 'b/c'].flatMap((queue) =>
      [...'0123456789/'].sort().map((name) => [queue, name]),
    );
    for (const [queue, name] of expected)
      await openQueue(cluster, queue).schedule(name, '0 3 1 1 *');
    await openQueue(cluster, 'b/c').schedule('9', '* * * * * *');
    const worker = openQueue(cluster, 'b/c').work(() => {});
    const [{ addedAt: dueAt }] = await once(worker, 'completed');
    await worker.close();

    const seen = [];
    let from: string | undefined;
    do {
      const { rows, next } = await page.ask('schedules', { queues, from });
      seen.push(...rows);
      from = next;
    } while (from !== undefined);

    t.deepEqual(
      seen.map(({ queue, name }) => [queue, name]),
      expected,
    );
    t.is(seen[0].lastAt, undefined);
    t.true(seen.at(-1).lastAt >= dueAt && seen.at(-1).nextAt === seen.at(-1).lastAt + 1_000);
  },
);

test.serial("with access: 'write', a page can change data but cannot inject a fault", async (t) => {
  const { cluster } = await open(t);
  const page = storeClient((await dashboard(cluster, { access: 'write' })).url);

  t.like(await page.order({ order: 'call', line: 'set k 1' }), { isDone: true });
  t.like(await page.order({ order: 'pause', node: 'n1' }), { isDone: false });
  await t.throwsAsync(dashboard(cluster, { access: 'write', hasClients: true }), {
    message: /hasClients/,
  });
  t.like(await page.order({ order: 'delete-key', key: 'k' }), { isDone: true });
});

test('the Growth helper reports how much a counter rose in about the last minute, and starts over if the counter is reset', (t) => {
  const growth = new Growth();
  const samples = [
    [0, 10],
    [30, 20],
    [60, 40],
    [95, 41],
    [96, 3],
    [100, 5],
    [500, 90],
  ];

  const seen = samples.map(([seconds, total]) =>
    growth.record('q', { atMs: 1_000 * seconds, total }),
  );

  t.deepEqual(
    seen.map(({ by, withinMs }) => [withinMs / 1_000, by]),
    [
      [0, 0],
      [30, 10],
      [60, 30],
      [65, 21],
      [0, 0],
      [4, 2],
      [0, 0],
    ],
  );
});

test.serial('a key that has changed since it was listed is not deleted', async (t) => {
  const { cluster, page } = await open(t);
  await cluster.set('a', 'seen');
  const deleteListed = ({ rows: [{ key, revision }] }) =>
    page.order({ order: 'delete-key', key, revision });
  const listed = await page.ask('keys', { prefix: '' });
  await cluster.set('a', 'new');

  t.regex((await deleteListed(listed)).text, /has changed/);
  t.is(await cluster.get('a'), 'new');
  t.true((await deleteListed(await page.ask('keys', { prefix: '' }))).isDone);
  t.false(await cluster.has('a'));
});

test.serial('an invalid query is rejected with the reason', async (t) => {
  const { page } = await open(t);

  await t.throwsAsync(page.ask('secrets', {}), { message: /part.*overview/ });
  await t.throwsAsync(page.ask('keys', { prefix: 7 }), { message: /prefix.*a string/ });
  await t.throwsAsync(page.ask('jobs', { queue: 'a', state: 'x' }), { message: /state/ });
});

soak('keys with special characters or raw bytes can be listed, read and deleted', async (t) => {
  const { cluster, page } = await open(t);
  const keys = ['', '\0', 'a\x1e*=', '[a]{"b":\n}', '%2F?#', '💩', Uint8Array.of(0xac, 0xed, 0, 5)];
  for (const key of keys) await cluster.set(key, Uint8Array.of(0, 255));

  const { rows } = await page.ask('keys', { prefix: '' });
  for (const { key } of rows) {
    t.is(await page.ask('value', { key }), 'Uint8Array(2) [ 0, 255 ]');
    t.true((await page.order({ order: 'delete-key', key })).isDone);
  }

  t.deepEqual([rows.length, await countAll(cluster)], [keys.length, 0]);
});

soak(
  'paging through queues returns each one once, even if its name contains special characters',
  async (t) => {
    const { cluster, page } = await open(t);
    const names = [...numbered(20, (at) => `q${at}`).map(([name]) => name), 'q/1', 'q%', 'q1-'];
    for (const name of names) await openQueue(cluster, name).add(1);

    const seen: string[] = [];
    let from: string | undefined;
    do {
      const { rows, next } = await page.ask('queues', { from });
      seen.push(...rows.map(({ name }) => name));
      from = next;
    } while (from !== undefined);

    t.deepEqual(seen.toSorted(), names.toSorted());
  },
);

soak('a full store is shown as full, and a key can still be deleted', async (t) => {
  const { cluster, page } = await open(t, { storeBytesMax: 2 ** 20 });
  const fill = async (): Promise<never> => {
    for (let at = 0; ; at += 1) await cluster.set(`k/${at}`, 'x'.repeat(2_000));
  };
  await t.throwsAsync(fill, { code: 'RAFT_OVERLOADED' });

  await until(async () => (await page.ask('overview', {})).space[0].ratio > 0.99);
  t.true((await page.order({ order: 'delete-key', key: 'k/0' })).isDone);
  t.false(await cluster.has('k/0'));
});
