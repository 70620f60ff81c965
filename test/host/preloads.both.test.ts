/**
 * Tests that the modules that an application preloads (with `--require` or `--import`) don't run in
 * the nodes' threads, unless a custom state machine needs them.
 *
 * To find out which preloads a state machine needs, balsa imports it in trial threads with
 * different preloads. Two kinds of preload are known by name: loaders such as tsx, which only load
 * modules, and Yarn's .pnp.cjs, without which no thread can find a package.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Preloads } from '../../src/actor/supervisor/preloads.ts';
import { emptyProject } from '../package/project.ts';
import { soak, test } from '../support/soak.ts';
import { type Launch, runProgram } from './program.ts';

const machineOf = (response: string): string => `export const createStateMachine = () => ({
  apply: () => ${response}, query: () => 0, snapshot: () => new Uint8Array(1), restore() {} });`;
const index = JSON.stringify(new URL('../../src/index.ts', import.meta.url));

const files = {
  'count.cjs': "require('node:fs').appendFileSync(__dirname + '/runs', '.');",
  'count.js': "import './count.cjs';",
  'greeting.cjs': "globalThis.greeting = { text: 'hi' };",
  'plain.js': machineOf("'plain'"),
  'needy.js': `const { text } = globalThis.greeting; ${machineOf('text')}`,
  'set-up.js': `import './count.cjs'; import { createCluster } from ${index};
    const stateMachine = new URL('missing.js', import.meta.url);
    await createCluster({ size: 1, stateMachine }).catch(() => {});`,
};

const runsIn = (cwd: string): number => readFileSync(join(cwd, 'runs')).length;
const withMachine = (cwd: string, name: string): string[] => [
  JSON.stringify({ stateMachine: pathToFileURL(join(cwd, name)) }),
];

const launches: readonly (readonly [string, Launch, number])[] = [
  ['--require', { flags: ['--max-old-space-size=900', '-r', './count.cjs'] }, 3],
  ['--import', { flags: ['--import=./count.js'] }, 1],
  ['NODE_OPTIONS', { env: { NODE_OPTIONS: '--title=app --require "./count.cjs"' } }, 3],
];

for (const [how, launch, threads] of launches) {
  soak(`a module that is preloaded with ${how} does not run in the nodes' threads`, async (t) => {
    const cwd = emptyProject(t, files);

    t.is(await runProgram('one-write', [JSON.stringify({ threads })], { ...launch, cwd }), '1');
    t.is(runsIn(cwd), 1);
  });
}

soak(
  "a preloaded module that a custom state machine does not need does not run in the nodes' threads",
  async (t) => {
    const cwd = emptyProject(t, files);
    const flags = ['-r', './count.cjs'];

    t.is(await runProgram('one-write', withMachine(cwd, 'plain.js'), { flags, cwd }), 'plain');
    t.is(runsIn(cwd), 1);
  },
);

soak(
  "the nodes' threads load only the preloaded module that their state machine needs",
  async (t) => {
    const cwd = emptyProject(t, files);
    const flags = ['-r', './greeting.cjs', '-r', './count.cjs'];

    t.is(await runProgram('one-write', withMachine(cwd, 'needy.js'), { flags, cwd }), 'hi');
    t.is(runsIn(cwd), 1);
  },
);

soak(
  'if a preload itself creates a cluster whose state machine is missing, it runs in one trial thread instead of recursively',
  async (t) => {
    const cwd = emptyProject(t, files);

    t.is(await runProgram('one-write', [], { flags: ['--import', './set-up.js'], cwd }), '1');
    t.is(runsIn(cwd), 2);
  },
);

test("a thread without preloads keeps the process's permission flags and export conditions", (t) => {
  const execArgv = ['--permission', '--allow-fs-read=/a', '-C', 'dev', '-r', 'apm', '--expose-gc'];

  const { execArgv: kept, env } = new Preloads(execArgv, '--allow-fs-write "/b \\"c\\""').only([]);

  t.deepEqual(kept, [
    ...['--allow-fs-write', '/b "c"'],
    ...['--permission', '--allow-fs-read', '/a', '-C', 'dev'],
  ]);
  t.false('NODE_OPTIONS' in Object(env));
});

test('a thread without preloads keeps the flags that decide which modules it can load', (t) => {
  const flags = [
    ...['--experimental-import-text', '--experimental-strip-private-modules'],
    ...['--no-require-module', '--allow-ffi'],
  ];
  const execArgv = [...flags, '--experimental-package-map=map.json', '-r', 'apm'];

  const { execArgv: kept } = new Preloads(execArgv, '').only([]);

  t.deepEqual(kept, [...flags, '--experimental-package-map', 'map.json']);
});

test("a thread without preloads is not given V8's --allow-… flags, which a Worker rejects", (t) => {
  const execArgv = ['--allow-natives-syntax', '--allow-unsafe-function-constructor', '-r', 'apm'];

  t.deepEqual(new Preloads(execArgv, '').only([]).execArgv, []);
});

test("a preload counts as a loader only if it belongs to a known loader package, and Yarn's .pnp.cjs is kept for every thread", (t) => {
  const loaders = ['ts-node/register', '/app/node_modules/tsx/dist/cjs/index.cjs', '/app/.pnp.cjs'];
  const others = ['tsx-metrics', '/app/node_modules/tsx/dist/preflight.cjs', '/tsx/register.js'];
  const execArgv = [...loaders, ...others].flatMap((name) => ['-r', name]);

  const preloads = new Preloads(execArgv, '');

  t.deepEqual(
    preloads.loaders.map(({ specifier }) => specifier),
    loaders,
  );
  t.deepEqual(preloads.essential, [{ flag: '--require', specifier: '/app/.pnp.cjs' }]);
});
