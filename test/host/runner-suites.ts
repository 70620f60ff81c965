/** Generates the same suite of `balsa/test` tests for each test runner. */
import type { ProjectFiles } from '../package/project.ts';

/** The code that differs between runners. */
export interface Runner {
  readonly name: string;
  readonly extension: 'js' | 'cjs';
  /** Runs the test files whose paths follow. */
  readonly command: string;
  /**
   * Code that defines the assertion `same`, and `test`, whose tests run serially and get a context.
   */
  readonly head: string;
  /** Defines `fake`, `advance` and `unfake`. */
  readonly timers: string;
  /** What it prints if `same` fails in a seed. */
  readonly failure: RegExp;
}

export const runners: readonly Runner[] = [
  {
    name: 'ava',
    extension: 'js',
    command: 'node node_modules/ava/entrypoints/cli.js --timeout=5m',
    head: `import ava from 'ava';
      let current;
      const test = (title, run) => ava.serial(title, async (t) => {
        await run(current = t);
        t.pass();
      });
      const same = (found, expected) => current.deepEqual(found, expected);`,
    timers: `import sinon from 'sinon';
      let clock;
      // With a fake nextTick, ava would not start.
      const fake = (isEarly) => {
        clock = sinon.useFakeTimers({ toNotFake: isEarly ? ['nextTick'] : [] });
      };
      const advance = (ms) => clock.tick(ms);
      const unfake = () => clock.restore();`,
    failure: /Seed \d+ failed: The test has failed/,
  },
  {
    name: 'vitest',
    extension: 'js',
    command: 'npx --no -- vitest run --testTimeout=300000 --hookTimeout=300000',
    head: `import { expect, test } from 'vitest';
      const same = (found, expected) => expect(found).toStrictEqual(expected);`,
    timers: `import { vi } from 'vitest';
      const fake = () => vi.useFakeTimers();
      const advance = (ms) => vi.advanceTimersByTime(ms);
      const unfake = () => vi.useRealTimers();`,
    failure: /Seed \d+ failed: expected .*- +"count": 1,/s,
  },
  {
    name: 'jest',
    extension: 'cjs',
    command: 'npx --no -- jest --testTimeout=300000 --testRegex=test.cjs --runTestsByPath',
    head: `const cleanups = [];
      afterEach(() => cleanups.pop()?.());
      const test = (title, run) => it(title, () => run((close) => cleanups.push(close)));
      const same = (found, expected) => expect(found).toStrictEqual(expected);`,
    timers: `const fake = () => jest.useFakeTimers();
      const advance = (ms) => jest.advanceTimersByTime(ms);
      const unfake = () => jest.useRealTimers();`,
    failure: /Seed \d+ failed: expect\(received\)/,
  },
  {
    name: 'node-test',
    extension: 'js',
    command: 'node --test --test-reporter=spec',
    head: `import { test } from 'node:test';
      const same = assert.deepStrictEqual;`,
    timers: `import { mock } from 'node:test';
      const fake = () => mock.timers.enable();
      const advance = (ms) => mock.timers.tick(ms);
      const unfake = () => mock.timers.reset();`,
    failure: /\[cause\]: AssertionError/,
  },
];

const imports = `import assert from 'node:assert';
  import { createRequire } from 'node:module';
import { readFileSync, writeFileSync } from 'node:fs';
  import { readFile } from 'node:fs/promises';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { pathToFileURL } from 'node:url';
  import { connect, RaftError } from 'balsa';
  import { createTestCluster, simulate } from 'balsa/test';
  import { advance, fake, unfake } from './timers.EXTENSION';`;

/** A buggy test that retries a write that may have been applied, so it fails only under a fault. */
export const mistake = `
const countsTwice = (compare) => async (sim) => {
  await sim.run('worker', async (store) => {
    await sleep(Math.random() * 1_000);
    while (!(await store.increment('n').catch(() => 0)));
  });
  compare({ count: await sim.cluster.get('n') }, { count: 1 });
};`;

