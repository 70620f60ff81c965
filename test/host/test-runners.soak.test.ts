/**
 * Tests balsa and `balsa/test` under real test runners and tsx. Most of them are installed from the
 * registry, so these tests are only part of the soak run.
 *
 * `balsa/test` provides `simulate()`, which runs a test under faults that are chosen by a random
 * seed, and reports the seed if the test fails.
 */
import assert from 'node:assert';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import test from 'ava';
import { type SimulationError, simulate } from '../../src/lab/test/index.ts';
import { exampleFiles } from '../docs/markdown.ts';
import { addPackages, installed, link, run } from '../package/project.ts';
import {
  failingName,
  mistake,
  type Runner,
  runners,
  suiteOf,
  sumMachine,
  variantNames,
} from './runner-suites.ts';

const tests = (tool: string, advancing: string): string => `
for (const threads of [0, 3]) {
  test('failover and a time limit', async () => {
    ${tool}.useFakeTimers();
    const cluster = await (await load()).createCluster({ threads });
    await cluster.set('k', 1);
    await cluster.crash(await cluster.waitForLeader());
    await cluster.set('k', 2);
    await cluster.pause(cluster.nodes);
    await expect(cluster.set('k', 3, { timeoutMs: 50 })).rejects.toHaveProperty('code');
    await cluster.close();
    ${tool}.useRealTimers();
  }, 60_000);
}
test('skipped time', async () => {
  ${tool}.useFakeTimers({ ${advancing}: true });
  const cluster = await (await load()).createCluster({ threads: 0 });
  await cluster.set('k', 1, { ttlMs: 600_000 });
  ${tool}.advanceTimersByTime(601_000);
  expect(await cluster.get('k')).toBe(undefined);
  await cluster.close();
  ${tool}.useRealTimers();
}, 60_000);`;

const cleanups: (() => void)[] = [];
/** One project has all runners. */
let project = '';

test.before(async (t) => {
  t.timeout(600_000);
  project = await installed(
    { teardown: (cleanup) => cleanups.push(cleanup) },
    {
      'vitest.test.js': `import { expect, test, vi } from 'vitest';
        const load = () => import('balsa'); ${tests('vi', 'shouldAdvanceTime')}`,
      'jest.test.cjs': `const load = () => require('balsa'); ${tests('jest', 'advanceTimers')}`,
      'session.test.js': exampleFiles['session.test.js'] ?? '',
      'sum.js': sumMachine,
      ...Object.assign({}, ...runners.map(suiteOf)),
    },
  );
  await addPackages(project, 'runners');
  link(project, 'ava');
});

test.after.always(() => {
  for (const cleanup of cleanups) cleanup();
});

test.serial('a cluster works under the fake timers of Vitest and Jest', async (t) => {
  t.timeout(600_000);

  await t.notThrowsAsync(run(project, 'npx', 'vitest', 'run', 'vitest.test.js', 'session'));
  await t.notThrowsAsync(run(project, 'npx', 'jest', '--testRegex', 'jest.test.cjs'));
});

function runFiles(
  { name, extension, command }: Runner,
  files: readonly string[],
): Promise<unknown> {
  const [program = '', ...words] = command.split(' ');
  const paths = files.map((file) => `${name}/${file}.test.${extension}`);
  return run(project, program, ...words, ...paths);
}

/**
 * Runs the suites' buggy test in this process, which has another build of balsa, and returns its
 * error.
 */
function expectedFailure(): Promise<SimulationError> {
  const test = new Function('sleep', `${mistake} return countsTwice;`)(sleep)(assert.deepEqual);
  return simulate(test).catch((error) => error);
}

for (const runner of runners) {
  const { name, extension } = runner;

  test.serial(`balsa/test works in ${name}, with real and with fake timers`, async (t) => {
    t.timeout(600_000);
    const { seed, faults } = await expectedFailure();

    await runFiles(runner, variantNames);

    for (const variant of variantNames) {
      const seen = readFileSync(join(project, `seen/${name}-${variant}.json`), 'utf8');
      t.deepEqual(JSON.parse(seen), { seed, faults }, variant);
    }
  });

  test.serial(`${name} shows the seed, the faults and the source line of a failure`, async (t) => {
    t.timeout(600_000);
    const { seed, faults } = await expectedFailure();
    const file = `${failingName}.test.${extension}`;
    const lines = readFileSync(join(project, name, file), 'utf8').split('\n');
    const line = lines.findIndex((text) => text.includes('compare({')) + 1;

    const { message } = await t.throwsAsync(runFiles(runner, [failingName]));

    const printed = stripVTControlCharacters(message);
    t.true(faults.length > 0);
    for (const text of [`BALSA_SEED=${seed}`, ...faults, `${file}:${line}:`]) {
      t.true(printed.includes(text), `${text} is not in ${printed}`);
    }
    t.regex(printed, /Seed \d+ failed: Expected values to be strictly deep-equal/);
    t.regex(printed, runner.failure);
    t.notRegex(printed, /Failed to fully serialize/);
  });
}

