/**
 * Tests the dashboard's value editor: which values it can show as editable text (a draft), and what
 * saving a draft stores.
 */
import test, { type ExecutionContext } from 'ava';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { draftOf } from '../../../src/lab/live/store/drafts.ts';
import { openKey, saveKey } from '../../../src/lab/live/store/key-changes.ts';

async function open(t: ExecutionContext): Promise<Cluster> {
  const cluster = await createCluster({ size: 1, threads: 0 });
  t.teardown(() => cluster.close());
  return cluster;
}

async function edit(cluster: Cluster, key: string, change: (text: string) => string) {
  const { revision, draft } = await openKey(cluster, key);
  return await saveKey(cluster, { order: 'edit-key', key, revision, text: change(draft.text) });
}

test.serial(
  'editing one digit of a value changes only that digit, and preserves types such as BigInt, Map and Date',
  async (t) => {
    const cluster = await open(t);
    const valuesWith = (digit: number): unknown[] => [
      digit,
      `${digit}`,
      `{"a": ${digit}\n`,
      `${digit}\r\n\u202e`,
      BigInt(digit) * 10n ** 30n,
      new Map([[Number.NaN, digit]]),
      { digit, at: new Date(0), none: undefined, bytes: Uint8Array.of(0), big: 2 ** 60 },
      [digit, -0, 0.1 + 0.2],
    ];

    for (const [at, value] of valuesWith(5).entries()) {
      await cluster.set('k', value);
      await edit(cluster, 'k', (text) => text.replace('5', '8'));
      t.deepEqual(await cluster.get('k'), valuesWith(8)[at]);
    }
  },
);

test.serial(
  'a value is read-only if it is too long, or cannot be represented exactly as text',
  async (t) => {
    const cluster = await open(t);
    const shared = { a: 1 };
    const cycle: unknown[] = [];
    cycle.push(cycle);
    const long = ['x'.repeat(16_001), new Array(9_000).fill(1)];

    for (const value of [...long, [shared, shared], cycle, new Error('far'), new Array(3)]) {
      const { revision } = await cluster.set('k', value);
      t.is((await openKey(cluster, 'k')).draft.form, 'read-only');
      await t.throwsAsync(edit(cluster, 'k', String), { message: /read-only, because/ });
      t.like(await cluster.entry('k'), { revision });
    }
    t.is(draftOf({ id: 2 ** 63 }, 'json').form, 'read-only');
    t.is(draftOf([-1e21], 'json').form, 'read-only');
    t.is(draftOf({ atMicroseconds: 1_700_000_000_000_000 }, 'json').form, 'json');
    t.is(draftOf({ $balsa: 0.1 + 0.2 }, 'json').form, 'json');
  },
);

test.serial('a draft with another type, a typo or a rounded number is not saved', async (t) => {
  const cluster = await open(t);
  await cluster.set('k', [1]);
  const cases = [
    ['"[1]"', /keep its type, array, .* string/],
    ['{}', /keep its type, array, .* object/],
    ['[\n  1,\n  two\n]', /line 3, character 3/],
    ['[9007199254740993]', /would store 9007199254740992/],
  ] as const;

  for (const [text, message] of cases) {
    const saving = edit(cluster, 'k', () => text);
    await t.throwsAsync(saving, { code: 'RAFT_INVALID_OPTION', message });
  }
  t.deepEqual(await cluster.get('k'), [1]);
});

test.serial('an edited key stays attached to its lease', async (t) => {
  const cluster = await open(t);
  await using lease = await cluster.lease({ ttlMs: 60_000 });
  await cluster.set('k', 1, { leaseId: lease.id });

  t.true((await openKey(cluster, 'k')).hasLease);
  await edit(cluster, 'k', () => '2');
  t.like(await cluster.entry('k'), { value: 2, leaseId: lease.id });
});

test.serial('opening a key with a TTL shows the remaining time, and no lease', async (t) => {
  const cluster = await open(t);
  await cluster.set('k', 1, { ttlMs: 3_600_000 });

  const { hasLease, ttlMs = Infinity } = await openKey(cluster, 'k');
  t.false(hasLease);
  t.true(ttlMs <= 3_600_000);
});

test.serial(
  'saving fails if the key was changed or deleted meanwhile, or belongs to a queue',
  async (t) => {
    const cluster = await open(t);
    const { revision } = await cluster.set('k', 1);
    const order = { order: 'edit-key', key: 'k', revision, text: '2' } as const;
    const overtaken = {
      entry: (key: string) => cluster.entry(key).finally(() => cluster.set(key, 7)),
      set: cluster.set.bind(cluster),
    };

    await t.throwsAsync(saveKey(overtaken as Cluster, order), { message: /has changed/ });
    t.is(await cluster.get('k'), 7);
    await cluster.delete('k');
    await t.throwsAsync(saveKey(cluster, order), { message: /no longer exists/ });
    await t.throwsAsync(saveKey(cluster, { ...order, key: 'balsa-queue/starts/q' }), {
      message: /part of a job queue/,
    });
    t.is(await cluster.count(), 0);
  },
);
