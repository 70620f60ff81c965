/** Tests how the store reads and tracks etcd's wall clock, which it needs to delete expired keys. */
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import test from 'ava';
import { sleep } from '../../src/base/time/clock.ts';
import { EtcdClock } from '../../src/etcd/connection/etcd-clock.ts';
import { readHttpDate } from '../../src/etcd/connection/http-date.ts';
import { listen } from './relay.ts';
import { DrivenEtcd } from './simulated/driven.ts';

const date = 'Thu, 01 Jan 2026 00:00:07 GMT';
const version = '{"etcdserver":"3.4.23"}';
const read = (address: string, proxyUrl?: string) =>
  readHttpDate(
    { address, credentials: undefined, httpProxy: false },
    proxyUrl,
    AbortSignal.timeout(30_000),
  );
const serving = (t, body: string) =>
  listen(
    t,
    createServer((_, response) => response.setHeader('date', date).end(body)),
  );

test("the Date header counts only in etcd's own response", async (t) => {
  t.is(await read(await serving(t, version)), Date.parse(date));
  await t.throwsAsync(read(await serving(t, '404 page not found')), { message: /not come from/ });
});

test('a time that a reverse proxy has set does not count', async (t) => {
  const proxy = (headers) =>
    listen(
      t,
      createServer((_, response) => response.writeHead(200, headers).end(version)),
    );

  t.is(await read(await proxy({ server: 'nginx' })), Number.NaN);
  t.is(await read(await proxy({ server: 'nginx', 'etcd-date': date })), Date.parse(date));
});

test.serial('with httpProxy, the clock is read through the same tunnel as gRPC', async (t) => {
  const address = await serving(t, version);
  const tunnels = [];
  const proxy = createServer((_, response) => response.writeHead(405).end());
  proxy.on('connect', ({ url, headers }, near) => {
    tunnels.push([url, headers['proxy-authorization']]);
    near.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(near, connect(Number(address.split(':')[1]), '127.0.0.1'), near, () => {});
  });
  const proxyUrl = `http://ann:p%40ss@${await listen(t, proxy)}`;
  t.teardown(() => delete process.env.no_grpc_proxy);

  for (const exceptions of ['example.com,10.0.0.0/8', '127.0.0.0/8', '127.0.0.1']) {
    process.env.no_grpc_proxy = exceptions;
    t.is(await read(address, proxyUrl), Date.parse(date));
  }

  t.deepEqual(tunnels, [[address, `Basic ${btoa('ann:p@ss')}`]]);
});

test("the bounds always contain etcd's time, become narrow, and follow a clock that is set back", async (t) => {
  const etcd = new DrivenEtcd();
  let offsetMs = 1e12 + 377;
  let readings = 0;
  const nowMs = (): number => etcd.clock.nowMs() + offsetMs;
  const clock = new EtcdClock(etcd.clock, async () => {
    readings += 1;
    await sleep(etcd.clock, 1);
    const dateMs = Math.floor(nowMs() / 1_000) * 1_000;
    await sleep(etcd.clock, 1);
    return dateMs;
  });

  for (const stepMs of [0, -60_123]) {
    offsetMs += stepMs;
    readings = 0;
    await etcd.until(clock.refresh());
    for (let tenths = 0; tenths < 150; tenths += 1) {
      t.true(clock.earliestMs <= nowMs() && nowMs() <= clock.latestMs);
      await etcd.pass(100);
    }

    t.true(nowMs() - clock.earliestMs < 15);
    t.true(readings <= 11);
  }
});
