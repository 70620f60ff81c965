/**
 * Tests the CI script, .ci/run, in a repository with empty tests and fake tools that only log their
 * calls.
 *
 * The fixed jobs are in every CI run. The rotating jobs are divided into parts, of which the number
 * in .ci/turn selects one. `--full` runs all jobs, `--since COMMIT` runs the tests that the changes
 * since that commit can affect, and `--release` runs the release check.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import test from 'ava';
import { root } from '../package/project.ts';
import { directoryOf } from '../support/directory.ts';
import { until } from '../support/until.ts';

const require = createRequire(join(root, 'test/runner/'));
const { filesOf, testPaths } = require('./groups.js');
const { readParts } = require('./parts.js');

const soakFiles = filesOf(testPaths(), { mode: '1' });

/** A call that contains `FAIL` fails, one with `HANG` hangs, and one with `EDIT` changes a file. */
const tool = `#!/bin/bash
case "\${0##*/} $1" in
  'node --version') echo "\${VERSION:-v26.15.1}"; exit ;;
  'node --input-type=module') echo 1; exit ;;
  'node -e') cat >/dev/null; exit ;;
  'node test/runner/plan.js') exec "$NODE" "$@" ;;
esac
call="\${0##*/} $* [\${BALSA_SOAK-} \${BALSA_ONLY-}]"
echo "$call\${BALSA_SEED:+ pinned}\${BALSA_QUICK:+ pinned}" >>"$CALLS"
if [[ -n "$HANG" && "$call" == *"$HANG"* ]]; then echo $$ >"$CALLS.pid"; exec sleep 300; fi
if [[ -n "$EDIT" && "$call" == *"$EDIT"* ]]; then echo >>package.json; fi
if [[ -n "$FAIL" && "$call" == *"$FAIL"* ]]; then echo '  1 test failed'; exit 1; fi
echo '  1 test passed'
`;

function repositoryOf(t) {
  const folder = directoryOf(t);
  const [cwd, bin, calls] = ['my clone', 'bin', 'calls'].map((name) => join(folder, name));
  const write = (path, text = '') => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  };
  const git = (...words) =>
    execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.com', ...words], { cwd });
  for (const file of soakFiles) write(`test/${file}`);
  for (const path of ['.ci/run', '.ci/parts.json', '.gitignore', 'test/runner']) {
    cpSync(join(root, path), join(cwd, path), { recursive: true });
  }
  write('.ci/turn', '1\n');
  write('package.json', '{ "type": "module" }');
  write('test/support/failed-seeds.ts', 'export const failedSeeds = {};');
  write('src/etcd/größe.ts', 'export {};\n');
  git('init', '--quiet');
  git('add', '.');
  git('commit', '--quiet', '--no-gpg-sign', '--message', 'first');
  mkdirSync(bin);
  for (const name of ['node', 'npm', 'npx', 'apt-get', 'sudo']) {
    writeFileSync(join(bin, name), tool, { mode: 0o755 });
  }

  const start = (words, more = {}) => {
    writeFileSync(calls, '');
    const PATH = `${bin}:${process.env.PATH}`;
    const env = { ...process.env, PATH, NODE: process.execPath, CALLS: calls, ...more };
    const child = spawn('bash', ['.ci/run', ...words], { cwd, env, detached: true });
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (output += text));
    const ended = once(child, 'close').then(([status]) => {
      const called = readFileSync(calls, 'utf8');
      const soaked = [...called.matchAll(/\[(?:1|full) (.*)\]/g)].flatMap(([, all]) =>
        all.split(','),
      );
      return { status, output, called, soaked };
    });
    return { child, ended };
  };
  const run = (words, more) => start(words, more).ended;
  return { cwd, calls, write, git, start, run };
}

test.serial(
  'a full rotation through the parts runs each rotating job once, and the fixed jobs every time',
  async (t) => {
    const { write, run } = repositoryOf(t);
    const runs = [];

    for (const [at] of readParts().entries()) {
      write('.ci/turn', `${at + 1}\n`);
      runs.push(await run([], { BALSA_ONLY: 'raft' }));
    }

    for (const { status, output, called } of runs) {
      t.is(status, 0, output);
      t.regex(output, /\d+ s in all.*\n\d+ passed, 0 failed\n$/);
      for (const call of [
        'npm cit [ ]',
        'test:slow [ ]',
        '--shard 2/50',
        'biome check',
        'npm start',
        'ava [failed lab/sim/',
      ]) {
        t.true(called.includes(call), call);
      }
    }
    t.deepEqual(runs.flatMap(({ soaked }) => soaked).sort(), soakFiles);
    const others = runs.flatMap(({ called }) => called.match(/--shard \d\/4|run\.ts \w+/g) ?? []);
    t.deepEqual(others.sort(), [
      ...['--shard 1/4', '--shard 2/4', '--shard 3/4', '--shard 4/4'],
      ...['run.ts bun', 'run.ts d097711', 'run.ts deno', 'run.ts node'],
    ]);
  },
);

test.serial(
  'an unknown job or commit, an invalid .ci/turn, or a job that is in no part is rejected before anything runs',
  async (t) => {
    const { write, run } = repositoryOf(t);
    const refuses = async (words, message) => {
      const { status, output, called } = await run(words);
      t.not(status, 0);
      t.regex(output, message);
      t.is(called, '');
    };

    await refuses(['99'], /there is no job "99"/);
    await refuses(['--since', 'nowhere'], /git finds no commit "nowhere"/);
    await refuses(['--resume'], /only with the deep run/);
    await refuses(['--release', '2'], /takes no arguments/);
    await refuses(['--release', '--full'], /takes no arguments/);
    write('.ci/turn', 'next');
    await refuses([], /\.ci\/turn has "next"/);
    write('test/new/a.soak.test.ts');
    await refuses([], /soak:new is in no part/);
    write('.ci/parts.json', '["platforms:node"]');
    await refuses([], /parts\.json cannot be read: expected a list of parts/);
  },
);

