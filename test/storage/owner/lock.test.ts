/** One process at a time has a directory, whatever became of the one before. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs, { readdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { nodeSystem } from '../../../src/base/system/node-system.js';
import { lockDirectory } from '../../../src/storage/owner/lock.js';
import { directoryOf } from '../../support/directory.js';
import { needing } from '../../support/slow.js';

const fixture = fileURLToPath(new URL('../fixtures/hold-directory.js', import.meta.url));
const locked = { code: 'RAFT_STORAGE_LOCKED' };

interface Holder {
  readonly child: ChildProcess;
  /** `held`, or why not. */
  readonly said: string;
  readonly kill: () => Promise<unknown>;
}

/** Another process that takes a directory; `command` is what it is started by. */
async function hold(
  t: ExecutionContext,
  directory: string,
  command: readonly string[] = [],
): Promise<Holder> {
  const [program = '', ...words] = [...command, process.execPath, fixture, directory];
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'ignore'] });
  t.teardown(() => child.kill('SIGKILL'));
  const said = String((await once(child.stdout, 'data'))[0]).trim();
  const kill = (): Promise<unknown> => {
    // Its output is closed once whatever it started has ended, too.
    const ended = once(child, 'close');
    child.kill('SIGKILL');
    return ended;
  };
  return { child, said, kill };
}

test.serial(
  'a directory is held until its process is killed, also while that stands still @slow',
  async (t) => {
    const directory = directoryOf(t);
    for (let round = 0; round < 3; round += 1) {
      const { child, said, kill } = await hold(t, directory);
      t.is(said, 'held');

      const error = await t.throwsAsync(lockDirectory(directory), locked);
      t.like(error, { details: { pid: child.pid, directory } });
      child.kill('SIGSTOP');
      await t.throwsAsync(lockDirectory(directory), locked);
      await kill();

      const lock = await lockDirectory(directory);
      await t.throwsAsync(lockDirectory(directory), { ...locked, message: /\(this one\)/ });
      lock[Symbol.dispose]();
      t.deepEqual(readdirSync(directory), []);
    }
  },
);

test.serial('exactly one of many concurrent contenders acquires the directory', async (t) => {
  const directory = directoryOf(t);

  const holders = await Promise.all(Array.from({ length: 6 }, () => hold(t, directory)));

  const said = holders.map((holder) => holder.said).sort();
  t.deepEqual(said, [...new Array(5).fill('RAFT_STORAGE_LOCKED'), 'held']);
});

/** A command that runs another one in a container that shares nothing but files and the name. */
const container = ['unshare', '--pid', '--net', '--ipc', '--fork', '--kill-child', '--mount-proc'];
const hasContainers =
  process.platform === 'linux' &&
  spawnSync('unshare', [...container.slice(1), 'true']).status === 0;
const inContainers = needing(hasContainers);

inContainers(
  'a process in another container holds its directory as long as it lives',
  async (t) => {
    const directory = directoryOf(t);
    const { said, kill } = await hold(t, directory, container);
    t.is(said, 'held');

    await t.throwsAsync(lockDirectory(directory), locked);
    t.is((await hold(t, directory, container)).said, 'RAFT_STORAGE_LOCKED');
    await kill();

    const next = await hold(t, directory, [
      'unshare',
      '--uts',
      'sh',
      '-c',
      'hostname x; exec "$@"',
      'sh',
      ...container,
    ]);
    t.is(next.said, 'held');
  },
);

test.serial(
  'on a network file system the name of a file says who holds the directory @slow',
  async (t) => {
    const { statfsSync } = fs;
    const nfs = { ...statfsSync('.'), type: 0x6969 } as fs.StatsFs;
    fs.statfsSync = (() => nfs) as unknown as typeof statfsSync;
    syncBuiltinESMExports();
    t.teardown(() => {
      fs.statfsSync = statfsSync;
      syncBuiltinESMExports();
    });
    const directory = directoryOf(t);

    const lock = await lockDirectory(directory);

    // Earlier releases know only this file.
    const name = readdirSync(directory).find((found) => found.startsWith('holder~'));
    t.true(fs.statSync(join(directory, name)).isFile());
    await t.throwsAsync(lockDirectory(directory), { ...locked, message: /\(this one\)/ });
    lock[Symbol.dispose]();
    // A process of another machine may live; one that this machine has no more does not.
    const elsewhere = name.replace(/~[^~]+~[^~]+$/, '~0badcafe~elsewhere');
    writeFileSync(join(directory, elsewhere), '');
    await t.throwsAsync(lockDirectory(directory), { ...locked, message: / on elsewhere\. / });
    // The same host name proves no restart: WSL has that of its Windows.
    const namesake = name.replace(/~[^~]+(~[^~]+)$/, '~0badcafe$1');
    fs.renameSync(join(directory, elsewhere), join(directory, namesake));
    await t.throwsAsync(lockDirectory(directory), { ...locked, message: /run: balsa unlock / });
    fs.renameSync(join(directory, namesake), join(directory, name.replace(/~\d+~/, '~4194305~')));
    (await lockDirectory(directory))[Symbol.dispose]();
    t.deepEqual(readdirSync(directory), []);
  },
);

test.serial(
  'what a process left that was killed while it took a directory is removed @slow',
  async (t) => {
    const directory = directoryOf(t);
    const rest = '~0123456789abcdef~4194305~1~1~0badcafe~name';
    for (const left of [`holder.part${rest}`, `holder${rest}.abcdef`]) {
      (await nodeSystem.listen(join(directory, left), () => {}))[Symbol.dispose]();
    }

    (await lockDirectory(directory))[Symbol.dispose]();

    t.deepEqual(readdirSync(directory), []);
  },
);

test.serial('after a lock, modules that are linked still find their own packages', async (t) => {
  const directory = directoryOf(t);
  const place = (...names: string[]): string => join(directory, ...names);
  for (const name of ['first', 'real', 'held']) fs.mkdirSync(place(name));
  for (const name of ['first', 'real']) {
    writeFileSync(place(name, 'module.mjs'), 'export const { url } = import.meta;');
  }
  fs.symlinkSync(place('real'), place('linked'));
  // Node.js remembers the folders above.
  await import(place('first', 'module.mjs'));

  (await lockDirectory(place('held')))[Symbol.dispose]();

  const { url } = await import(place('linked', 'module.mjs'));
  t.is(fileURLToPath(url), fs.realpathSync(place('real', 'module.mjs')));
});
