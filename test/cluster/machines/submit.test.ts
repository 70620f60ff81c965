/**
 * Tests `submit()` with idempotency keys (`once`), large results and errors. A keyed command is one
 * with an idempotency key, and its record is the stored result that a retry receives. Records have
 * their own space, separate from the store's keys. `status()` reports the bytes of ordinary writes'
 * records as `onceBytes`.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { createCluster, onceRange, openStore, outside } from '../../../src/index.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';

const stateMachine = new URL('../fixtures/ticket-machine.ts', import.meta.url);
const usual = { stateMachine, size: 1, threads: 0, requestTimeoutMs: 60_000 };
const open = (options = {}) => createCluster({ ...usual, ...options });
const numberOf = ({ result }): number => Number(result);
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);
/** The form in which the stored logs of 0.5.0 and earlier contain an idempotency key. */
const asOldClient = (key: string) => ({ once: { session: `once/${key}`, serial: 1 } });

test('keyed commands keep their order, and each state machine has its own keys', async (t) => {
  await using cluster = await open({ machines: { other: stateMachine }, sessionsMax: 1 });
  await cluster.set('key', 1, { once: 'b' });

  const firsts = await Promise.all(
    ['a', undefined, 'b', 'a'].map((once) => cluster.submit(0, once && { once })),
  );

  t.deepEqual(firsts.map(numberOf), [1, 2, 3, 1]);
  t.deepEqual(await cluster.submit(0, { once: 'a' }), firsts[0]);
  t.like(await cluster.machine('other').submit(0, { once: 'b' }), { result: '1' });
  t.is(await cluster.count(onceRange), 4);
});

for (const options of [undefined, { timeoutMs: 60_000 }, { once: 'key' }]) {
  const call = `submit(command, ${JSON.stringify(options)})`;

  test(`${call} is rejected inside a transaction`, async (t) => {
    await using cluster = await open();

    const error = await t.throwsAsync(
      cluster.transaction(async (tx) => {
        await tx.get('key');
        await cluster.submit(0, options);
      }),
    );

    t.like(error, { code: 'RAFT_INVALID_OPTION' });
    t.regex(error.message, /submit\(\) was called inside a transaction/);
    t.is(await cluster.query(), 0);
  });

  test(`${call} is applied in order if a transaction’s callback starts it with outside()`, async (t) => {
    await using cluster = await open();
    let submits = [];

    await cluster.transaction(async (tx) => {
      await tx.get('key');
      submits = outside(() => [cluster.submit(0, options), cluster.submit(0)]);
    });

    t.deepEqual((await Promise.all(submits)).map(numberOf), [1, 2]);
  });
}

test('reusing a key for a different command is rejected, unless their fingerprints match', async (t) => {
  await using cluster = await open();
  const once = { key: 'described', fingerprint: 'order' };
  await cluster.submit(1, { once: 'bare' });
  const first = await cluster.submit(1, { once });

  for (const key of ['bare', 'described']) {
    const error = await t.throwsAsync(cluster.submit(2, { once: key }));
    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { outcome: 'rejected' } });
  }

  t.deepEqual(await cluster.submit(2, { once }), first);
  t.is(await cluster.query(), 2);
});

test("a command's record lasts for its ttlMs, or else for sessionTtlMs but at least a day @slow", async (t) => {
  const dayMs = 86_400_000;
  for (const [sessionTtlMs, ttlMs, days] of [
    [dayMs, 3 * dayMs, 3],
    [7 * dayMs, undefined, 7],
    [7 * dayMs, dayMs, 1],
    [60_000, undefined, 1],
  ]) {
    await using cluster = await open({ sessionTtlMs });

    await cluster.submit(0, { once: { key: 'k', ttlMs } });

    const { value: key } = await cluster.keys(onceRange).next();
    t.is(Math.round((await cluster.ttl(key)) / dayMs), days);
  }
});

