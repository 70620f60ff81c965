/**
 * Tests authentication with a real etcd, including expired tokens. When a store opens, it sends a
 * `Status` request, which some etcd versions answer only for the root user. A proxy imitates those
 * versions.
 */
import type { ExecutionContext } from 'ava';
import { openStore } from '../../src/index.ts';
import { ask, base64, etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';
import { type Exchange, Relay } from './relay.ts';

const etcd = etcdOfFile({ size: 1, flags: [...quickEtcd.flags, '--bcrypt-cost=4'] });
const password = 'a secret';
const app = { username: 'app', password, prefix: 'app/', requestTimeoutMs: 60_000 };

async function asRoot(path: string, question: object): Promise<void> {
  const members = await etcd();
  const { token } = await ask(members, 'auth/authenticate', { name: 'root', password });
  await ask(members, path, question, token);
}

withEtcd('an open store logs in automatically when authentication is enabled later', async (t) => {
  const members = await etcd();
  await using store = await openStore(urlOf(members), app);
  const perm = { permType: 'READWRITE', key: base64('app/'), range_end: base64('app0') };
  for (const name of ['root', 'app']) {
    await ask(members, 'auth/user/add', { name, password });
    await ask(members, 'auth/role/add', { name });
    await ask(members, 'auth/user/grant', { user: name, role: name });
  }
  await ask(members, 'auth/role/grant', { name: 'app', perm });

  await ask(members, 'auth/enable', {});

  await store.set('a', 1);
  t.like(await store.entry('a'), { version: 1 });
});

/** Starts a proxy that lets `guard` handle authenticated `Status` requests. */
async function guarded(t: ExecutionContext, guard: (status: Exchange) => void): Promise<string> {
  const relay = await Relay.before(t, (await etcd()).addresses);
  relay.handler = (one) => {
    if (one.method !== 'Status') one.pass();
    else if (one.headers['token']) guard(one);
    else one.fail(3, 'etcdserver: user name is empty');
  };
  return relay.url;
}

for (const [who, guard] of [
  ['users', (one) => one.pass()],
  ['root only', (one) => one.fail(7, 'etcdserver: permission denied')],
  ['root only, with another error text', (one) => one.fail(2, 'auth: permission denied')],
  ['nobody', (one) => one.respond({ ':status': 404 })],
] satisfies [string, (status: Exchange) => void][]) {
  withEtcd(
    `a valid user is accepted and others are denied if etcd reports its status to ${who}`,
    async (t) => {
      const url = await guarded(t, guard);

      await using store = await openStore(url, { ...app, exactlyOnce: true });
      await using _ = await store.lock('job');
      const watch = store.watch('a');
      await store.set('a', who);

      t.like((await watch.next()).value, { changes: [{ value: who }] });
      for (const options of [{ ...app, password: 'a guess' }, { ...app, prefix: 'other/' }, {}]) {
        t.like(await t.throwsAsync(openStore(url, options)), {
          code: 'RAFT_ACCESS_DENIED',
          details: { outcome: 'rejected' },
        });
      }
    },
  );
}

withEtcd(
  'a member that does not respond to a login does not prevent the use of another member',
  async (t) => {
    const members = await etcd();
    const relay = await Relay.before(t, members.addresses);
    relay.handler = (one) => one.method === 'Authenticate' || one.pass();

    await using store = await openStore(`${relay.url},${members.addresses}`, app);

    t.true((await store.set('a', 1)).succeeded);
  },
);

withEtcd('calls and watches continue after their token has expired', async (t) => {
  await using store = await openStore(urlOf(await etcd()), app);
  const before = store.watch('k0');
  await store.set('k0', 0);
  await before.next();

  await asRoot('auth/user/changepw', { name: 'app', password });
  const after = store.watch('k0');
  await Promise.all(Array.from({ length: 50 }, (_, at) => store.set(`k${at}`, 1)));

  t.like((await before.next()).value, { changes: [{ value: 1, version: 2 }] });
  t.like((await after.next()).value, { changes: [{ value: 1, version: 2 }] });
});
