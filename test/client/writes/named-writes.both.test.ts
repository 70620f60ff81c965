/**
 * Tests `once: { session, serial }`, which names a write so that it is applied only once, even if
 * the application retries it after a restart. The application chooses the session name, and gives
 * each write a serial number. The nodes remember a limited number of sessions, and of serial
 * numbers in each.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { WriteName } from '../../../src/api/store.ts';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { soak, test } from '../../support/soak.ts';

const name = (serial: number): { once: WriteName } => ({ once: { session: 'import', serial } });

test('a retry after a restart gets the original response and changes nothing @slow', async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'balsa-'));
  t.teardown(() => rmSync(dataDir, { recursive: true }));
  const before = await createCluster({ dataDir, threads: 0 });
  t.is(await before.increment('n', 1, name(1)), 1);
  const first = await before.atomic().increment('n', 10).set('a', 1).commit(name(2));
  await before.close();

  await using after = await createCluster({ dataDir });
  await after.set('a', 2);

  t.deepEqual(await after.atomic().increment('n', 10).set('a', 1).commit(name(2)), first);
  t.is(await after.increment('n', 1, name(1)), 1);
  t.is(await after.increment('n', 1, name(3)), 12);
  t.is(await after.get('a'), 2);
});

test('concurrent duplicates of a write are applied once', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const repeats = Array.from({ length: 100 }, (_, at) => {
    return cluster.increment('n', 1, name(1 + (at % 2)));
  });

  t.deepEqual([...new Set(await Promise.all(repeats))].sort(), [1, 2]);
  t.is(await cluster.get('n'), 2);
});

test('retrying a serial number that the nodes have forgotten fails with RAFT_SESSION_EXPIRED and is not applied', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0, outstandingMax: 4 });
  for (let serial = 1; serial <= 10; serial += 1) await cluster.increment('n', 1, name(serial));

  const error = await t.throwsAsync(cluster.increment('n', 1, name(1)));

  t.like(error, { code: 'RAFT_SESSION_EXPIRED', details: { outcome: 'unknown' } });
  t.is(await cluster.increment('n', 1, name(9)), 9);
  t.is(await cluster.get('n'), 10);
});

test('once is rejected unless it has a valid session name and a positive serial number', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const sessions = ['', 'é'.repeat(513), '\ud800'].map((session) => ({ session, serial: 1 }));
  for (const once of [{ session: 's' }, { serial: 1 }, name(0).once, ...sessions]) {
    const error = await t.throwsAsync(cluster.set('a', 1, { once: once as WriteName }));
    t.like(error, { code: 'RAFT_INVALID_OPTION' });
  }
  t.truthy(await cluster.set('a', 1, { once: { session: 'é'.repeat(512), serial: 1 } }));
});

soak(
  '3,000 writes with one session each are applied once, although only 1,000 sessions are kept',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0, sessionsMax: 1_000 });
    const pay = (order: number): Promise<number> =>
      cluster.increment('paid', 1, { once: { session: `${order}`, serial: 1 }, timeoutMs: 60_000 });

    const sums = await Promise.all(Array.from({ length: 3_000 }, (_, order) => pay(order)));

    // Concurrent writes may be applied in any order. The sums identify the first and the last.
    t.is(new Set(sums).size, 3_000);
    const error = await t.throwsAsync(pay(sums.indexOf(1)));
    t.like(error, { code: 'RAFT_SESSION_EXPIRED', details: { outcome: 'unknown' } });
    t.is(await pay(sums.indexOf(3_000)), 3_000);
    t.is(await cluster.get('paid'), 3_000);
  },
);
