/**
 * Tests that a `simulate()` seed is reproducible, that a nondeterministic test is diagnosed, and
 * that the simulated runtime behaves like Node.js.
 */
import { execFileSync } from 'node:child_process';
import crypto, { randomBytes, randomFill, randomFillSync, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { unfaked } from '../../../src/base/time/real-timers.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { soak, test } from '../../support/soak.ts';
import { byHand, failureOf } from './programs.ts';

test('when a paused client resumes, nextTick callbacks and promises still run between its overdue timers', async (t) => {
  await byHand(async (sim) => {
    const order: string[] = [];
    const running = sim.run('a', async () => {
      const watchdog = setTimeout(() => order.push('watchdog'), 300);
      setTimeout(() => process.nextTick(() => order.push('tick')), 10);
      setTimeout(() => order.push('timer'), 10);
      await sleep(50);
      clearTimeout(watchdog);
      await sleep(1_000);
    });

    sim.pause('a', { forMs: 600 });
    await running;

    t.deepEqual(order, ['tick', 'timer']);
  });
});

test('a withLock() callback that never finishes does not change the timing of the next simulation', async (t) => {
  const microtasksOfLock = async (): Promise<number> => {
    let microtasks = 0;
    await simulate({ seed: 1, faults: 'none' }, async ({ cluster }) => {
      // An aborted call ends without a request, so only microtasks pass.
      let isPending = true;
      cluster.lock('left held', { signal: AbortSignal.abort() }).catch(() => (isPending = false));
      for (microtasks = 0; isPending; microtasks += 1) await undefined;
      await new Promise((held) => cluster.withLock('left held', () => new Promise(held)));
    });
    return microtasks;
  };

  t.is(await microtasksOfLock(), await microtasksOfLock());
});

test("crypto's random functions depend only on the seed, and still honor ranges and validate arguments", async (t) => {
  const draw = async (seed: number) => {
    let drawn: string[] = [];
    await simulate({ seed, faults: 'none' }, async () => {
      const part = randomFillSync(new Uint16Array(8), 2, 4);
      t.deepEqual([...part.slice(0, 2), ...part.slice(6)], [0, 0, 0, 0]);
      t.is(randomInt(7, 8), 7);
      t.throws(() => randomBytes(-1), { code: 'ERR_OUT_OF_RANGE' });
      drawn = [
        part,
        randomBytes(8).toString('hex'),
        (await promisify(randomBytes)(8)).toString('hex'),
        await promisify(randomFill)(new Uint8Array(8)),
        randomInt(2 ** 40),
        crypto.getRandomValues(new Uint32Array(2)),
        globalThis.crypto.getRandomValues(new BigUint64Array(1)),
      ].map(String);
    });
    return drawn;
  };

  const [one, again, other] = [await draw(1), await draw(1), await draw(2)];

  t.deepEqual(again, one);
  t.true(other.every((text, at) => text !== one[at]));
});

/** What a library may keep when it is loaded. */
const kept = {
  random: Math.random,
  now: Date.now,
  elapsed: performance.now.bind(performance),
  hrtime: process.hrtime,
  nanoseconds: process.hrtime.bigint,
  uptime: process.uptime,
  uuid: crypto.randomUUID,
  webUuid: globalThis.crypto.randomUUID.bind(globalThis.crypto),
  bytes: crypto.randomBytes.bind(undefined, 8),
  whole: crypto.randomInt.bind(undefined, 2 ** 40),
  values: globalThis.crypto.getRandomValues.bind(globalThis.crypto, new Uint8Array(8)),
};

test('time and random functions that were saved after importing balsa/test are deterministic in a simulation', async (t) => {
  const readAll = () => Object.values(kept).map((read) => `${[read()].flat()}`);
  const runs: string[][] = [];

  await simulate({ seeds: 1, faults: 'none' }, () => runs.push(readAll()));

  t.deepEqual(runs[1], runs[0]);
  t.not(kept.random(), kept.random());
  t.true(readAll().every((text, at) => text !== runs[0][at]));
});

const realRandom = unfaked(Math, 'random');
const advice = /saved the real Math\.random.*make 'balsa\/test' the first import/;

test('using a Math.random that was saved before importing balsa/test fails with advice on the import order', async (t) => {
  for (const options of [{}, { seed: 7, checkRepeat: true }]) {
    const error = await failureOf({ ...options, faults: 'none' }, async ({ cluster }) => {
      await sleep(realRandom() * 1e9);
      await cluster.set('k', 1);
    });

    t.regex(error.message, advice);
  }
});

test('if a failing seed behaves differently when it is rerun, the error says so', async (t) => {
  const failing = (random: () => number) =>
    failureOf({ faults: 'none' }, async ({ seed }) => {
      if (seed === 2) await sleep(random() * 1e9).then(() => Promise.reject(new Error('wrong')));
    });

  const { message } = await failing(realRandom);

  t.regex(message, /^Seed 2 failed.*The test failed at a different time when it was rerun/s);
  t.regex(message, advice);
  t.notRegex((await failing(kept.random)).message, /was rerun/);
});

test('state that is kept between runs is reported with the first call that differs', async (t) => {
  let isKnown = false;
  const error = await failureOf({ faults: 'none' }, async ({ cluster }) => {
    if (!isKnown) await cluster.get('config');
    isKnown = true;
  });

  t.regex(
    error.message,
    /first run: .* get\('config'\).*\n.*second run: no more calls\n.*module-level/,
  );
});

test.serial(
  'runs that differ only in a generated id cause a warning instead of a failure',
  async (t) => {
    let id = 0;
    const warned = once(process, 'warning');

    await simulate({ seeds: 1, faults: 'none' }, ({ cluster }) => cluster.set(`job/${id++}`, 1));

    t.regex((await warned)[0].message, /set\('job\/0'.*\n.*set\('job\/1'/);
  },
);

test('waiting for a timer from an earlier run is reported as nondeterminism', async (t) => {
  let free: Promise<unknown> = Promise.resolve();
  const turn = async () => {
    await free;
    free = sleep(60_000);
  };

  const error = await failureOf({ faults: 'none' }, (sim) => sim.run('a', turn));

  t.regex(error.message, /^The test is not deterministic: seed 1 .*while a timer was pending/s);
});

const strangeRuntimes = {
  'async hooks that do nothing': `hooks.createHook = () => ({ enable() { return this; }, disable() {} });`,
  'different timer internals': `
    const { createHook } = hooks;
    const hide = (timer) => Object.create(timer, { _idleTimeout: { writable: true } });
    hooks.createHook = ({ init, ...others }) => createHook({ ...others,
      init: (id, type, by, made) => init?.(id, type, by, type === 'Timeout' ? hide(made) : made) });`,
};

for (const [what, change] of Object.entries(strangeRuntimes)) {
  soak(`simulate() reports that it cannot control the timers on a runtime with ${what}`, (t) => {
    const program = `
      import hooks from 'node:async_hooks';
      import { syncBuiltinESMExports } from 'node:module';
      ${change}
      syncBuiltinESMExports();
      const { simulate } = await import('${new URL('../../../src/lab/test/index.ts', import.meta.url)}');
      await simulate({ seeds: 1 }, () => console.log('ran')).catch((error) => console.log(error.message));`;

    const output = execFileSync(process.execPath, ['--input-type=module', '-e', program]);

    t.regex(`${output}`, /^simulate\(\) cannot control the timers/);
  });
}

test('a failure caused by a timeout names the client, call, key and source line', async (t) => {
  const error = await failureOf({ faults: 'none' }, (sim) =>
    sim.run('web', async function checkOut(store) {
      sim.cutOff('web');
      await store.set('cart/7', 1, { timeoutMs: 50 }).catch((cause) => {
        throw new Error('no cart', { cause });
      });
    }),
  );

  t.regex(
    error.message,
    /^Seed 1 failed: Client 'web' got an error from set\('cart\/7', .* \(at repeats.*:\d+\): no cart/,
  );
  t.regex(String(error.stack), /BALSA_SEED=1 .*\n {4}at checkOut /);
});
