/**
 * Tests a store that reaches etcd through proxies and load balancers, or whose URL includes members
 * that cannot serve requests. One example is a learner, a non-voting member that rejects client
 * requests.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { logVerbosity, setLogVerbosity } from '@grpc/grpc-js';
import type { ExecutionContext } from 'ava';
import { encode } from '../../src/etcd/protobuf/wire.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { openStore } from '../../src/index.ts';
import { until } from '../api/suite/stage.ts';
import { directoryOf } from '../support/directory.ts';
import { refusingAddress } from '../support/refusing-address.ts';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';
import { Balancer, listen, Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const patient = { requestTimeoutMs: 60_000 };

/** The URL of an `etcd grpc-proxy`. */
async function grpcProxy(t: ExecutionContext): Promise<string> {
  const free = createServer();
  const address = await listen(t, free);
  await once(free.close(), 'close');
  const flags = [`--endpoints=${(await etcd()).addresses}`, `--listen-addr=${address}`];
  // In 3.5 and 3.6 it exits if it cannot reach itself there.
  flags.push(`--advertise-client-url=${address}`);
  const proxy = spawn('etcd', ['grpc-proxy', 'start', ...flags], {
    cwd: directoryOf(t),
    stdio: 'ignore',
  });
  t.teardown(async () => void (proxy.kill('SIGKILL') && (await once(proxy, 'exit'))));
  return `etcd://${address}`;
}

withEtcd(
  'behind etcd grpc-proxy, a lock is renewed beyond its TTL and a watch keeps delivering changes',
  async (t) => {
    await using store = await openEtcdStore(await grpcProxy(t), patient);
    // The proxy responds to a renewal only after its own next one, a third of the TTL plus 500 ms
    // later.
    await using lock = await store.lock('job', { ttlMs: 12_000 });
    const watch = store.watch('alarm');

    await store.set('alarm', 1, { ttlMs: 13_000 });
    await until(watch, 'alarm');
    await until(watch, 'alarm');

    t.false(lock.signal.aborted);
    t.deepEqual(await store.locks(), [{ name: 'job', token: lock.token, waiters: 0 }]);
  },
);

/** Imitates a learner, which reports a leader and rejects all other requests. */
async function learner(t: ExecutionContext, hidesStatus: boolean): Promise<Relay> {
  const relay = await Relay.before(t, (await etcd()).addresses);
  relay.handler = (one) => {
    if (one.method !== 'Status') one.fail(14, 'etcdserver: rpc not supported for learner');
    else if (hidesStatus) one.fail(7, 'etcdserver: permission denied');
    else one.respondWith(encode('StatusResponse', { ...follower, isLearner: true }));
  };
  return relay;
}

const follower = { version: '3.5.0', leader: 'f', header: { memberId: '1' } };

for (const hidesStatus of [false, true]) {
  const which = hidesStatus ? 'a learner that hides its status' : 'a learner';

  withEtcd(
    `${which} receives no writes, and is named in the error if it is the only member`,
    async (t) => {
      const first = await learner(t, hidesStatus);
      const second = await Relay.before(t, (await etcd()).addresses);
      const status = encode('StatusResponse', { ...follower, header: { memberId: '2' } });
      second.handler = (one) => (one.method === 'Status' ? one.respondWith(status) : one.pass());

      await using store = await openStore(`${first.url},${second.address}`);
      await store.set('a', 1);

      t.false(first.methods.includes('Put'));
      await t.throwsAsync(openStore(first.url, { requestTimeoutMs: 1_000 }), {
        message: /learner/,
      });
    },
  );
}

withEtcd(
  'the store reconnects if a load balancer routes it to a learner or to an unresponsive member',
  async (t) => {
    const targets = [(await learner(t, false)).address, await listen(t, createServer())];
    const [good = ''] = (await etcd()).addresses;
    const balancer = await Balancer.before(t, () => targets.shift() ?? good);

    await using store = await openStore(balancer.url, patient);

    t.true((await store.set('a', 1)).succeeded);
  },
);

withEtcd(
  'a watch and a pending lock() replace a stream that hangs while other requests succeed',
  async (t) => {
    const members = await etcd();
    const relay = await Relay.before(t, members.addresses);
    await using store = await openStore(relay.url, patient);
    await using other = await openStore(urlOf(members), patient);
    const held = await other.lock('door');
    const streams: { readonly hang: () => void }[] = [];
    relay.handler = (one) => (one.method === 'Watch' ? streams.push(one.pass()) : one.pass());
    const waiting = store.lock('door');
    await relay.next(/Watch/, relay.handler);
    const watch = store.watch('flag');
    await other.set('flag', 1);
    await watch.next();

    for (const stream of streams) stream.hang();
    await other.set('flag', 2);
    await held.release();

    t.like((await watch.next()).value, { changes: [{ value: 2 }] });
    t.true((await waiting).token > held.token);
  },
);

withEtcd(
  "calls and watches work when there are more watches than the proxy's stream limit",
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    await using store = await openStore(relay.url, patient);
    const watches = Array.from({ length: 200 }, () => store.watch('many'));

    const { revision } = await store.set('many', 1);

    for (const watch of watches) t.like((await watch.next()).value, { revision });
    t.is(await store.get('many'), 1);
  },
);

withEtcd(
  'http_proxy is used only with httpProxy: true, and errors mention it without showing its password',
  async (t) => {
    const url = urlOf(await etcd());
    let tunnels = 0;
    const proxy = createServer((socket) => {
      socket.once('data', (head) => {
        tunnels += 1;
        const port = Number(/:(\d+) /.exec(String(head))?.[1]);
        const upstream = connect(port, '127.0.0.1').on('error', () => socket.destroy());
        upstream.on('connect', () => socket.write('HTTP/1.1 200 OK\r\n\r\n'));
        socket.pipe(upstream).pipe(socket);
      });
    });
    setLogVerbosity(logVerbosity.NONE);
    const { env } = process;
    process.env = { http_proxy: `http://ann:hidden@${await listen(t, proxy)}` };
    t.teardown(() => {
      process.env = env;
    });

    await (await openStore(url)).close();
    t.is(tunnels, 0);
    await (await openStore(url, { httpProxy: true })).close();
    t.true(tunnels > 0);

    const nowhere = `etcd://${await refusingAddress(t)}`;
    for (const [httpProxy, message] of [
      [false, /proxy in the environment variable http_proxy is ignored unless 'httpProxy' is true/],
      [true, /proxy in the environment variable http_proxy is used/],
    ] as const) {
      const opening = openStore(nowhere, { httpProxy, requestTimeoutMs: 1_000 });
      t.notRegex((await t.throwsAsync(opening, { message })).message, /hidden/);
    }
  },
);
