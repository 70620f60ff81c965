/**
 * Tests how `simulate()` replaces timers, `Date` and random numbers with virtual ones. The
 * replacement must apply only to simulated code, coexist with fake timers, and detect real I/O,
 * which virtual time cannot wait for.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { pbkdf2, pbkdf2Sync, randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFile, readFileSync } from 'node:fs';
import files from 'node:fs/promises';
import { createRequire } from 'node:module';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setTimeout as importedTimeout } from 'node:timers';
import { setTimeout as importedSleep } from 'node:timers/promises';
import util, { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { gzip, gzipSync } from 'node:zlib';
import test from 'ava';
import {
  nextTick,
  nextTurn,
  sleep,
  systemClock,
  wallClockMs,
} from '../../../src/base/time/clock.ts';
import { inside, installAmbient } from '../../../src/lab/test/ambient/ambient.ts';
import { fakeAsNodeTest, fakeAsSinon } from '../../host/fixtures/fakes.ts';
import { cases, globals } from './ambient/cases.ts';
import { hourMs, SmallWorld, simulated, startMs } from './ambient/small-world.ts';

const kept = {
  setTimeout,
  setImmediate,
  Date,
  instant: Temporal.Now.instant,
  promisified: promisify(setTimeout),
  required: createRequire(import.meta.url)('node:timers/promises').setTimeout,
};
const fakers = { 'node:test': fakeAsNodeTest, Sinon: fakeAsSinon };
const thisFile = new URL(import.meta.url);
const wait = (delayMs: number): Promise<void> => new Promise((go) => setTimeout(go, delayMs));

for (const [title, run] of Object.entries(cases)) {
  test.serial(title, async (t) => {
    await t.notThrowsAsync(run, 'without fake timers');
    for (const [name, fake] of Object.entries(fakers)) {
      const fakes = fake();
      await t.notThrowsAsync(run().finally(fakes[Symbol.dispose]), `under ${name}`);
    }
  });
}

test.serial(
  'timers and Date use virtual time even if they were saved or imported before the simulation started',
  async (t) => {
    const work = async (): Promise<unknown[]> => {
      await importedSleep(hourMs);
      await kept.required(hourMs);
      await kept.promisified(hourMs);
      await new Promise((resolve) => kept.setTimeout(resolve, hourMs));
      await new Promise((resolve) => importedTimeout(resolve, hourMs));
      await new Promise((resolve) => kept.setImmediate(resolve));
      return [kept.Date.now(), kept.instant().epochMilliseconds, randomUUID()];
    };

    const first = await simulated(work);

    t.deepEqual(first.slice(0, 2), [startMs + 5 * hourMs, startMs + 5 * hourMs]);
    t.deepEqual(await simulated(work), first);
    t.not(randomUUID(), randomUUID());
  },
);

test.serial('dates created inside and outside a simulation have the same Date class', async (t) => {
  const outer = new Date(startMs);

  const inner = await simulated(() => {
    assert.deepEqual(new Date(), outer);
    t.true(outer instanceof Date && new Date().constructor === Date);
    t.false(new Date() instanceof class extends Date {});
    return new Date();
  });

  t.deepEqual(inner, outer);
  t.is(inner.constructor, Date);
});

test.serial(
  'code running outside a simulation keeps real time, timers and randomness',
  async (t) => {
    const installation = installAmbient();
    t.teardown(installation[Symbol.dispose]);
    const world = new SmallWorld();
    world.random = () => -1;
    const before = globals();

    t.is(
      inside(world, () => Math.random()),
      -1,
    );

    t.true(Math.random() >= 0);
    const date = new Date();
    t.true(Math.min(Date.now(), date.getTime(), wallClockMs()) > Date.UTC(2020, 0));
    t.true(Temporal.Now.plainDateISO().year >= 2020);
    await wait(1);
    t.is(world.timers.size, 0);
    t.deepEqual(globals(), before, 'between seeds, nothing is covered');
  },
);

test.serial("balsa's systemClock uses real time, even when simulated code calls it", async (t) => {
  const installation = installAmbient();
  t.teardown(installation[Symbol.dispose]);
  const world = new SmallWorld();
  const beforeMs = systemClock.nowMs();

  await inside(world, async () => {
    await sleep(systemClock, 2);
    await nextTurn();
    t.true(systemClock.nowMs() >= beforeMs + 2);
  });

  t.is(world.timers.size, 0);
});

test.serial(
  'a real timer can be cleared inside a simulation, and a virtual timer outside',
  async (t) => {
    const real = setTimeout(() => t.fail('the real one has fired'), 1);
    const world = new SmallWorld();

    const virtual = await world.run(() => {
      clearTimeout(real);
      return setTimeout(() => {}, 1);
    });
    await wait(2);

    t.is(world.timers.size, 1);
    clearTimeout(virtual);
    t.is(world.timers.size, 0);
  },
);

test.serial('a real timer that simulated code refreshes stays real', async (t) => {
  let fired = (): void => {};
  const next = (): Promise<void> => new Promise((resolve) => (fired = resolve));
  const real = setTimeout(() => fired(), 1);
  await next();
  await nextTurn();
  const world = new SmallWorld();

  await Promise.all([next(), world.run(() => real.refresh())]);

  t.is(world.timers.size, 0);
});

test.serial(
  "timers that a simulation leaves pending are not registered in Node.js's timer lists",
  async (t) => {
    const left = await simulated(() => [setInterval(() => {}, 1), setTimeout(() => {}, 1)]);

    t.deepEqual(
      left.map((timer) => Reflect.get(timer, '_idleNext')),
      [null, null],
    );
  },
);

for (const [name, fake] of Object.entries(fakers)) {
  test.serial(
    `another test can install and remove ${name} fake timers while a simulation runs`,
    async (t) => {
      const before = globals();
      const running = simulated(async () => {
        for (let count = 0; count < 40; count++) await wait(hourMs);
        return [Date.now(), process.hrtime()[0]];
      });
      for (let count = 0; count < 10; count++) {
        const fakes = fake();
        setTimeout(() => t.fail('the fake was not used'), 1);
        await new Promise<void>((resolve) => nextTick(resolve));
        fakes[Symbol.dispose]();
        await new Promise<void>((resolve) => nextTick(resolve));
      }

      t.deepEqual(await running, [startMs + 40 * hourMs, 40 * 3_600]);
      await wait(2);
      t.deepEqual(globals(), before);
    },
  );

  test.serial(
    `removing ${name} fake timers after a simulation has finished restores the real globals`,
    async (t) => {
      const before = globals();

      for (const awaits of [0, 1, 2, 3]) {
        const running = simulated(async () => {
          for (let count = 0; count < 10; count++) await undefined;
        });
        for (let count = 0; count < awaits; count++) await undefined;
        const fakes = fake();
        await running.finally(fakes[Symbol.dispose]);

        t.deepEqual(globals(), before);
      }
    },
  );
}

test.serial(
  "an unhandled rejection outside a simulation still reaches the process's listeners",
  (t) => {
    const installation = installAmbient();
    t.teardown(installation[Symbol.dispose]);
    const others = process.listeners('unhandledRejection');
    process.removeAllListeners('unhandledRejection');
    t.teardown(() => others.map((other) => process.on('unhandledRejection', other)));

    void Promise.reject('beside');

    return once(process, 'unhandledRejection').then(([reason]) => t.is(reason, 'beside'));
  },
);

const realWork: [string, () => Promise<unknown>][] = [
  ['file I/O', () => files.readFile(thisFile)],
  ['file I/O', () => new Promise((resolve) => readFile(thisFile, resolve))],
  [
    'an asynchronous crypto operation',
    () => new Promise((resolve) => pbkdf2('a', 'b', 9, 8, 'sha1', resolve)),
  ],
  ['an asynchronous crypto operation', () => crypto.subtle.digest('SHA-256', Buffer.alloc(1))],
  ['a zlib operation', () => new Promise((resolve) => gzip('text', resolve))],
  ['a child process', () => once(execFile(process.execPath, ['--version']), 'exit')],
  ['a worker thread', () => once(new Worker('', { eval: true, execArgv: [] }), 'exit')],
];

test.serial(
  'real I/O, crypto, child processes and threads inside a simulation are reported with their call site',
  async (t) => {
    for (const [what, work] of realWork) {
      const world = new SmallWorld();

      await world.run(work);

      const sites = world.begun.map((begun) => begun.replace(/\.[jt]s:\d+/, ''));
      t.true(sites.includes(`${what} (at ambient.test)`), String(world.begun));
    }
  },
);

test.serial(
  'a real socket works inside a simulation, and is reported with its call site',
  async (t) => {
    const server = createServer((socket) => socket.end('hello')).listen(0, '127.0.0.1');
    t.teardown(() => server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const world = new SmallWorld();

    const chunks = await world.run(() => connect(port, '127.0.0.1').toArray());

    t.is(chunks.join(''), 'hello');
    t.regex(world.begun[0] ?? '', /^a socket \(at ambient\.test/);
  },
);

test.serial(
  'synchronous I/O and crypto calls are not reported as real asynchronous work',
  async (t) => {
    const world = new SmallWorld();

    await world.run(() => [readFileSync(thisFile), randomBytes(8), gzipSync('text')]);
    await world.run(() => pbkdf2Sync('a', 'b', 9, 8, 'sha1'));

    t.deepEqual(world.begun, []);
  },
);

test.serial('util.debounce() waits in virtual time', async (t) => {
  t.is(await simulated(util.debounce(() => performance.now(), hourMs)), hourMs);
});

test.serial('util.throttle() fails the run when it delays a call by the real clock', async (t) => {
  const world = new SmallWorld();
  const throttled = util.throttle(() => {}, 1, hourMs);
  t.teardown(() => throttled.cancel());

  await world.run(throttled);
  t.deepEqual(world.failures, []);
  await world.run(() => void throttled().catch(() => {}));

  t.like(world.failures, [{ code: 'RAFT_SIMULATION_STUCK' }]);
  t.regex(String(world.failures), /util\.throttle\(\) \(at ambient\.test/);
});