test.serial('a custom state machine written in TypeScript loads under tsx', async (t) => {
  t.timeout(600_000);
  const cwd = await installed(t, {
    'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./*"] } } }',
    'answer.ts': `export enum Answer { Yes = 'yes' }`,
    'machine.ts': `import { Answer } from '@/answer';
      export const createStateMachine = () => ({
        apply: () => Answer.Yes, query: () => 0,
        snapshot: () => new Uint8Array(1), restore() {} });`,
    'app.ts': `import { createCluster } from 'balsa';
      process.chdir('/');
      const cluster = await createCluster({ stateMachine: new URL('machine.js', import.meta.url) });
      console.log((await cluster.submit(1)).result);
      await cluster.close();`,
  });
  await addPackages(cwd, 'runners');

  t.is((await run(cwd, 'npx', 'tsx', 'app.ts')).stdout, 'yes\n');
  t.is((await run(cwd, 'node', '--import', 'tsx', 'app.ts')).stdout, 'yes\n');
});

/** A state machine that stores `stored`. Its query uses the clock and random numbers, as it may. */
const machineOf = (top: string, stored: string): string => `${top}
  export const createStateMachine = () => {
    let rows = [];
    return {
      apply: (_command, _index, { nowMs }) => rows.push(${stored}),
      query: () => [rows, Date.now(), new Date(), Math.random()],
      snapshot: () => new TextEncoder().encode(JSON.stringify(rows)),
      restore(bytes) { rows = JSON.parse(new TextDecoder().decode(bytes)); },
    };
  };`;

/** Defines `outcomeOf`, which simulates a program that opens a store with the machine in a file. */
const machineProgram = `const outcomeOf = (file) =>
  simulate({ seeds: 1, size: 1, faults: 'none', shrink: false }, async () => {
    const store = await openStore({ stateMachine: pathToFileURL(file) });
    await store.submit(1);
    await store.query(1);
  }).then(() => 'passed', (error) => error.message);`;

test.serial(
  'simulate() detects nondeterministic state machines under Jest, Vitest and tsx',
  async (t) => {
    t.timeout(600_000);
    const imports = `import { pathToFileURL } from 'node:url';
    import { openStore } from 'balsa'; import { simulate } from 'balsa/test';`;
    const checks = `${machineProgram}
    test('machines', async () => {
      expect(await outcomeOf('right.js')).toBe('passed');
      expect(await outcomeOf('zone.js')).toMatch(/time zone is used at .*zone.js:5:/);
    }, 300_000);`;
    const files = {
      'right.js': machineOf('', 'nowMs'),
      'zone.js': machineOf('', 'new Date(nowMs).getHours()'),
      'typed.ts': machineOf('', 'nowMs as number'),
      'salted.ts': machineOf('const salt: number = Math.random();', 'salt'),
      'machines.test.js': `import { expect, test } from 'vitest'; ${imports} ${checks}`,
      'machines.jest.cjs': `${imports.replace(/import (.*?) from (.*?);/g, 'const $1 = require($2);')} ${checks}`,
      'machines.ts': `${imports} ${machineProgram}
      console.log(await outcomeOf('typed.ts'), await outcomeOf('salted.ts'));`,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);

    await t.notThrowsAsync(run(project, 'npx', 'jest', '--testRegex', 'machines.jest.cjs'));
    await t.notThrowsAsync(run(project, 'npx', 'vitest', 'run', 'machines.test.js'));
    const { stdout } = await run(project, 'npx', 'tsx', 'machines.ts');
    t.regex(
      stdout,
      /^passed Seed 1 failed: .*when the module loads.*generated at .*salted\.ts:1:/s,
    );
  },
);
