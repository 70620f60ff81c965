/**
 * Tests the dashboard's console, in which a user types commands such as `get`, `set` and `watch`.
 */
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { Console } from '../../../src/lab/live/console.ts';

test.serial(
  'get, set, increment, keys and delete run on the chosen node and return their results as text',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0 });
    using terminal = new Console(cluster, () => {});
    const { revision } = await cluster.delete('none');
    const lines = [
      ['set x {"a": [1, 2]}', `OK (revision ${revision + 1})`],
      ['get x', '{ a: [ 1, 2 ] }'],
      ['set "two words" it is text', `OK (revision ${revision + 2})`],
      ['get "two words"', "'it is text'"],
      ['get nobody', 'Key nobody does not exist.'],
      ['increment n', '1'],
      ['increment n 5', '6'],
      ['keys', `n = 6\n"two words" = 'it is text'\nx = { a: [ 1, 2 ] }`],
      ['keys t*', `"two words" = 'it is text'`],
      ['delete x', 'OK'],
      ['delete x', 'Key x does not exist.'],
    ] as const;

    for (const [line, expected] of lines) t.is(await terminal.run('n1', line), expected, line);

    for (const line of ['set x', 'get', 'fly', 'constructor']) {
      await t.throwsAsync(terminal.run('n1', line), { code: 'RAFT_INVALID_OPTION' }, line);
    }
  },
);

test.serial(
  'an ambiguous or malformed command is rejected with the reason, and leaves the store unchanged',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0 });
    using terminal = new Console(cluster, () => {});
    const cases = [
      ['set x {"a": 1', /At its end.*ends unexpectedly/],
      ['set x [1,,2]', /character 4.*comma/],
      ['set x {"a": 1 "b": 2}', /character 9.*comma/],
      ['set x [01]', /character 3.*not valid JSON/],
      ['set x {"a": 1, "a": 2}', /repeats the key "a"/],
      ["set x 'paid'", /single or curly quote/],
      ['set x 1e400', /would store Infinity/],
      ['set x [1e-400]', /would store 0/],
      ['set x {"a": [0.12345678901234567890123]}', /exactly/],
      ['set x 1.10', /ambiguous/],
      ['set x Infinity', /ambiguous.*{"\$balsa":"Number","value":"Infinity"}/],
      ['set x two words', /ambiguous/],
      ['set my key {"a":1}', /ambiguous/],
      ['set "my key 1', /closing quote/],
      ['set "my"key 1', /closing quote/],
      ['set “my key” 1', /curly quote/],
      ['set "a\\b\\c" 1', /backslash/],
      ['delete my key', /one key/],
      ['delete user/*', /accept a prefix/],
      ['increment my key', /'key' is not a number/],
      ['increment n 0x10', /not a number/],
      ['increment n 9007199254740993', /exactly/],
      ['increment n 1e400', /exactly/],
      ['unwatch x', /all watches/],
      ['set balsa-queue/starts/q 1', /Queues panel/],
      ['increment balsa-cache/v1/c/n', /Caches panel/],
      ['delete "\\udcff\\udcff\\udcffonce/a"', /--once-records/],
    ] as const;

    for (const [line, message] of cases) {
      await t.throwsAsync(terminal.run('n1', line), { code: 'RAFT_INVALID_OPTION', message }, line);
    }
    t.is(await cluster.count(), 0);
  },
);

test.serial(
  'a key with special characters can be typed exactly as "keys" prints it, and set keeps its lease',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0 });
    using terminal = new Console(cluster, () => {});
    await using lease = await cluster.lease({ ttlMs: 60_000 });
    const keys = ['', '"', "'a'", 'a b', 'a*', 'a\n', 'a\u202e', "it's"];
    for (const key of keys) await cluster.set(key, 1, { leaseId: lease.id });

    for (const line of (await terminal.run('n1', 'keys')).split('\n')) {
      await terminal.run('n1', `set ${line.replace(/ = 1$/, ' 2')}`);
    }

    for (const key of keys) t.like(await cluster.entry(key), { value: 2, leaseId: lease.id });
    t.is(await cluster.count(), keys.length);
  },
);

test.serial('with the bytes codec, set stores text as UTF-8', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0, codec: 'bytes' });
  using terminal = new Console(cluster, () => {});
  const cases = [
    ['grüß', 'grüß'],
    ['1.10', '1.10'],
    ['"{\\"a\\": 1}"', '{"a": 1}'],
    ['{"$balsa":"Buffer","value":"aGk="}', 'hi'],
  ] as const;

  for (const [typed, text] of cases) {
    await terminal.run('n1', `set k ${typed}`);
    t.deepEqual(await cluster.get('k'), Buffer.from(text));
  }
  await t.throwsAsync(terminal.run('n1', 'set k {"a": 1}'), { message: /in double quotes/ });
});

test.serial('watch reports each set and delete under its prefix', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const changes: string[] = [];
  let end: () => void = () => {};
  const isTold = new Promise<void>((resolve) => (end = resolve));
  using terminal = new Console(cluster, (watched, change) => {
    if (changes.push(`${watched}: ${change}`) === 2) end();
  });

  for (const line of ['watch user/*', 'set other 0', 'set user/1 1', 'delete user/1']) {
    await terminal.run('n1', line);
  }
  await isTold;

  t.deepEqual(changes, [
    'watch user/* at n1: user/1 = 1',
    'watch user/* at n1: user/1 was deleted',
  ]);
});
