/**
 * Tests that AVA rebuilds the project so that tests never run outdated code. Each test edits a copy
 * of the checkout and runs AVA there.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import test from 'ava';
import * as fc from 'fast-check';
import { root } from '../package/project.ts';
import { directoryOf } from '../support/directory.ts';
import { hangMs } from '../support/hang.ts';
import { until } from '../support/until.ts';

const ava = 'node_modules/ava/entrypoints/cli.mjs';
// ava refuses to watch in CI.
const env = { PATH: process.env.PATH, AVA_FORCE_CI: 'not-ci' };
const quorum = 'src/raft/quorum.ts';
const quorumTest = 'test/raft/quorum.test.ts';
const broken = (text) => text.replace(/function majorityOf.*\{/, '$& return 0;');

function copyOfCheckout(t) {
  const cwd = directoryOf(t);
  // Other tests write into some of these meanwhile.
  const left = /^(?:\.git|node_modules|docs|dist\/(?:mutation|test\/archives))$/;
  fs.cpSync(root, cwd, { recursive: true, filter: (path) => !left.test(relative(root, path)) });
  fs.symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
  const read = (path) =>
    fs.existsSync(join(cwd, path)) ? fs.readFileSync(join(cwd, path), 'utf8') : undefined;
  /** Replaces the file, as many editors do, and gives it an old timestamp, as `cp -p` does. */
  const save = (path, text) => {
    const draft = join(cwd, 'src/.draft');
    fs.writeFileSync(draft, text);
    fs.utimesSync(draft, 1, 1);
    fs.renameSync(draft, join(cwd, path));
  };
  const node = (...words) =>
    new Promise((resolve) => {
      execFile(process.execPath, words, { cwd, env, timeout: hangMs }, (error, stdout, stderr) => {
        resolve({ isOk: error === null, output: stdout + stderr });
      });
    });
  return { cwd, read, save, node };
}

test.serial(
  'a source edit takes effect in the next test run, including in node threads and in the built package',
  async (t) => {
    const { read, save, node } = copyOfCheckout(t);
    const mark = `process.getBuiltinModule('fs').appendFileSync('marks', 'x');`;
    for (const [name, from] of [
      ['a', '../src/index.js'],
      ['b', 'balsa'],
      ['c', 'balsa'],
    ]) {
      const body = `const { createCluster } = await import('${from}'); await (await createCluster()).close(); t.pass();`;
      save(
        `test/${name}.test.ts`,
        `import test from 'ava'; test('opens', async (t) => { ${body} });`,
      );
    }
    const isThread = `!process.getBuiltinModule('worker_threads').isMainThread`;
    save(quorum, `${read(quorum)}\nif (${isThread}) ${mark}`);

    t.like(await node(ava, 'test/a.test.ts'), { isOk: true });
    t.is(read('marks'), 'xxx');
    t.is(read('lib/src/index.js'), undefined);
    t.like(await node(ava, 'test/b.test.ts', 'test/c.test.ts'), { isOk: true });
    t.is(read('marks').length, 9);
    save(quorum, broken(read(quorum)));
    t.regex((await node(ava, quorumTest)).output, /\d+ tests failed/);
  },
);

test.serial(
  "after any edits, dist/ matches the current sources, or the build fails with the compiler's error",
  async (t) => {
    const { cwd, read, save, node } = copyOfCheckout(t);
    const names = ['test/a', 'test/größe b'];
    const bad = 'export const = ;';
    const text = fc.constantFrom('export const n = 1;', 'export const n = 2;', bad, undefined);

    for (const texts of await fc.sample(fc.tuple(text, text), 16)) {
      for (const [at, name] of names.entries()) {
        if (texts[at] === undefined) fs.rmSync(join(cwd, `${name}.ts`), { force: true });
        else save(`${name}.ts`, texts[at]);
      }
      const { isOk, output } = await node('build.js');

      t.is(isOk, !texts.includes(bad), output);
      if (isOk)
        t.deepEqual(
          names.map((name) => read(`dist/${name}.js`)?.split('\n')[0]),
          texts,
        );
      else t.regex(output, /\.ts\(1,\d+\): error/);
    }
  },
);

test.serial('ava --watch reruns a test after each save, and survives a syntax error', async (t) => {
  const { cwd, read, save } = copyOfCheckout(t);
  const sound = read(quorum);
  const child = spawn(process.execPath, [ava, '--watch', quorumTest], { cwd, env });
  const closed = once(child, 'close');
  t.teardown(() => child.kill() && closed);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const nextRun = async () => {
    output = '';
    await until(() => output.includes('Type `u`') || child.exitCode !== null);
    return output;
  };

  t.regex(await nextRun(), /\d+ tests passed/);
  fs.renameSync(join(cwd, 'web'), join(cwd, 'gone'));
  // Let several polls find the folder missing. There is no event to wait for.
  await setTimeout(1_500);
  fs.renameSync(join(cwd, 'gone'), join(cwd, 'web'));
  save(quorum, broken(sound));
  t.regex(await nextRun(), /\d+ tests failed/);
  save(quorum, `${sound}}`);
  // The compiler writes the place and the error separately, and ava ends each chunk with a newline.
  t.regex(await nextRun(), /quorum\.ts\(\d+,1\):\s+error/);
  save(quorum, sound);
  t.regex(await nextRun(), /\d+ tests passed/);
});
