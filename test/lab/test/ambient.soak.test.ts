/**
 * Tests that the virtual time of `simulate()` works alongside the fake timers of Sinon, Vitest and
 * Jest, which the test installs from the npm registry.
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { build } from 'esbuild';
import { addPackages, emptyProject, type ProjectFiles, run } from '../../package/project.ts';

/**
 * The shared test code. It needs `test`, the imports below, and `fakes`, whose functions each
 * install fake timers and return a function that removes them.
 */
const suite = `
for (const [name, fake] of Object.entries({ none: () => () => {}, ...fakes })) {
  const under = (title, body) => test(name + ': ' + title, async () => {
    const undo = fake();
    try { await body(); } finally { undo(); }
  });
  for (const [title, body] of Object.entries(balsa.cases)) under(title, body);

  under('lodash debounces in virtual time', () => balsa.simulated(async () => {
    await new Promise((resolve) => lodash.debounce(resolve, 60_000)());
    assert.equal(performance.now(), 60_000);
  }));

  test(name + ': a neighbour installs and removes them', async () => {
    const before = balsa.globals();
    const running = balsa.simulated(async () => {
      for (let count = 0; count < 40; count++) await new Promise((go) => setTimeout(go, 1_000));
      return [performance.now(), Date.now() % 60_000].join();
    });
    for (let count = 0; count < 10; count++) {
      const undo = fake();
      await new Promise((resolve) => realTick(resolve));
      undo();
      await new Promise((resolve) => realTick(resolve));
    }
    assert.equal(await running, '40000,40000');
    await new Promise((resolve) => setTimeout(resolve, 1));
    assert.deepEqual(balsa.globals().map(([, value]) => value), before.map(([, value]) => value));
  });
}`;

const keptFake = `
test('a fake that a module has kept is virtual', async () => {
  const undo = fakes.all();
  const kept = setTimeout;
  await balsa.simulated(() => new Promise((resolve) => kept(resolve, 1_000))).finally(undo);
});`;

const imports = `import assert from 'node:assert'; import lodash from 'lodash';
  import * as balsa from './cases.mjs'; const realTick = process.nextTick;`;

const files: ProjectFiles = {
  'sinon.js': `${imports} import { test } from 'node:test';
    import sinon from '@sinonjs/fake-timers';
    const toFake = Object.keys(sinon.timers).filter((name) => name !== 'nextTick');
    const fakes = { all: () => sinon.install({ toFake }).uninstall };
    ${suite}${keptFake}`,
  'vitest.test.js': `${imports} import { test, vi } from 'vitest';
    const fakes = {
      all: () => (vi.useFakeTimers(), vi.useRealTimers),
      date: () => (vi.setSystemTime(0), vi.useRealTimers),
      spies: () => (vi.spyOn(Math, 'random'), vi.spyOn(Date, 'now'), vi.restoreAllMocks),
    };
    ${suite}${keptFake}`,
  'jest.test.cjs': `const assert = require('node:assert'); const lodash = require('lodash');
    const balsa = require('./cases.cjs'); const realTick = process.nextTick;
    const fakes = {
      all: () => (jest.useFakeTimers(), jest.useRealTimers),
      legacy: () => (jest.useFakeTimers({ legacyFakeTimers: true }), jest.useRealTimers),
    };
    ${suite}${keptFake}`,
  'faked-first.js': `import assert from 'node:assert'; import sinon from '@sinonjs/fake-timers';
    const clock = sinon.install({ toNotFake: ['nextTick'] });
    const { simulated } = await import('./cases.mjs');
    const isAborted = async () => {
      const signal = AbortSignal.timeout(100);
      await new Promise((resolve) => setTimeout(resolve, 200));
      return signal.aborted;
    };
    const whileFaked = await simulated(isAborted).finally(clock.uninstall);
    assert.deepEqual([whileFaked, await simulated(isAborted)], [true, true]);`,
  'copies.js': `${imports} import second from './cases.cjs';
    const before = balsa.globals();
    const work = () => new Promise((resolve) => setTimeout(() => resolve(performance.now()), 1e6));
    const times = await Promise.all([balsa, second, balsa].map((copy) => copy.simulated(work)));
    assert.deepEqual([times, balsa.globals()], [[1e6, 1e6, 1e6], before]);`,
};

async function project(t: ExecutionContext): Promise<string> {
  const cwd = emptyProject(t, files);
  const entryPoints = [fileURLToPath(new URL('ambient/cases.ts', import.meta.url))];
  const common = { entryPoints, bundle: true, platform: 'node' } as const;
  await build({ ...common, format: 'esm', outfile: join(cwd, 'cases.mjs') });
  await build({ ...common, format: 'cjs', outfile: join(cwd, 'cases.cjs') });
  await addPackages(cwd, 'runners');
  return cwd;
}

test('simulated code uses virtual time under the fake timers of Sinon, Vitest and Jest, and with two copies of balsa', async (t) => {
  t.timeout(600_000);
  const cwd = await project(t);

  await t.notThrowsAsync(run(cwd, 'node', 'faked-first.js'));
  await t.notThrowsAsync(run(cwd, 'node', 'sinon.js'));
  await t.notThrowsAsync(run(cwd, 'npx', 'vitest', 'run', 'vitest.test.js'));
  await t.notThrowsAsync(run(cwd, 'npx', 'jest', '--testRegex', 'jest.test.cjs'));
  await t.notThrowsAsync(run(cwd, 'node', 'copies.js'));
});