const tests = `
const hourMs = 3_600_000;

check('hours pass in a moment, on every kind of timer', async () => {
  const waits = [
    () => new Promise((resolve) => setTimeout(resolve, hourMs)),
    () => sleep(hourMs),
    () => new Promise((resolve) => AbortSignal.timeout(hourMs).addEventListener('abort', resolve)),
  ];
  const report = await simulate({ seeds: 2, faults: 'none' }, async (sim) => {
    await sim.cluster.set('session', 'ann', { ttlMs: hourMs });
    const hours = await Promise.all(waits.map((wait, at) => sim.run('w' + at, async () => {
      const [date, now] = [Date.now(), performance.now()];
      await new Promise((resolve) => process.nextTick(resolve));
      await new Promise((resolve) => queueMicrotask(resolve));
      await new Promise((resolve) => setImmediate(resolve));
      await wait();
      return [new Date() - date, performance.now() - now].map((ms) => Math.round(ms / 1_000));
    })));
    same(hours, waits.map(() => [3_600, 3_600]));
    await sleep(5_000);
    same(await sim.cluster.get('session'), undefined);
  });
  same(report.seeds, 2);
});

check('a seed that fails repeats, and has its page', async () => {
  const page = 'seen/NAME.html';
  const program = countsTwice(assert.deepEqual);
  const failure = (options) => simulate(options, program).then(assert.fail, (error) => error);
  const error = await failure({ seeds: 200 });
  const byOption = await failure({ seed: error.seed, page });
  process.env.BALSA_SEED = error.seed;
  const byVariable = await failure({ seeds: 1 });
  delete process.env.BALSA_SEED;

  assert(error instanceof RaftError && error.code === 'RAFT_SIMULATION_FAILED', error);
  for (const again of [byOption, byVariable]) same(again.faults, error.faults);
  same([byOption.seed, byVariable.seed], [error.seed, error.seed]);
  assert.match(readFileSync(page, 'utf8'), /^<!doctype html>.*worker/is);
  writeFileSync('seen/NAME.json', JSON.stringify({ seed: error.seed, faults: error.faults }));
});

check('a custom machine and the values of the store work under faults', async () => {
  const value = { since: new Date(0), tags: new Set(['a']), bytes: Uint8Array.of(1) };
  await simulate({ seeds: 3, stateMachine: pathToFileURL('sum.js') }, async (sim) => {
    await sim.cluster.submit(2);
    same((await sim.cluster.submit(3)).result, 5);
    await sim.cluster.set('k', value);
    same(await sim.cluster.get('k'), value);
  });
});

check('a rejection that nobody handles, or a timer that throws, fails only its seed', async () => {
  const lost = () => { throw new Error('lost'); };
  for (const begin of [async () => lost(), () => setTimeout(lost, 10)]) {
    const run = simulate({ seed: 1, faults: 'none' }, async () => { begin(); await sleep(1_000); });
    await assert.rejects(run, (error) => error.cause.message === 'lost');
  }
});

const { random } = Math;
const { randomInt } = createRequire(process.cwd() + '/')('node:crypto');
check('functions that a library has kept follow the seed', async () => {
  const runs = [];
  await simulate({ seeds: 1, faults: 'none' }, () => runs.push([random(), randomInt(2 ** 40)]));
  same(runs[1], runs[0]);
});

check('a simulation that waits for nothing says so', async () => {
  const run = simulate({ seed: 1, faults: 'none' }, () => new Promise(() => {}));
  await assert.rejects(run, { code: 'RAFT_SIMULATION_FAILED' });
});

check('code beside a simulation keeps the timers of its test', async () => {
  const globals = () => [setTimeout, setImmediate, Date, Date.now, Math.random, process.nextTick];
  const before = globals();
  let [hasFired, isDone] = [false, false];
  const timer = setTimeout(() => { hasFired = true; }, hourMs);
  const startMs = Date.now();
  const running = simulate({ seeds: 3, faults: 'none' }, () => sleep(2 * hourMs));
  const ended = running.finally(() => { isDone = true; });
  do {
    await readFile('package.json');
    const passedMs = Date.now() - startMs;
    assert(isFake ? passedMs === 0 : Math.abs(passedMs) < hourMs, passedMs + ' ms have passed');
  } while (!isDone);
  await ended;

  same(hasFired, false);
  assert.deepStrictEqual(globals(), before);
  if (isFake) advance(hourMs);
  else await new Promise((resolve) => setTimeout(resolve, 1));
  same(hasFired, isFake);
  clearTimeout(timer);
});

let cluster;
check('a test cluster serves, and cannot be found by accident', async (context) => {
  cluster = await createTestCluster({ teardown: context, requestTimeoutMs: 120_000 });
  await cluster.set('k', 1);
  same(await (await cluster.connect('worker')).get('k'), 1);
  await assert.rejects(connect({ timeoutMs: 20 }), RaftError);
});

check('the cluster has ended with its test', async () => {
  await assert.rejects(cluster.get('k'), { code: 'RAFT_STOPPED' });
});`;

/**
 * For each way of faking timers, the code before all imports, and the code that defines `check`.
 */
const variants = {
  real: ['', 'const isFake = false; const check = test;'],
  fake: [
    '',
    `const isFake = true;
    const check = (title, run) => test(title, async (context) => {
      fake();
      await run(context).finally(unfake);
    });`,
  ],
  early: [
    "import './fake-first.EXTENSION';",
    `const isFake = true; const check = test;
    const finish = () => test('the fakes go', async () => unfake());`,
  ],
} as const;

/** The names of the files whose tests pass. Each writes `seen/RUNNER-VARIANT.json`. */
export const variantNames: readonly string[] = Object.keys(variants);

/** The file of a runner's folder that fails, as a user's test would. */
export const failingName = 'mistake';

export function suiteOf({ name, extension, head, timers }: Runner): ProjectFiles {
  const files: Record<string, string> = {
    timers: `${timers}\nexport { advance, fake, unfake };`,
    'fake-first': "import { fake } from './timers.EXTENSION';\nfake(true);",
    [`${failingName}.test`]: `${imports}\n${head}${mistake}
      test('by the runner', async () => { await simulate(countsTwice(same)); });
      test('by Node.js', async () => { await simulate(countsTwice(assert.deepStrictEqual)); });`,
  };
  for (const [variant, [first, check]] of Object.entries(variants)) {
    const text = [first, imports, head, check, mistake, tests, first && 'finish();'].join('\n');
    files[`${variant}.test`] = text.replaceAll('NAME', `${name}-${variant}`);
  }
  const written = Object.entries(files).map(([file, text]) => {
    const code = text.replaceAll('EXTENSION', extension);
    return [`${name}/${file}.${extension}`, extension === 'js' ? code : asCommonJs(code)];
  });
  return Object.fromEntries(written);
}

function asCommonJs(code: string): string {
  return code
    .replace(/import (.+) from ('.+');/g, (_, names: string, from: string) => {
      return `const ${names.replace(' as ', ': ')} = require(${from});`;
    })
    .replace(/import ('.+');/g, 'require($1);')
    .replace('export {', 'module.exports = {');
}

export const sumMachine = `export function createStateMachine() {
  let sum = 0;
  return {
    apply: (n) => (sum += n),
    query: () => sum,
    snapshot: () => Uint8Array.of(sum),
    restore(bytes) { [sum] = bytes; },
  };
}`;
