/** Tests how the store reads and tracks etcd's wall clock, which it needs to delete expired keys. */
import { createServer } from 'node:http';
import test from 'ava';
import { sleep } from '../../src/base/time/clock.js';
import { EtcdClock } from '../../src/etcd/connection/etcd-clock.js';
import { readHttpDate } from '../../src/etcd/connection/http-date.js';
import { listen } from './relay.js';
import { DrivenEtcd } from './simulated/driven.js';

const date = 'Thu, 01 Jan 2026 00:00:07 GMT';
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
  t.is(await read(await serving(t, '{"etcdserver":"3.4.23"}')), Date.parse(date));
  await t.throwsAsync(read(await serving(t, '404 page not found')), { message: /not come from/ });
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
