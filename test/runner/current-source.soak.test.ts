/**
 * Tests that the source runs without a build, and that nothing runs outdated code. Each test edits
 * a copy of the checkout, and runs ava or the command line there.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join, relative } from 'node:path';
import test from 'ava';
import { root } from '../package/project.ts';
import { directoryOf } from '../support/directory.ts';
import { hangMs } from '../support/hang.ts';
import { until } from '../support/until.ts';

const ava = 'node_modules/ava/entrypoints/cli.js';
// ava refuses to watch in CI.
const env = { PATH: process.env.PATH, AVA_FORCE_CI: 'not-ci' };
const quorum = 'src/raft/quorum.ts';
const quorumTest = 'test/raft/quorum.test.ts';
const inMajorityOf = (text, code) => text.replace(/function majorityOf.*\{/, `$& ${code}`);

/** Code that makes each worker thread that loads it append `mark` to the file `marks`. */
const marking = (mark) => `
  if (!process.getBuiltinModule('worker_threads').isMainThread)
    process.getBuiltinModule('fs').appendFileSync('marks', '${mark}');`;

/** A test that starts and closes a cluster of three nodes. */
const opening = (from) => `import test from 'ava';
  import { createCluster } from '${from}';
  test('opens', async (t) => { await (await createCluster()).close(); t.pass(); });`;

function copyOfCheckout(t) {
  const cwd = directoryOf(t);
  const left = ['.cache', '.git', 'docs', 'lib', 'node_modules'];
  fs.cpSync(root, cwd, { recursive: true, filter: (path) => !left.includes(relative(root, path)) });
  fs.symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
  const has = (path) => fs.existsSync(join(cwd, path));
  const read = (path) => fs.readFileSync(join(cwd, path), 'utf8');
  /** Writes the file and gives it an old timestamp, as `cp -p` does. */
  const save = (path, text) => {
    fs.writeFileSync(join(cwd, path), text);
    fs.utimesSync(join(cwd, path), 1, 1);
  };
  const node = (words, more = {}) =>
    new Promise((resolve) => {
      const options = { cwd, env: { ...env, ...more }, timeout: hangMs };
      execFile(process.execPath, words, options, (error, stdout, stderr) => {
        resolve({ isOk: error === null, output: stdout + stderr });
      });
    });
  return { cwd, has, read, save, node };
}

test.serial(
  "the command line runs the current source without a build, also in the nodes' threads",
  async (t) => {
    const { has, read, save, node } = copyOfCheckout(t);
    const sound = read(quorum);
    const start = ['src/cli/main.ts', 'start'];

    save(quorum, sound + marking('a'));
    t.like(await node(start), { isOk: true });
    save(quorum, sound + marking('b'));
    t.like(await node(start), { isOk: true });

    t.regex(read('marks'), /^a+b+$/);
    t.false(has('lib'));
  },
);

test.serial("a failing test's stack trace names the line in src/", async (t) => {
  const { read, save, node } = copyOfCheckout(t);
  save(quorum, inMajorityOf(read(quorum), "throw new Error('here');"));
  const line =
    read(quorum)
      .split('\n')
      .findIndex((text) => text.includes("'here'")) + 1;

  const { output } = await node([ava, quorumTest]);

  t.regex(output, new RegExp(`majorityOf \\(.*/src/raft/quorum\\.ts:${line}:`));
});

test.serial("a stack trace from a node's thread names the line in src/", async (t) => {
  const { read, save, node } = copyOfCheckout(t);
  const writeStack = `if (!process.getBuiltinModule('worker_threads').isMainThread)
    process.getBuiltinModule('fs').appendFileSync('stacks', new Error().stack);`;
  save(quorum, inMajorityOf(read(quorum), writeStack));
  save('test/source.test.ts', opening('../src/index.ts'));

  await node([ava, 'test/source.test.ts']);

  t.regex(read('stacks'), /majorityOf \(.*\/src\/raft\/quorum\.ts:\d+:/);
});

test.serial('tests run the current source in threads, and never an outdated package', async (t) => {
  const { has, read, save, node } = copyOfCheckout(t);
  const sound = read(quorum);
  save('test/source.test.ts', opening('../src/index.ts'));
  save('test/built.test.ts', opening('balsa'));

  save(quorum, sound + marking('a'));
  t.like(await node([ava], { BALSA_ONLY: 'built.' }), { isOk: true });
  t.like(await node([ava, 'test/built.test.ts']), { isOk: true });
  t.is(read('marks'), 'aaaaaa');

  save(quorum, sound + marking('b'));
  t.like(await node([ava, 'test/source.test.ts']), { isOk: true });
  t.is(read('marks'), 'aaaaaabbb');
  t.false(has('lib'));
});

test.serial('ava --watch reruns a test after each save, and survives a syntax error', async (t) => {
  const { cwd, read, save } = copyOfCheckout(t);
  const sound = read(quorum);
  save('test/source.test.ts', opening('../src/index.ts'));
  const child = spawn(process.execPath, [ava, '--watch', 'test/source.test.ts'], { cwd, env });
  const closed = once(child, 'close');
  t.teardown(() => child.kill() && closed);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const nextRun = async () => {
    output = '';
    await until(() => output.includes('Type `u`') || child.exitCode !== null);
    return output;
  };

  t.regex(await nextRun(), /1 test passed/);
  save(quorum, `${sound}}`);
  t.regex(await nextRun(), /quorum\.ts/);
  save(quorum, sound + marking('a'));
  t.regex(await nextRun(), /1 test passed/);
  t.is(read('marks'), 'aaa');
});
