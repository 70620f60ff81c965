/**
 * Tests the lock that lets only one process at a time use a data directory, with real processes
 * that are paused, killed or run in containers.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs, { readdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { nodeSystem } from '../../../src/base/system/node-system.ts';
import { lockDirectory } from '../../../src/storage/owner/lock.ts';
import { directoryOf } from '../../support/directory.ts';
import { needing } from '../../support/slow.ts';

const fixture = fileURLToPath(new URL('../fixtures/hold-directory.ts', import.meta.url));
const locked = { code: 'RAFT_STORAGE_LOCKED' };

interface Holder {
  readonly child: ChildProcess;
  /** What the process printed: `held`, or an error code. */
  readonly said: string;
  readonly kill: () => Promise<unknown>;
}

/** Starts a process that tries to lock the directory. `command` is a wrapper, such as `unshare`. */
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
    // The 'close' event waits until any processes that the child started have exited too.
    const ended = once(child, 'close');
    child.kill('SIGKILL');
    return ended;
  };
  return { child, said, kill };
}

test.serial(
  'a directory stays locked while its process runs or is paused, and is free once the process is killed @slow',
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

test.serial('exactly one of six concurrent processes acquires the lock', async (t) => {
  const directory = directoryOf(t);

  const holders = await Promise.all(Array.from({ length: 6 }, () => hold(t, directory)));

  const said = holders.map((holder) => holder.said).sort();
  t.deepEqual(said, [...new Array(5).fill('RAFT_STORAGE_LOCKED'), 'held']);
});

/** A command prefix that runs a program in a container that shares only the files and host name. */
const container = ['unshare', '--pid', '--net', '--ipc', '--fork', '--kill-child', '--mount-proc'];
const hasContainers =
  process.platform === 'linux' &&
  spawnSync('unshare', [...container.slice(1), 'true']).status === 0;
const inContainers = needing(hasContainers);

inContainers('a process in another container holds the lock until it is killed', async (t) => {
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
});

test.serial(
  "on a network file system, the lock file's name identifies the holder, and only a dead local holder is replaced @slow",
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

    // Earlier releases look only for this file.
    const name = readdirSync(directory).find((found) => found.startsWith('holder~'));
    t.true(fs.statSync(join(directory, name)).isFile());
    await t.throwsAsync(lockDirectory(directory), { ...locked, message: /\(this one\)/ });
    lock[Symbol.dispose]();
    // A process on another machine may be alive, but one that is gone from this machine is not.
    const elsewhere = name.replace(/~[^~]+~[^~]+$/, '~0badcafe~elsewhere');
    writeFileSync(join(directory, elsewhere), '');
    await t.throwsAsync(lockDirectory(directory), { ...locked, message: / on elsewhere\. / });
    // The same host name with another boot id does not prove a reboot: WSL shares its Windows
    // host's name.
    const namesake = name.replace(/~[^~]+(~[^~]+)$/, '~0badcafe$1');
    fs.renameSync(join(directory, elsewhere), join(directory, namesake));
    await t.throwsAsync(lockDirectory(directory), { ...locked, message: /run: balsa unlock / });
    fs.renameSync(join(directory, namesake), join(directory, name.replace(/~\d+~/, '~4194305~')));
    (await lockDirectory(directory))[Symbol.dispose]();
    t.deepEqual(readdirSync(directory), []);
  },
);

test.serial(
  'files left by a process that was killed while acquiring the lock are cleaned up @slow',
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

test.serial(
  'locking a directory does not stop Node.js from resolving symlinked modules to their real paths',
  async (t) => {
    const directory = directoryOf(t);
    const place = (...names: string[]): string => join(directory, ...names);
    for (const name of ['first', 'real', 'held']) fs.mkdirSync(place(name));
    for (const name of ['first', 'real']) {
      writeFileSync(place(name, 'module.mjs'), 'export const { url } = import.meta;');
    }
    fs.symlinkSync(place('real'), place('linked'));
    // This import makes Node.js cache the real paths of the parent directories.
    await import(place('first', 'module.mjs'));

    (await lockDirectory(place('held')))[Symbol.dispose]();

    const { url } = await import(place('linked', 'module.mjs'));
    t.is(fileURLToPath(url), fs.realpathSync(place('real', 'module.mjs')));
  },
);
