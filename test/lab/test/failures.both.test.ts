/**
 * Tests how `simulate()` reports a failed seed: the error, the shrinking of its faults, the HTML
 * failure page, and the diagnosis of a test that hangs. Shrinking reruns the seed with fewer
 * faults, to find those that the failure needs.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as immediate, setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/index.ts';
import type { Sim } from '../../../src/lab/test/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { byHand, countBlindly, countOnce, failureOf, twoCount } from './programs.ts';

const doubled = twoCount(countBlindly);

test('the error includes the seed, the cause and the faults, and rerunning that seed reproduces it @slow', async (t) => {
  const error = await failureOf({ faults: ['lost-reply'] }, doubled);
  const again = await failureOf({ faults: ['lost-reply'], seed: error.seed }, doubled);

  t.like(error.cause, { code: 'ERR_ASSERTION', actual: 3 });
  t.regex(error.faults.join('\n'), /^at \d+ ms: the response to a write by client '[ab]' is lost$/);
  t.true(error.message.includes(`BALSA_SEED=${error.seed}`));
  t.is(again.message, error.message);
});

soak(
  'shrinking can reduce several faults to one, and the reported cause comes from the last run',
  async (t) => {
    let shrunk = 0;
    for (let seed = 1; seed <= 100; seed += 1) {
      let last: unknown;
      const run = async (sim: Sim) => {
        last = await doubled(sim).catch((error) => error);
        if (last) throw last;
      };
      const whole = await failureOf({ seed, shrink: false }, run).catch(() => undefined);
      if (whole === undefined || whole.faults.length < 2) continue;

      const error = await failureOf({ seed }, run);

      t.is(error.cause, last as never);
      t.notRegex(error.message, /passed when it was rerun/);
      if (error.faults.length === 1) shrunk += 1;
    }
    t.true(shrunk > 0);
  },
);

test('a bug that needs no fault is reported without any faults @slow', async (t) => {
  const wrong = (sim: Sim) => twoCount(countOnce)(sim).then(() => Promise.reject('always'));
  let drawn = 0;
  for (const seed of [1, 2, 3, 4, 5]) {
    drawn += (await failureOf({ seed, shrink: false }, wrong)).faults.length;

    t.deepEqual((await failureOf({ seed }, wrong)).faults, []);
  }
  t.true(drawn > 0);
});

test('a failure that does not recur on a rerun is reported as not deterministic', async (t) => {
  let runs = 0;
  const error = await failureOf({ page: join(directoryOf(t), 'page.html') }, () => {
    if (runs++ === 0) throw new Error('first');
  });

  t.like(error, { cause: { message: 'first' }, page: undefined });
  t.regex(error.message, /rerun with the same seed and faults, so it is not deterministic/);
});

test('any thrown value fails the seed, whether it comes from a timer, nextTick, a promise or a client', async (t) => {
  const mine = new Error('mine');
  const raise = () => {
    throw mine;
  };
  const places = [
    () => setTimeout(raise, 5),
    () => process.nextTick(raise),
    () => Promise.reject(mine),
    (sim: Sim) => sim.run('a', raise),
  ];
  for (const place of places) {
    const error = await failureOf({}, async (sim) => {
      place(sim);
      await sleep(10);
    });
    t.is(error.cause, mine as never, `${place}`);
  }
  for (const thrown of [undefined, null, 'text', Object.create(null), Symbol.iterator]) {
    t.is((await failureOf({}, () => Promise.reject(thrown))).cause, thrown);
  }
});

test('the failure page shows the faults, and the calls with their arguments at the time of the call @slow', async (t) => {
  const page = join(directoryOf(t), 'new', 'page.html');
  const error = await failureOf({ page, faults: ['lost-reply'] }, async (sim) => {
    const value = { text: '</script>' };
    await sim.cluster.set('key', value);
    value.text = 'changed';
    await doubled(sim);
  });

  const [, data = ''] = /id="data">(.*?)<\/script>/s.exec(readFileSync(page, 'utf8')) ?? [];
  const texts = JSON.parse(data).recording.events.map(({ text }: { text?: string }) => text);
  t.is(error.page, page);
  t.true(texts.includes("set('key', { text: '</script>' })"));
  t.true(texts.includes("increment('n'): RAFT_TIMEOUT"));
  t.true(texts.includes("get('n'): 3"));
  t.true(texts.some((text = '') => text.endsWith('is lost')));
});

test('the failure is still reported if its page cannot be written', async (t) => {
  const file = join(directoryOf(t), 'file');
  writeFileSync(file, '');

  const error = await failureOf({ page: join(file, 'page.html') }, () => Promise.reject(7));

  t.like(error, { cause: 7, page: undefined });
  t.regex(error.message, /could not be written/);
});

const stuck: Record<string, [RegExp, (sim: Sim) => unknown, stepsMax?: number]> = {
  'a promise': [/The test is waiting for a promise that nothing/, () => new Promise(() => {})],
  'a file': [
    /outside the simulation: file I\/O/,
    (sim) => sim.run('a', () => readFile(process.execPath)),
  ],
  'a held lock': [
    /Client 'b' is waiting for lock\('x'\) \(at failures\.both\.test\.\w+:\d+\), which client 'a' has not released/,
    (sim) =>
      sim.run('a', (store) => store.lock('x')).then(() => sim.run('b', (store) => store.lock('x'))),
  ],
  'a change': [
    /Client 'a' is waiting for watch\('x'\)/,
    (sim) => sim.run('a', (store) => store.watch('x').next()),
  ],
  'nodes that stay down': [
    /did not heal it: n1 crashed/,
    (sim) => sim.cluster.crash('all', { restart: false }).then(() => sim.cluster.get('x')),
  ],
  'a client that stays paused': [
    /did not heal it: client 'a' is paused/,
    (sim) => Promise.all([sim.run('a', () => sleep(5)), sim.pause('a')]),
  ],
  'the end of a loop': [
    /did not finish within 2000 simulation steps/,
    async () => {
      for (;;) await immediate();
    },
    2_000,
  ],
};

for (const [what, [message, run, stepsMax = 20_000]] of Object.entries(stuck)) {
  test(`a test that waits forever for ${what} fails with RAFT_SIMULATION_STUCK and the reason`, async (t) => {
    const { cause } = await failureOf({ faults: 'none', stepsMax }, run);

    t.is(cause.code, 'RAFT_SIMULATION_STUCK');
    t.regex(cause.message, message);
  });
}

soak(
  'a busy loop that never lets virtual time advance is stopped, and the error names its call',
  async (t) => {
    const retry = async (store: Client) => {
      for (;;) await store.set('k', undefined).catch(() => undefined);
    };
    const look = async (store: Client) => {
      while (store.peek('k') === undefined) await null;
    };

    const retried = await failureOf({ faults: 'none' }, (sim) => sim.run('a', retry));
    const looked = await failureOf({ faults: 'none' }, (sim) => sim.run('a', look));

    t.regex(
      retried.cause.message,
      /^Client 'a' keeps retrying set\('k'\) \(at .*\), which fails immediately.* The last error was: /,
    );
    t.true(retried.message.startsWith(`Seed 1 failed: ${retried.cause.message}`));
    t.regex(looked.cause.message, /^Client 'a' keeps calling peek\(\) in a loop/);
  },
);

test('a failure mentions pending real file I/O, and a nested simulate() is rejected', async (t) => {
  const raced = await failureOf({}, async () => {
    await Promise.race([readFile(new URL(import.meta.url)), sleep(5_000)]);
    throw new Error('late');
  });
  const nested = await failureOf({}, () => byHand(() => t.fail()));

  t.regex(raced.message, /virtual time does not wait for: file I\/O/);
  t.is(nested.cause.code, 'RAFT_INVALID_OPTION');
});

soak('a long but finite wait is not reported as a hang', async (t) => {
  await byHand(
    async (sim) => {
      await sim.cluster.set('brief', 1, { ttlMs: 600_000 });
      t.false((await sim.cluster.watch('brief').next()).done);
      await sim.run('a', (store) => store.lock('x', { ttlMs: 100_000 }));
      await t.throwsAsync(sim.cluster.lock('x', { timeoutMs: 100_000 }), { code: 'RAFT_TIMEOUT' });
      const signal = AbortSignal.timeout(100_000);
      await t.throwsAsync(sim.cluster.lock('x', { signal }), { any: true, name: 'TimeoutError' });
      sim.crash('a');
      await sim.cluster.lock('x');
      await sim.run('b', countOnce);
      sim.cutOff('b');
      const many = sim.run('b', (store) => store.setMany([['k', 1]], { timeoutMs: 60_000 }));
      await t.throwsAsync(many, { code: 'RAFT_TIMEOUT' });
    },
    { seeds: 1 },
  );
});

test.serial(
  "a failed AVA assertion, which would hide the simulation's error, causes that error to be printed once",
  async (t) => {
    const printed: string[] = [];
    const { error: print } = console;
    console.error = (text) => printed.push(text);
    t.teardown(() => Object.assign(console, { error: print }));

    const { message } = await failureOf({ faults: 'none' }, async () => {
      throw Object.assign(new Error('by design'), { name: 'TestFailure' });
    });

    t.deepEqual(printed, [message]);
  },
);
