/**
 * Tests that the preloads in a Node.js configuration file or an environment file do not run in the
 * threads and processes that balsa starts, and that the file's other options still apply there.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { configFileFlags } from '../../src/actor/supervisor/config-file.ts';
import { Preloads } from '../../src/actor/supervisor/preloads.ts';
import { emptyProject } from '../package/project.ts';
import { soak, test } from '../support/soak.ts';
import { runProgram } from './program.ts';

const machineOf = (response: string): string => `export const createStateMachine = () => ({
  apply: () => ${response}, query: () => 0, snapshot: () => new Uint8Array(1), restore() {} });`;
const nodeOptions = { require: './count.cjs' };
const major = Number.parseInt(process.versions.node, 10);

const files = {
  'count.cjs': "require('node:fs').appendFileSync(__dirname + '/runs', '.');",
  'count.js': "import './count.cjs';",
  'node.config.json': JSON.stringify({ nodeOptions: { import: ['./count.js'] } }),
  'other.json': JSON.stringify({ nodeOptions }),
  'app.env': 'NODE_OPTIONS="--require ./count.cjs"',
  'sandboxed.js': machineOf("[process.permission.has('child'), process.noDeprecation].join()"),
};

const runsIn = (cwd: string): number => readFileSync(join(cwd, 'runs')).length;
const withMachine = (cwd: string, name: string): string[] => [
  JSON.stringify({ stateMachine: pathToFileURL(join(cwd, name)) }),
];

for (const flag of [
  '--config-file',
  '--experimental-default-config-file',
  '--experimental-config-file=other.json',
  '--env-file=app.env',
]) {
  const [register, tag] = flag === '--config-file' ? [test, ' @slow'] : [soak, ''];
  register(`a preload from ${flag} does not run in the nodes' threads${tag}`, async (t) => {
    const cwd = emptyProject(t, files);

    t.is(await runProgram('one-write', ['{}'], { flags: [flag], cwd }), '1');
    t.is(runsIn(cwd), 1);
  });
}

soak("the nodes' threads keep the permissions and other options of the file", async (t) => {
  const cwd = emptyProject(t, files);
  const permission = { 'allow-fs-read': '*', 'allow-fs-write': [cwd], 'allow-worker': true };
  const config = { nodeOptions: { ...nodeOptions, deprecation: false }, permission };
  writeFileSync(join(cwd, 'node.config.json'), JSON.stringify(config));
  const launch = { flags: ['--config-file'], cwd };

  t.is(await runProgram('one-write', withMachine(cwd, 'sandboxed.js'), launch), 'false,true');
  t.is(runsIn(cwd), 1);
});

soak("the nodes' threads stay in the permission model if the file cannot be read", async (t) => {
  const cwd = emptyProject(t, files);
  const checkout = fileURLToPath(new URL('../../', import.meta.url));
  const readable = [checkout, ...['sandboxed.js', 'package.json'].map((name) => join(cwd, name))];
  const permission = { 'allow-fs-read': readable, 'allow-fs-write': cwd, 'allow-worker': true };
  writeFileSync(join(cwd, 'node.config.json'), JSON.stringify({ permission }));
  const launch = { flags: ['--config-file', '--require', './count.cjs'], cwd };

  t.is(await runProgram('one-write', withMachine(cwd, 'sandboxed.js'), launch), 'false,');
});

soak("the nodes' threads ignore the file's options if NODE_OPTIONS replaced them", async (t) => {
  const cwd = emptyProject(t, files);
  const ignored = { import: 'tsx', 'allow-child-process': true, deprecation: false };
  writeFileSync(join(cwd, 'node.config.json'), JSON.stringify({ nodeOptions: ignored }));
  const env = { NODE_OPTIONS: '--permission --allow-fs-read=* --allow-worker' };
  const launch = { flags: ['--config-file'], cwd, env };

  t.is(await runProgram('one-write', withMachine(cwd, 'sandboxed.js'), launch), 'false,');
});

test('the last file counts, with the configuration for this version of Node.js', (t) => {
  const config = { nodeOptions: { import: ['a', 'b'], warnings: false }, permission: {} };
  const configs = [
    { nodeVersion: major - 1, config: { nodeOptions } },
    { nodeVersion: major, config },
  ];
  const cwd = emptyProject(t, { ...files, 'last.json': `\ufeff${JSON.stringify({ configs })}` });
  const flags = ['other.json', 'last.json'].map((name) => `--config-file=${join(cwd, name)}`);

  t.deepEqual(configFileFlags(flags), [
    '--permission',
    '--import=a',
    '--import=b',
    '--no-warnings',
  ]);
});

test('a child process keeps every option but the preloads and the files that name them', (t) => {
  const execArgv = ['--env-file', 'app.env', '--config-file=a.json', '--title', 'app'];
  const configured = ['--import=exporter', '--conditions=dev'];

  const child = new Preloads(execArgv, '--max-old-space-size=900', configured).forChildProcess();

  t.deepEqual(child.execArgv, [
    ...['--max-old-space-size=900', '--title', 'app'],
    ...['--conditions', 'dev'],
  ]);
  t.is(child.env?.['NODE_OPTIONS'], undefined);
});
