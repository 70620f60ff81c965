/**
 * Tests `balsa get`, `set`, `delete`, `keys` and `watch` while an application runs the cluster. Two
 * tests cover `balsa status` on a full store, and `balsa migrate` under load.
 */
import { join } from 'node:path';
import { warnIfOutcomeUnknown } from '../../../src/cli/commands/store/write-outcome.ts';
import { createOutput } from '../../../src/cli/terminal/terminal.ts';
import { createCluster, onceRange, RaftError } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsa, lineWith, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { closedPlace, newPlace } from './stores.ts';

test.serial('get, set, keys, watch and delete work while the application is running', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const { revision } = await cluster.set('a', new Map([[1, 2n]]));

  const map = '{"$balsa":"Map","value":[[1,{"$balsa":"BigInt","value":"2"}]]}';
  t.deepEqual(await place.run('get', 'a'), { exitCode: 0, stdout: `${map}\n`, stderr: '' });
  t.is((await place.run('set', '--', '-b', '-x')).stdout, `${revision + 1}\n`);
  t.is(await cluster.get('-b'), '-x');
  t.is((await place.run('keys')).stdout, '-b\na\n');
  t.is((await place.run('delete', 'a')).stdout, '1\n');
  t.like(await place.run('get', 'a'), { exitCode: 4, stdout: '' });
  const watched = await place.run('watch', 'a', '--since', `${revision}`, '--limit', '1');
  t.is(watched.stdout, `{"type":"delete","key":"a","revision":${revision + 2}}\n`);
});

test.serial(
  'a command line that names no store, or would delete all keys, is rejected',
  async (t) => {
    const cases = [
      [['get', 'a'], /No store was specified\. Pass either --data-dir/],
      [['get', 'a', '--data-dir', 'a', '--store', 'etcd://a'], /--data-dir or --store, not both/],
      [['delete', '--data-dir', 'a'], /Specify what to delete: a key/],
      [['delete', '--prefix', '', '--data-dir', 'a'], /non-empty/],
      [['delete', '--prefix', '""', '--quoted', '--data-dir', 'a'], /non-empty/],
      [['delete', '--prefix', '', '--lt', 'b', '--data-dir', 'a'], /non-empty/],
      [['delete', '--gt', '', '--data-dir', 'a'], /--gt/],
      [['delete', '--gte', '""', '--quoted', '--data-dir', 'a'], /non-empty/],
      [['delete', 'a', '--lt', 'b', '--data-dir', 'a'], /a key or --lt, not both/],
      [
        ['delete', 'a', '--once-records', '--data-dir', 'a'],
        /--once-records cannot be combined with a key/,
      ],
      [['get', 'a\ufffd', '--data-dir', 'a'], /is not valid UTF-8/],
      [['get', '-\u001b[2J'], /Unknown option '-\\x1B\[2J'/],
    ] as const;

    for (const [words, message] of cases) {
      const { exitCode, stderr } = await balsaHere(words);

      t.is(exitCode, 2);
      t.regex(stderr, message);
    }
  },
);

test.serial(
  'a failed write warns that it may have been applied only if its outcome is unknown',
  async (t) => {
    const { signal } = new AbortController();
    const said: unknown[] = [];
    const stderr = createOutput({ write: (text) => said.push(text) }, {});

    for (const outcome of ['rejected', 'unknown'] as const) {
      const error = new RaftError('RAFT_TIMEOUT', 'no answer', { details: { outcome } });
      await t.throwsAsync(warnIfOutcomeUnknown(Promise.reject(error), { stderr, signal }), {
        is: error,
      });

      t.is(/may or may not have been applied/.test(said.join('')), outcome === 'unknown');
    }
  },
);

soak('range bounds narrow the prefix for keys, delete and watch', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const { revision } = await cluster.setMany(
    ['a', 'b/1', 'b/2', 'b/3', 'c'].map((key) => [key, 1]),
  );
  const printed = async (line: string) => (await place.run(...line.split(' '))).stdout;

  t.is(await printed('keys b/ --gt b/1'), 'b/2\nb/3\n');
  t.is(await printed('keys --gte b/3'), 'b/3\nc\n');
  t.is(await printed('delete --prefix b/ --lt b/3'), '2\n');
  const watched = await printed(`watch --prefix b/ --lte b/1 --since ${revision} --limit 1`);
  t.is(watched, `{"type":"delete","key":"b/1","revision":${revision + 1}}\n`);
});

