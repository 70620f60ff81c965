/**
 * Tests the calls that a real etcd rejects: values that are too large, unsupported options,
 * unauthorized users, and all calls while there is no majority.
 */
import type { RaftError } from '../../src/base/errors.ts';
import { openStore } from '../../src/index.ts';
import { etcdOfFile, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile();

withEtcd("a value above etcd's limit is rejected, and the store keeps working", async (t) => {
  await using store = await openStore(urlOf(await etcd()));

  for (const bytes of [1.6 * 2 ** 20, 8 * 2 ** 20]) {
    const error = await t.throwsAsync<RaftError>(store.set('a', Buffer.alloc(bytes)));
    t.like(error, { code: 'RAFT_VALUE_TOO_LARGE', details: { outcome: 'rejected' } });
    t.regex(error?.message ?? '', /1.5 MiB/);
  }
  t.true((await store.set('a', Buffer.alloc(2 ** 20))).succeeded);
});

withEtcd(
  "reading a value that was written with another codec fails with an error about the 'codec' option",
  async (t) => {
    const url = urlOf(await etcd());
    await using other = await openStore(url, { codec: 'json' });
    await using store = await openStore(url);
    await other.set('foreign', 'text');

    const error = await t.throwsAsync(store.get('foreign'));

    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option: 'codec' } });
  },
);

withEtcd('once: { session, serial } is rejected with RAFT_INVALID_OPTION on etcd', async (t) => {
  await using store = await openStore(urlOf(await etcd()));
  const once = { session: 'import', serial: 1 };

  for (const call of [() => store.set('a', 1, { once }), () => store.increment('n', 1, { once })]) {
    const error = await t.throwsAsync(call());
    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option: 'once' } });
  }
});

withEtcd(
  'without a majority every call fails within its timeout, and calls work again afterwards',
  async (t) => {
    const members = await etcd();
    const ports = members.addresses.map((address) => Number(address.split(':')[1]));
    await using store = await openStore(urlOf(members));
    const [first = 0, second = 0] = ports;
    await Promise.all([members.kill(first), members.kill(second)]);

    const limit = { timeoutMs: 3_000 };
    const [writing, reading] = await Promise.all([
      t.throwsAsync<RaftError>(store.set('a', 1, limit)),
      t.throwsAsync<RaftError>(store.get('a', limit)),
    ]);
    // By now the remaining member has noticed that there is no leader.
    const opening = await t.throwsAsync<RaftError>(
      openStore(urlOf(members), { requestTimeoutMs: 3_000 }),
    );
    await Promise.all([members.restart(first), members.restart(second)]);

    // The write may have been in flight when its member was killed.
    t.true(['rejected', 'unknown'].includes(writing?.details.outcome ?? ''), writing?.message);
    t.like(reading, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected' } });
    t.is(opening?.code, 'RAFT_TIMEOUT');
    t.regex(opening?.message ?? '', /A majority of the etcd members must be running/);
    t.true((await store.set('a', 2, { timeoutMs: 60_000 })).succeeded);
  },
);

// This test must be last, because it enables authentication on the shared etcd.
withEtcd(
  'a user needs the correct password, and can access only the keys that its role allows',
  async (t) => {
    const members = await etcd();
    const { port } = await members.leader();
    const ask = async (
      path: string,
      question: object,
      headers = {},
    ): Promise<{ token?: string }> => {
      const body = JSON.stringify(question);
      const response = await fetch(`http://127.0.0.1:${port}/v3/auth/${path}`, {
        method: 'POST',
        headers,
        body,
      });
      const text = await response.text();
      t.true(response.ok, `${path}: ${text}`);
      return JSON.parse(text);
    };
    const password = 'a secret';
    await ask('role/add', { name: 'part' });
    const [key, rangeEnd] = ['app/', 'app0'].map((text) => Buffer.from(text).toString('base64'));
    await ask('role/grant', {
      name: 'part',
      perm: { permType: 'READWRITE', key, range_end: rangeEnd },
    });
    for (const [name, role] of [
      ['root', 'root'],
      ['app', 'part'],
    ]) {
      await ask('user/add', { name, password });
      await ask('user/grant', { user: name, role });
    }
    await ask('enable', {});
    const url = urlOf(members);

    const wrong = { username: 'root', password: 'a guess' };
    for (const options of [wrong, { username: 'nobody', password }, {}]) {
      t.like(await t.throwsAsync(openStore(url, options)), {
        code: 'RAFT_ACCESS_DENIED',
        details: { outcome: 'rejected' },
      });
    }
    await using root = await openStore(url, { username: 'root', password });
    await root.set('other', 1);
    await using app = await openStore(url, { username: 'app', password, prefix: 'app/' });
    await app.set('a', 1);
    t.deepEqual(await app.getMany(['a', 'other']), [1, undefined]);
    t.is(await root.get('app/a'), 1);

    // A token expires after five idle minutes, or when the password changes.
    const { token } = await ask('authenticate', { name: 'root', password });
    await ask('user/changepw', { name: 'app', password }, { authorization: token });
    t.like((await app.watch('a', { since: 1 }).next()).value, { changes: [{ value: 1 }] });
    await ask('user/revoke', { name: 'app', role: 'part' }, { authorization: token });
    await t.throwsAsync(app.watch('a').next(), { code: 'RAFT_ACCESS_DENIED' });
  },
);