test.serial(
  '--since treats untracked files, deleted files and both paths of a moved file as changed',
  async (t) => {
    const { cwd, write, git, run } = repositoryOf(t);
    const foldersSince = async (commit) => {
      const { status, output, soaked } = await run(['--since', commit]);
      t.is(status, 0, output);
      return [...new Set(soaked.map((file) => file.split('/')[0]))].sort();
    };

    t.deepEqual(await foldersSince('HEAD'), []);
    mkdirSync(join(cwd, 'src/features/adapters'), { recursive: true });
    git('mv', 'src/etcd/größe.ts', 'src/features/adapters/größe.ts');
    git('commit', '--quiet', '--no-gpg-sign', '--message', 'second');
    t.deepEqual(await foldersSince('HEAD~1'), ['etcd', 'features', 'generated', 'mutation']);
    write('test/host/fixtures/a new one.ts');
    rmSync(join(cwd, 'src/features/adapters'), { recursive: true });
    t.deepEqual(await foldersSince('HEAD'), ['features', 'host']);
  },
);

test.serial('the release check runs every kind of check once, with fewer seeds', async (t) => {
  const { run } = repositoryOf(t);

  const inherited = { BALSA_SEED: '7', BALSA_QUICK: '1' };
  const { status, output, called, soaked } = await run(['--release'], inherited);

  t.is(status, 0, output);
  t.regex(output, /commit \w{40} has passed the release check\n\d+ passed, 0 failed\n$/);
  t.deepEqual(soaked.sort(), soakFiles);
  t.notRegex(called, /\[full|pinned/);
  const kinds = /npm cit|test:slow|knip|managers\.ts|npm start|--shard \S+|\w+\/run\.ts \w+/g;
  t.deepEqual(called.match(kinds).sort(), [
    ...['--shard 1/4', '--shard 2/4', '--shard 3/4', '--shard 4/4', 'knip'],
    ...['managers.ts', 'npm cit', 'npm start'],
    ...['arm64', 'bun', 'deno', 'node'].map((name) => `platforms/run.ts ${name}`),
    ...['releases/run.ts d097711', 'test:slow', 'tests/run.ts d097711'],
  ]);
});

test.serial(
  'the release check fails if a job fails, or if the working tree has uncommitted changes',
  async (t) => {
    const { git, write, run } = repositoryOf(t);

    const failing = await run(['--release'], { FAIL: 'run.ts arm64' });
    const editing = await run(['--release'], { EDIT: 'knip' });
    const edited = await run(['--release']);
    git('checkout', '--quiet', '.');
    git('config', 'status.showUntrackedFiles', 'no');
    write('src/untracked.ts');
    const untracked = await run(['--release']);

    for (const { status, output } of [failing, editing, edited, untracked]) {
      t.not(status, 0);
      t.notRegex(output, /has passed/);
    }
    t.regex(editing.output, /the commit is unchanged:\n M package\.json/);
    t.regex(edited.output, /M package\.json\n.*Commit or stash/s);
    t.is(edited.called, '');
  },
);

test.serial(
  '--full --resume runs only the jobs that have not yet passed on the current files',
  async (t) => {
    const { write, run } = repositoryOf(t);
    const resumed = () => run(['--full', '--resume']);

    const first = await run(['--full', 'quick', '1']);
    const second = await run(['--full', '--resume'], { FAIL: 'run.ts arm64' });
    const third = await resumed();
    await run(['--full', 'checks'], { FAIL: 'knip' });
    const fourth = await resumed();
    write('src/etcd/größe.ts', 'export const changed = 1;\n');
    const fifth = await resumed();

    t.regex(first.output, /\d+ jobs have not passed yet/);
    t.deepEqual([...first.soaked, ...second.soaked].sort(), soakFiles);
    t.like(second, { status: 1 });
    t.is(second.called.match(/generated\/releases\/run\.ts/g).length, 1);
    t.notRegex(second.called, /npm cit/);
    t.deepEqual(third.called.match(/run\.ts \w+|ava|knip/g), ['run.ts arm64']);
    t.regex(third.output, /every job of the deep run has passed/);
    t.deepEqual(fourth.called.match(/run\.ts \w+|ava|knip/g), ['knip']);
    t.deepEqual(fifth.soaked.sort(), soakFiles);
  },
);

test.serial('Ctrl-C stops the running job, which does not count as passed', async (t) => {
  const { calls, start, run } = repositoryOf(t);
  const { child, ended } = start(['--full', 'quick', 'checks', 'programs'], { HANG: 'knip' });
  const pidOf = () => (existsSync(`${calls}.pid`) ? Number(readFileSync(`${calls}.pid`)) : 0);
  await until(() => pidOf() > 0);

  process.kill(-child.pid, 'SIGINT');
  const { status, output, called } = await ended;
  const resumed = await run(['--full', '--resume', 'quick', 'checks']);

  t.is(status, 1);
  t.regex(output, / passed, 1 failed\n$/);
  t.notRegex(called, /npm start/);
  t.throws(() => process.kill(pidOf(), 0), { code: 'ESRCH' });
  t.deepEqual(resumed.called.match(/npm cit|knip/g), ['knip']);
});