soak(
  'status reports that idempotency records fill the store, and the suggested command deletes them',
  async (t) => {
    const place = newPlace(t, { storeBytesMax: 2 ** 15 });
    await using cluster = await place.open();
    const write = (at: number) => cluster.set('key', 1, { once: `${at}` });
    await Promise.allSettled(Array.from({ length: 400 }, (_, at) => write(at)));
    const count = await cluster.count(onceRange);
    await until(() => cluster.status().nodes[0].onceRecords === count);

    const { stdout } = await place.run('status');
    t.regex(stdout, /idempotency records +idempotency bytes/);
    t.regex(
      stdout,
      new RegExp(`Idempotency records .*\\(${count} records\\)\\. "balsa delete --once-records"`),
    );
    t.regex((await place.run('set', 'new', 'x'.repeat(500))).stderr, /--once-records/);
    t.is((await place.run('delete', '--once-records')).stdout, `${count}\n`);
    t.like(await write(400), { succeeded: true });
    t.is(await cluster.count(), 1);
  },
);

soak(
  "the flags for conditional writes, TTLs, ranges and past revisions work like the API's options",
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const { revision: first } = await cluster.setMany(
      ['a/1', 'a/2', 'b'].map((key) => [key, 'old']),
    );

    t.like(await place.run('set', 'b', '1', '--if-absent'), { exitCode: 4, stdout: '' });
    t.like(await place.run('set', 'b', '1', '--if-revision', '7'), { exitCode: 4, stdout: '' });
    t.like(await place.run('delete', 'b', '--if-revision', '7'), { exitCode: 4, stdout: '' });
    t.is((await place.run('set', 'b', '-5', '--if-revision', `${first}`)).stdout, `${first + 1}\n`);
    t.is((await place.run('get', 'b', '--revision', `${first}`, '--raw')).stdout, 'old');
    const entry = JSON.parse((await place.run('get', 'b', '--entry')).stdout);
    t.deepEqual(entry, {
      key: 'b',
      value: -5,
      version: 2,
      createRevision: first,
      revision: first + 1,
    });
    t.is((await place.run('keys', 'a/', '--reverse', '--limit', '1')).stdout, 'a/2\n');
    t.is((await place.run('delete', '--prefix', 'a/')).stdout, '2\n');
    t.like(await place.run('delete', 'a/1'), { exitCode: 0, stdout: '0\n' });
    await place.run('set', 'c', '1', '--ttl-ms', '1');
    const watched = await place.run('watch', '--since', `${first + 2}`, '--limit', '2');
    t.regex(watched.stdout, /^{"type":"set","key":"c".*"value":1}\n{"type":"delete","key":"c"/);
    await cluster.compact(first + 4);
    const late = await place.run('watch', '--since', '1');
    t.is(late.exitCode, 1);
    t.regex(late.stderr, /RAFT_COMPACTED/);
  },
);

for (const [codec, value, json] of [
  ['json', { a: 1 }, '{"a":1}'],
  ['bytes', Buffer.from('{"a":1}\n'), '{"$balsa":"Uint8Array","value":"eyJhIjoxfQo="}'],
] as const) {
  soak(
    `set reads the value from standard input, and encodes it with the store's codec (${codec})`,
    async (t) => {
      const place = newPlace(t, { codec });
      await using cluster = await place.open();

      const set = await balsa(place.words('set', 'a'), { input: '{"a":1}\n' });
      const empty = await balsa(place.words('set', 'a'), { input: '' });

      t.like(set, { exitCode: 0, stderr: '' });
      t.regex(empty.stderr, /Standard input is empty/);
      t.deepEqual(await cluster.get('a'), value);
      t.is((await place.run('get', 'a')).stdout, `${json}\n`);
      t.regex(
        (await place.run('get', 'a', '--codec', 'balsa')).stderr,
        /RAFT_INVALID_OPTION.*codec/,
      );
    },
  );
}

