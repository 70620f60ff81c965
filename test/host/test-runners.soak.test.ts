/** The real Vitest, Jest and tsx. They come from the registry, so only the soak runs them. */
import test from 'ava';
import { exampleFiles } from '../markdown.js';
import { addPackages, installed, run } from '../package/project.js';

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

test.serial('a cluster works under the fake timers of Vitest and Jest', async (t) => {
  t.timeout(600_000);
  const cwd = await installed(t, {
    'vitest.test.js': `import { expect, test, vi } from 'vitest';
      const load = () => import('balsa'); ${tests('vi', 'shouldAdvanceTime')}`,
    'jest.test.cjs': `const load = () => require('balsa'); ${tests('jest', 'advanceTimers')}`,
    'session.test.js': exampleFiles['session.test.js'] ?? '',
  });
  await addPackages(cwd, 'vitest@3', 'jest@29');

  await t.notThrowsAsync(run(cwd, 'npx', 'vitest', 'run', 'vitest.test.js', 'session'));
  await t.notThrowsAsync(run(cwd, 'npx', 'jest', '--testRegex', 'jest.test.cjs'));
});

test.serial('a custom machine in TypeScript loads under tsx', async (t) => {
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
  await addPackages(cwd, 'tsx@4');

  t.is((await run(cwd, 'npx', 'tsx', 'app.ts')).stdout, 'yes\n');
  t.is((await run(cwd, 'node', '--import', 'tsx', 'app.ts')).stdout, 'yes\n');
});
