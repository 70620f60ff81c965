/**
 * Tests the CLI commands for keys and locks against a real etcd. A codec is the encoding of a
 * store's values.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openStore } from '../../src/index.ts';
import { type Ended, lineWith, start } from '../cli/balsa.ts';
import { balsaHere } from '../cli/in-process.ts';
import { patient } from '../cli/store/stores.ts';
import { directoryOf } from '../support/directory.ts';
import { etcdOfFile, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile({ size: 1 });

async function run(name: string, ...rest: string[]): Promise<Ended> {
  return await balsaHere([name, '--store', urlOf(await etcd()), ...patient, ...rest]);
}

withEtcd('the get, set, keys, watch and delete commands work on etcd', async (t) => {
  await using store = await openStore(urlOf(await etcd()), { requestTimeoutMs: 60_000 });

  const revision = Number((await run('set', 'a', '{"b":1}', '--ttl-ms', '600000')).stdout);
  await store.set('b', 10n);

  t.like(await store.entry('a'), { value: { b: 1 }, revision });
  t.is((await run('get', 'b')).stdout, '{"$balsa":"BigInt","value":"10"}\n');
  t.is((await run('keys')).stdout, 'a\nb\n');
  t.is((await run('set', 'a', '1', '--if-absent')).exitCode, 4);
  t.is((await run('delete', '--prefix', 'a')).stdout, '1\n');
  t.like(await run('get', 'a'), { exitCode: 4, stdout: '' });
  const watched = await run('watch', '--since', `${revision}`, '--limit', '2');
  t.regex(watched.stdout, /^{"type":"set","key":"b".*\n{"type":"delete","key":"a".*\n$/);
});

withEtcd(
  'balsa get detects the codec of a value, while balsa set requires --codec if the existing data uses JSON',
  async (t) => {
    const file = join(directoryOf(t), 'options.json');
    writeFileSync(file, JSON.stringify({ prefix: 'app/' }));
    const options = { prefix: 'app/', codec: 'json', requestTimeoutMs: 60_000 } as const;
    await using store = await openStore(urlOf(await etcd()), options);
    await store.set('a', [1]);

    const refused = await run('set', 'b', '2', '--store-options', file);
    await run('set', 'c', '3', '--store-options', file, '--codec', 'json');

    t.regex(refused.stderr, /the 'json' codec\. Set --codec/);
    t.deepEqual(await store.getMany(['b', 'c']), [undefined, 3]);
    t.is((await run('get', 'app/a')).stdout, '[1]\n');
    t.regex(
      (await run('get', 'app/a', '--codec', 'balsa')).stderr,
      /key "app\/a"\. The 'codec' option is 'balsa'/,
    );
    const watched = await run('watch', 'app/a', '--codec', 'balsa', '--since', '0', '--limit', '1');
    t.like(JSON.parse(watched.stdout), { value: { $balsa: 'Unreadable', value: 'WzFd' } });
  },
);

withEtcd(
  'balsa lock excludes a second holder, and stops its command with exit code 5 if the lock is broken',
  async (t) => {
    const url = urlOf(await etcd());
    await using store = await openStore(url, { requestTimeoutMs: 60_000 });
    const command = ['--', 'sh', '-c', 'echo $BALSA_LOCK_TOKEN; cat'];
    const running = start([
      'lock',
      'job',
      '--store',
      url,
      '--ttl-ms',
      '60000',
      ...patient,
      ...command,
    ]);
    const token = Number(await lineWith(running, ''));

    t.is((await run('lock', 'job', '--wait-ms', '200', '--', 'true')).exitCode, 4);
    t.true(await store.breakLock('job', { token }));

    t.is((await running.ended).exitCode, 5);
  },
);