soak(
  'terminal escape sequences in keys, values and lock names are neutralized in all output',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const text = 'a\u001b]0;x\u0007\u009b2J\u007f\u202e\u2066\r\n';
    await cluster.set(text, { [text]: text });
    await cluster.set(Uint8Array.of(0x9b, 0), 'foreign');
    await using _lock = await cluster.lock(text);

    const ended = [
      await place.run('keys'),
      await place.run('get', text, '--entry'),
      await place.run('get', `${text}?`),
      await place.run('set', text, '1', '--if-absent'),
      await place.run('set', 'a', `[${text}`),
      await place.run('watch', '--since', '1', '--limit', '2'),
      await place.run('lock', text, '--wait-ms', '1', '--', 'true'),
    ];

    for (const { stdout, stderr } of ended) {
      t.regex(stdout + stderr, /\\u001b/);
      t.regex(stdout + stderr, /^[\n -~]*$/);
    }
    const [, foreign = ''] = ended[0]?.stdout.split('\n') ?? [];
    t.is((await place.run('get', '--quoted', foreign)).stdout, '"foreign"\n');
  },
);

soak('keys lists many keys, and exits cleanly when the reader closes the pipe', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const keys = Array.from({ length: 100_000 }, (_, at) => `key/${100_000 + at}`);
  await Promise.all(keys.slice(0, 50_000).map((key) => cluster.set(key, 1)));
  await Promise.all(keys.slice(50_000).map((key) => cluster.set(key, 1)));

  const all = await balsa(place.words('keys'));
  const head = start(place.words('keys'));
  await lineWith(head, 'key/');
  head.process.stdout?.destroy();

  t.true(all.stdout === `${keys.join('\n')}\n`);
  t.like(await head.ended, { exitCode: 0, stderr: '' });
});

const pileMachine = new URL('../../cluster/fixtures/pile-machine.ts', import.meta.url);

for (const [what, options] of [
  ['', {}],
  [' with a custom machine', { stateMachine: pileMachine }],
] as const) {
  soak(`a watch misses no change while an application${what} starts and stops`, async (t) => {
    const place = await closedPlace(t, async () => {}, options);
    const watching = start(place.words('watch', '--limit', '4'));
    await lineWith(watching, 'Watching for changes', 'stderr');

    for (const value of [1, 3]) {
      {
        await using cluster = await place.open();
        await cluster.set('a', value);
      }
      t.like(await balsa(place.words('set', 'a', `${value + 1}`)), { exitCode: 0, stderr: '' });
    }

    const { exitCode, stdout } = await watching.ended;
    const lines = stdout.trim().split('\n');
    t.deepEqual([exitCode, lines.map((line) => JSON.parse(line).value)], [0, [1, 2, 3, 4]]);
  });
}

soak(
  'migrate copies a consistent revision of a cluster under load, with every acknowledged write',
  async (t) => {
    const place = newPlace(t, { codec: 'json', historyBytes: 0 });
    const to = join(directoryOf(t), 'copy');
    await using cluster = await place.open();
    await cluster.setMany(Array.from({ length: 20_000 }, (_, at) => [`m${at}`, at]));
    await cluster.set('short', 1, { ttlMs: 500_000 });
    let written = 0;
    const write = async (): Promise<void> => {
      await cluster.setMany(['a', 'z'].map((key) => [key, written + 1]));
      written += 1;
      // These writes discard old revisions, unless the copy retains them (up to 256 MiB).
      if (written < 400) await cluster.set('m0', 'x'.repeat(400_000));
    };
    await write();
    let isCopying = true;
    const writing = (async () => {
      while (isCopying) await write();
    })();

    const before = written;
    const { exitCode, stderr } = await balsa(['migrate', '--from', place.dataDir, '--to', to]);
    isCopying = false;
    await writing;

    t.is(exitCode, 0, stderr);
    await using copy = await createCluster({ dataDir: to });
    const [a = 0, z] = await copy.getMany<number>(['a', 'z']);
    t.true(a === z && a >= before && a < written, `${[before, a, z, written]}`);
    t.deepEqual([await copy.count(), copy.options.codec], [20_003, 'json']);
    const leases = await copy.leases(await copy.waitForLeader());
    const leftMs = leases.get((await copy.entry('short'))?.leaseId ?? '') ?? 0;
    t.true(leftMs > 300_000 && leftMs <= 500_000, `${leftMs}`);
  },
);