for (const codec of ['balsa', 'json', 'bytes']) {
  test(`a maximum-size result is recorded, works with 0.5.0-style keys, and survives a backup (${codec}) @slow`, async (t) => {
    const file = join(directoryOf(t), 'export.balsa');
    await using cluster = await open({ codec });
    const chars = cluster.options.valueBytesMax - 1;
    const once = 'k'.repeat(1_000);

    const first = await cluster.submit(chars, { once });
    const ofOld = await cluster.submit(0, asOldClient('old'));
    await cluster.exportSnapshot(file);

    t.is(first.result.length, chars);
    t.true((await cluster.submit(0, asOldClient(once))).result === first.result);
    t.deepEqual(await cluster.submit(0, { once: 'old' }), ofOld);
    await using restored = await open({ codec, restoreFrom: file });
    t.deepEqual(await restored.submit(chars, { once }), first);
    t.deepEqual([await cluster.query(), await restored.query()], [2, 2]);
  });
}

test('a retry receives a recorded 8 MiB result, although a node caches only 4 MiB of responses for each client @slow', async (t) => {
  await using cluster = await open({
    codec: 'json',
    entryBytesMax: 2 ** 24,
    valueBytesMax: 2 ** 23,
  });

  const results = await Promise.all(upTo(3).map(() => cluster.submit(2 ** 23 - 1, { once: 'k' })));

  t.deepEqual(results.map(numberOf), [1, 1, 1]);
});

test('an error from apply() or an oversized result is recorded, so a retry does not run the command again @slow', async (t) => {
  await using cluster = await open({ valueBytesMax: 64 });
  await t.throwsAsync(cluster.submit('no', { once: 'new' }));
  await t.throwsAsync(cluster.submit('no', asOldClient('old')));

  for (const options of [{ once: 'new' }, { once: 'old' }, asOldClient('new')]) {
    const error = await t.throwsAsync(cluster.submit('no', options), {
      message: /threw an error: no$/,
    });
    t.is(error.details.outcome, 'rejected');
  }

  for (let tries = 0; tries < 2; tries += 1) {
    const error = await t.throwsAsync(cluster.submit(4_096, { once: 'k' }), {
      message: /was applied, but its result is too large/,
    });
    t.like(await error.settle(), { done: true });
  }

  t.is(numberOf(await cluster.submit(4_095, { once: { key: 'other', fingerprint: 1 } })), 2);
});

test('the onRepeat callback is called when a retry receives a recorded error, but not for the first failure', async (t) => {
  await using cluster = await open();
  let repeats = 0;
  const once = { key: 'k', onRepeat: () => (repeats += 1) };

  for (const expected of [0, 1]) {
    await t.throwsAsync(cluster.submit('no', { once }));
    t.is(repeats, expected);
  }
});

test('when records fill their space and the store, new keyed commands fail but retries work @slow', async (t) => {
  await using cluster = await open({ storeBytesMax: 2 ** 20, dataDir: directoryOf(t) });
  const fitting = Math.ceil((65 * 2 ** 20) / 500_000);
  for (const at of upTo(fitting)) await cluster.submit(500_000, { once: `${at}` });

  await t.throwsAsync(cluster.submit(0, { once: 'more' }), { message: /delete\(onceRange\)/ });

  t.is(numberOf(await cluster.submit(500_000, { once: '3' })), 3);
  t.is(await cluster.query(), fitting);
  const [full, thrown] = await Promise.all(
    [cluster.set('k', 1), cluster.submit('no')].map((call) => t.throwsAsync(call)),
  );
  t.notRegex(full.message, /RangeError/);
  t.is(thrown.cause.name, 'RangeError');
  await cluster.delete(onceRange);
  t.is(numberOf(await cluster.submit(0, { once: 'more' })), fitting + 1);
});

test('records of keyed commands take no space from keys, and a full store accepts small keyed commands @slow', async (t) => {
  await using cluster = await open({ storeBytesMax: 2 ** 16 });
  await cluster.set('a', 'x'.repeat(65_000));

  await Promise.all(upTo(2_000).map((at) => cluster.submit(100, { once: `${at}` })));

  await t.throwsAsync(cluster.submit('x'.repeat(2_000), { once: 'long' }), {
    code: 'RAFT_OVERLOADED',
  });
  await cluster.delete('a');
  await t.notThrowsAsync(cluster.set('b', 'x'.repeat(65_000)));
});

const smallStore = { storeBytesMax: 2 ** 16 };

/** Opens a store whose command records are many times larger than its size limit. */
async function openWithRecords(options = smallStore) {
  const cluster = await open(options);
  await Promise.all(upTo(100).map((at) => cluster.submit(4_000, { once: `${at}` })));
  return cluster;
}

