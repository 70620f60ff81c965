/**
 * Tests the store on a real etcd as a user whose role covers only the store's prefix, while another
 * application has keys around it. A proxy records every request that leaves the prefix or is
 * denied, even if the store ignores the error. The file also runs the API tests that every kind of
 * store must pass (test/api/suite/) as that user.
 */
import test from 'ava';
import { systemClock } from '../../src/base/time/clock.ts';
import { healthOfEtcd } from '../../src/etcd/health.ts';
import { methods } from '../../src/etcd/protobuf/messages.ts';
import { decode } from '../../src/etcd/protobuf/wire.ts';
import { type EtcdStore, openEtcdStore } from '../../src/etcd/store.ts';
import { codeOf } from '../api/suite/stage.ts';
import { testStore } from '../api/suite.ts';
import { until } from '../support/until.ts';
import { ask, base64, etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';
import { type Exchange, Relay } from './relay.ts';
import { spansOutside } from './spans-outside.ts';

const etcd = etcdOfFile({ size: 1, flags: [...quickEtcd.flags, '--bcrypt-cost=4'] });
const [prefix, password] = ['app/', 'a secret'];
const app = { username: 'app', password, prefix, requestTimeoutMs: 60_000 };
/** The keys of the other application, on both sides of the prefix. */
const foreign = ['a', 'app', 'app.', 'app0', 'z'];
const dayMs = 86_400_000;

const offences: string[] = [];
const ends: (() => void)[] = [];
let starting: Promise<string> | undefined;
test.after.always(() => {
  for (const end of ends) end();
});

function audit(exchange: Exchange): void {
  const note = (what: string): unknown => offences.push(`${exchange.method}: ${what}`);
  const [, name] = Object.values(methods).find(([path]) => path === exchange.headers[':path']);
  if (name !== 'Renewals') {
    exchange.listen((message) => spansOutside(prefix, decode(name, message)).map(note));
  }
  // Some etcd versions report their status only to root.
  if (exchange.method !== 'Status') exchange.refused = (text) => /denied/.test(text) && note(text);
  exchange.pass();
}

async function start(): Promise<string> {
  const members = await etcd();
  await using other = await openEtcdStore(urlOf(members), { requestTimeoutMs: 60_000 });
  for (const key of foreign) await other.set(key, key, key === 'z' ? { ttlMs: dayMs } : {});
  await other.close();
  for (const name of ['root', 'app']) {
    await ask(members, 'auth/user/add', { name, password });
    await ask(members, 'auth/role/add', { name });
    await ask(members, 'auth/user/grant', { user: name, role: name });
  }
  const perm = { permType: 'READWRITE', key: base64(prefix), range_end: base64('app0') };
  await ask(members, 'auth/role/grant', { name: 'app', perm });
  await ask(members, 'auth/enable', {});
  const relay = await Relay.before({ teardown: (end) => ends.push(end) }, members.addresses);
  relay.handler = audit;
  return relay.url;
}

function url(): Promise<string> {
  starting ??= start();
  return starting;
}

async function open(options = {}): Promise<EtcdStore> {
  return await openEtcdStore(await url(), { ...app, ...options });
}

const audited = ((title, run) =>
  withEtcd(title, async (t) => {
    await run(t);
    t.deepEqual(offences.splice(0), []);
  })) as typeof withEtcd;

withEtcd('the proxy records a request outside the prefix, and its denial', async (t) => {
  t.is(await codeOf(() => open({ prefix: 'z' })), 'RAFT_ACCESS_DENIED');

  t.regex(offences.splice(0).join(), /Range: \["z.*Range: etcdserver: permission denied/);
});

testStore('user of a prefix', {
  open,
  supports: {
    peek: false,
    namedWrites: false,
    anyValue: true,
    visibleRevisions: false,
    operationsMax: 127,
    writesMax: 128,
    ttlMsMin: 1_000,
    clock: systemClock,
  },
  register: audited,
});

audited(
  'a user restricted to a prefix revokes the empty leases that changing TTLs leave behind',
  async (t) => {
    await using store = await open();
    const leases: string[] = [];
    for (let at = 1; at <= 40; at += 1) {
      await store.set('hot', at, { ttlMs: at * dayMs });
      leases.push((await store.entry('hot')).leaseId);
    }

    for (const id of leases.slice(0, -1)) {
      await until(async () => offences.length > 0 || (await store.timeLeftOf(id)) === 0);
    }

    t.is(await store.get('hot'), 40);
  },
);

audited(
  'retry, separateLocks and the health check access only keys within the prefix',
  async (t) => {
    await using store = await open({ retry: true, separateLocks: true });
    await using lock = await store.lock('job');

    await store.set('a', 1, { lock });

    t.like(await store.locks(), [{ name: 'job' }]);
    t.like(await healthOfEtcd(await url(), app, { timeoutMs: 60_000 }), [{ problem: undefined }]);
  },
);

audited("the other application's keys are unchanged after all of these tests", async (t) => {
  await url();
  const root = { ...app, username: 'root', prefix: '' };
  await using other = await openEtcdStore(urlOf(await etcd()), root);

  t.deepEqual(await other.getMany(foreign), foreign);
});