test('an export with many records of commands is restored under the same limit @slow', async (t) => {
  const restoreFrom = join(directoryOf(t), 'export.balsa');
  await using cluster = await openWithRecords();
  await cluster.exportSnapshot(restoreFrom);

  await using restored = await open({ ...smallStore, restoreFrom });

  t.is(numberOf(await restored.submit(4_000, { once: '7' })), 7);
  await t.notThrowsAsync(restored.set('key', 1));
});

test("a full store's error blames its keys, not the records, which have separate space @slow", async (t) => {
  await using cluster = await openWithRecords();
  await cluster.set('user/1', 'x'.repeat(65_000));

  const { message } = await t.throwsAsync(cluster.set('user/2', 'x'.repeat(1_000)));

  t.notRegex(message, /onceRange/);
  t.regex(message, /About (99|100)% .* 'user\/'/);
});

test("status() reports onceBytes below storeBytes, even when the records of commands exceed the store's limit @slow", async (t) => {
  await using cluster = await openWithRecords();

  await cluster.set('key', 1, { once: 'plain' });

  await until(() => cluster.status().nodes[0].onceRecords === 101);
  const [{ onceBytes, storeBytes }] = cluster.status().nodes;
  t.true(onceBytes > 0 && onceBytes < storeBytes, `${onceBytes} of ${storeBytes}`);
});

test('with a full disk, a short keyed command is accepted and its retry gets a response @slow', async (t) => {
  await using cluster = await open({ dataDir: directoryOf(t) });
  await cluster.submit(0, { once: 'a' });
  await cluster.disk('n1', { freeBytes: 0 });
  await t.throwsAsync(async () => {
    for (const at of upTo(10_000)) await cluster.set(`${at}`, 'x'.repeat(10_000));
  });

  const [, ...results] = await Promise.all([
    t.throwsAsync(cluster.set('k', 1)),
    ...['a', 'b'].map((once) => cluster.submit(0, { once })),
  ]);

  t.deepEqual(results.map(numberOf), [1, 2]);
});

test('large results and error causes reach a client process of a shared store, through any node @slow', async (t) => {
  const options = { ...usual, size: 3, threads: 1, dataDir: directoryOf(t), shared: true };
  await using _host = await openStore(options);
  await using guest = await openStore(options);

  const results = await Promise.all(
    upTo(40).map((at) => guest.submit(500_000, at % 2 ? { once: `${at}` } : {})),
  );

  t.deepEqual(results.map(numberOf), upTo(40));
  for (const node of ['n1', 'n2', 'n3']) {
    const calls = [
      guest.submit('a', { node }),
      guest.submit('é'.repeat(9_000), { node, once: node }),
      guest.query('c', { node }),
    ];
    const causes = await Promise.all(calls.map((call) => call.catch(({ cause }) => cause)));
    t.deepEqual(
      causes.map(({ message }) => message[0]),
      ['a', 'é', 'c'],
    );
    for (const cause of causes) {
      t.like(cause, { name: 'RangeError', code: 'NO', cause: { message: 'deeper' } });
      t.regex(cause.stack, /at refuse .*ticket-machine\.[jt]s:\d+/);
    }
  }
});

test('if the leader crashes before a client has received large results and an error, the new leader delivers them @slow', async (t) => {
  await simulateEach({ seeds: [1], stateMachine, retry: true, faults: 'none' }, async (sim) => {
    await sim.run('a', (store) => store.set('begins', 1));
    const { leaderId } = sim.cluster.status();
    const deaf = sim.cluster.link({ between: { from: 'nodes', to: 'a' }, lossRate: 1 });
    const burst = sim.run('a', (store) =>
      Promise.all([
        store.submit('no').catch(({ cause }) => cause?.name),
        ...upTo(30).map((at) =>
          store.submit(400_000, at % 2 ? { once: `${at}` } : {}).then(numberOf),
        ),
      ]),
    );
    await sleep(1_000);
    t.is(await sim.cluster.query(), 11, 'the rest waits until the client has read 4 MiB');

    await sim.cluster.crash(leaderId, { restart: false });
    deaf[Symbol.dispose]();

    t.deepEqual(await burst, ['RangeError', ...upTo(30)]);
  });
});
