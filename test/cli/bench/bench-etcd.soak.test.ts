/**
 * Tests `balsa bench etcd`: its results, its messages when etcd is missing or exits, and that it
 * leaves no process or file behind. Some tests run a real etcd if it is installed. The benchmark
 * compares balsa with an etcd cluster that it starts itself, and sends requests to etcd with the
 * load generator h2load.
 */
import { once } from 'node:events';
import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { h2loadVersion } from '../../../benchmarks/harness/etcd/h2load.ts';
import { isInstalled as isOnPath } from '../../etcd/installed.ts';
import { balsa, type Ended, lineWith, type Running, start } from '../balsa.ts';

const hasBoth = isOnPath('etcd') && isOnPath('h2load');
const isInstalled = hasBoth && process.platform === 'linux';
const withEtcd = isInstalled ? test.serial : test.serial.skip;

function folderFor(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'balsa-test-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Runs the comparison with a script in the place of etcd; `SEEN` is a file for it to write. */
async function withScript(t: ExecutionContext, script: string): Promise<Ended & { seen: string }> {
  const places = { bin: folderFor(t), data: folderFor(t) };
  const seen = join(places.bin, 'seen');
  writeFileSync(seen, '');
  for (const [name, text] of Object.entries({ etcd: script, h2load: 'echo h2load 9.9' })) {
    const file = join(places.bin, name);
    writeFileSync(file, `#!/bin/sh\n${text}\n`);
    chmodSync(file, 0o755);
  }
  const env = { PATH: `${places.bin}:${process.env['PATH']}`, SEEN: seen };

  const ended = await balsa(['bench', 'etcd', '--data-dir', places.data], { env });

  t.deepEqual(readdirSync(places.data), [], 'what was made there is gone');
  return { ...ended, seen: readFileSync(seen, 'utf8') };
}

const version = `if [ "$1" = --version ]; then echo 'etcd Version: 9.9.9'; exit; fi`;

test.serial(
  'if etcd is not installed, bench etcd prints why it was skipped and exits with code 0',
  async (t) => {
    const env = { PATH: folderFor(t) };
    const [text, json] = await Promise.all([
      balsa(['bench', 'etcd'], { env }),
      balsa(['bench', 'etcd', '--json'], { env }),
    ]);

    const why = 'etcd is not installed. On Debian, run "apt-get install etcd-server".';
    t.deepEqual(text, { exitCode: 0, stdout: `skipped: ${why}\n`, stderr: '' });
    t.is(json.exitCode, 0);
    t.deepEqual(JSON.parse(json.stdout), { skipped: why });
  },
);

test.serial('balsa bench report says that etcd was not measured, and why', async (t) => {
  const file = join(folderFor(t), 'benchmarks.md');
  const args = ['bench', 'report', 'etcd', '--runs', '1', '--tiny', '--out', file];

  const ended = await balsa(args, { env: { PATH: folderFor(t) } });

  t.deepEqual(ended, { exitCode: 0, stdout: `Wrote ${file}\n`, stderr: '' });
  const page = readFileSync(file, 'utf8');
  t.regex(
    page,
    /\n## How fast is balsa on disk, compared with etcd\?\n\n[^\n]+\n\nNot measured: etcd is not/,
  );
  t.notRegex(page, /Measured at/);
});

test.serial('an etcd that cannot be run is distinguished from one that is missing', async (t) => {
  const ended = await withScript(t, 'echo no such luck >&2; exit 7');

  t.is(ended.exitCode, 1);
  t.regex(ended.stderr, /^balsa: Cannot run etcd: .*no such luck\n$/);
});

test.serial(
  'if an etcd member fails to start, the error names the member and quotes its output',
  async (t) => {
    const ended = await withScript(t, `${version}; echo 'panic: no room'; echo main.go:28; exit 3`);

    t.is(ended.exitCode, 1);
    t.is(ended.stdout, '');
    t.regex(
      ended.stderr,
      /^balsa: etcd member m\d exited unexpectedly \(exit code 3\): panic: no room\n$/,
    );
  },
);

test.serial(
  "if etcd's ports are already in use, the start is attempted three times with different ports",
  async (t) => {
    const words = `echo "$PWD $6" >> "$SEEN"; echo 'bind: address already in use'`;
    const script = `${version}; ${words}; exit 1`;
    const ended = await withScript(t, script);

    t.is(ended.exitCode, 1);
    t.regex(
      ended.stderr,
      /^balsa: etcd member m\d exited unexpectedly \(exit code 1\): bind: address already in use\n$/,
    );
    // When one member exits, the others are stopped, possibly before they have written anything.
    const tries = [...ended.seen.matchAll(/\/([123])\/m\d (\S+)$/gm)];
    t.deepEqual([...new Set(tries.map(([, attempt]) => attempt))].sort(), ['1', '2', '3']);
    t.is(new Set(tries.map(([, , url]) => url)).size, tries.length, ended.seen);
  },
);

test.serial(
  "ETCD_* environment variables are not passed on to the benchmark's etcd members",
  async (t) => {
    const script = `${version}; env | grep ^ETCD_ >> "$SEEN"; exit 1`;
    process.env['ETCD_DATA_DIR'] = '/elsewhere';
    t.teardown(() => {
      delete process.env['ETCD_DATA_DIR'];
    });

    t.is((await withScript(t, script)).seen, '');
  },
);

withEtcd(
  'bench etcd measures both systems, reports their ratios, and verifies that no write was lost',
  async (t) => {
    const folder = folderFor(t);
    const args = ['etcd', '--data-dir', folder, '--seconds', '0.5', '--keys', '500'];

    const { exitCode, stdout, stderr } = await balsa(['bench', ...args, '--json']);

    t.deepEqual({ exitCode, stderr }, { exitCode: 0, stderr: '' });
    const { cases, config, disk, etcd, verified } = JSON.parse(stdout);
    t.like(config, { nodes: 3, outstanding: [64, 1_024], keys: 500, dataDir: folder });
    t.regex(etcd.version, /^\d+\.\d+/);
    t.is(etcd.generator, await h2loadVersion());
    t.true(disk.syncMicros.p50 > 0);
    t.deepEqual(
      cases.map(({ outstanding }: { outstanding: number }) => outstanding),
      [64, 1_024],
    );
    for (const one of cases) {
      const { balsa: ours, etcd: theirs } = one;
      t.deepEqual([ours.errors, theirs.errors], [{}, {}]);
      t.is(ours.writesPerSecond.count, 5);
      t.is(theirs.writesPerSecond.count, 5);
      // On a busy machine, etcd may complete no writes in such a short time.
      const speed = theirs.writesPerSecond.median;
      t.is('ratio' in one, speed > 0);
      if (speed > 0) t.true(Math.abs(one.ratio - ours.writesPerSecond.median / speed) <= 0.001);
      const p99 = theirs.latencyMicros.p99;
      t.is('p99Ratio' in one, p99 > 0);
      if (p99 > 0) t.true(Math.abs(one.p99Ratio - ours.latencyMicros.p99 / p99) <= 0.001);
    }
    t.like(verified, { lost: 0, ghosts: 0, digestsEqual: true });
    t.true(verified.acknowledged > 0 && etcd.acknowledged > 0 && etcd.done >= etcd.acknowledged);
    t.deepEqual(readdirSync(folder), []);
  },
);

/** Runs the comparison with a real etcd, and a script in the place of h2load. */
async function withH2load(t: ExecutionContext, script: string): Promise<Ended> {
  const places = { bin: folderFor(t), data: folderFor(t) };
  const file = join(places.bin, 'h2load');
  const report = 'requests: 9 total, 9 started, 9 done, 5 succeeded, $FAILED failed, 0 errored';
  const lines = ['if [ "$1" = --version ]; then echo h2load nghttp2/9.9; exit; fi', script];
  writeFileSync(file, `#!/bin/sh\n${lines.join('\n')}\necho "${report}"\n`);
  chmodSync(file, 0o755);
  const env = { PATH: `${places.bin}:${process.env['PATH']}` };
  const size = ['--nodes', '1', '--seconds', '0.1', '--outstanding', '1'];
  const args = ['bench', 'etcd', '--data-dir', places.data, ...size, '--json'];

  const ended = await balsa(args, { env });

  t.deepEqual(readdirSync(places.data), []);
  return ended;
}

withEtcd(
  'the benchmark fails if etcd applied fewer writes than the load generator reports as acknowledged',
  async (t) => {
    const { exitCode, stdout, stderr } = await withH2load(t, 'FAILED=0');

    t.is(exitCode, 1);
    t.regex(stderr, /^balsa: etcd acknowledged \d+ writes but applied only 0\.\n$/);
    t.like(JSON.parse(stdout).etcd, { done: 0 });
  },
);

withEtcd('the comparison is aborted if h2load or its requests fail', async (t) => {
  const broken = await withH2load(t, 'echo no such option >&2; exit 1');
  const refused = await withH2load(t, 'FAILED=4');

  t.deepEqual([broken.exitCode, refused.exitCode], [1, 1]);
  t.regex(broken.stderr, /^balsa: The load generator h2load failed: no such option\n$/);
  t.is(
    refused.stderr,
    'balsa: The load generator h2load failed: 4 of its requests to etcd failed.\n',
  );
});

interface InTheMiddle extends Running {
  readonly folder: string;
  /** Its members: process ids by name. */
  readonly members: ReadonlyMap<string, number>;
}

/** Starts a comparison and waits until it generates load. */
async function inTheMiddle(t: ExecutionContext): Promise<InTheMiddle> {
  const folder = folderFor(t);
  const args = ['bench', 'etcd', '--data-dir', folder, '--seconds', '40', '--json'];
  const running = start(args, { preload: 'tells-of-load' });
  t.teardown(() => running.process.kill('SIGKILL'));
  await lineWith(running, 'load begins');
  const members = membersIn(folder);
  t.deepEqual([...members.keys()].toSorted(), ['m1', 'm2', 'm3']);
  return { ...running, folder, members };
}

/** Returns the ids of the etcd processes that run in a folder, by member name. */
function membersIn(folder: string): Map<string, number> {
  const found = new Map<string, number>();
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      const isHere = readlinkSync(`/proc/${pid}/cwd`).startsWith(folder);
      if (isHere && words[0] === 'etcd') found.set(words[2] ?? '', Number(pid));
    } catch {
      // The process has exited in the meantime.
    }
  }
  return found;
}

/** Opens a client connection to a member. It closes when the member exits. */
async function connectionTo(pid: number): Promise<Socket> {
  const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
  const url = new URL(words[words.indexOf('--listen-client-urls') + 1] ?? '');
  const socket = connect(Number(url.port), url.hostname);
  // The connection may be reset when the member exits.
  socket.on('error', () => {}).resume();
  await once(socket, 'connect');
  return socket;
}

withEtcd('Ctrl-C aborts the comparison and leaves no member or directory behind', async (t) => {
  const running = await inTheMiddle(t);

  running.process.kill('SIGINT');
  const { exitCode, stderr } = await running.ended;

  t.deepEqual({ exitCode, stderr }, { exitCode: 130, stderr: '' });
  t.is(membersIn(running.folder).size, 0);
  t.deepEqual(readdirSync(running.folder), []);
});

withEtcd('a killed member aborts the comparison with an error that names it', async (t) => {
  const running = await inTheMiddle(t);

  process.kill(running.members.get('m2') as number, 'SIGKILL');
  const { exitCode, stdout, stderr } = await running.ended;

  t.is(exitCode, 1);
  t.false(stdout.includes('{'));
  t.regex(stderr, /^balsa: etcd member m2 exited unexpectedly \(signal SIGKILL\): [^\n]+\n$/);
  t.is(membersIn(running.folder).size, 0);
  t.deepEqual(readdirSync(running.folder), []);
});

withEtcd('killing balsa with SIGKILL leaves no etcd member running', async (t) => {
  const running = await inTheMiddle(t);

  const connections = await Promise.all([...running.members.values()].map(connectionTo));
  const ends = connections.map((one) => new Promise((resolve) => one.once('close', resolve)));

  running.process.kill('SIGKILL');
  await running.ended;

  // Each member exits when its pipe to the killed process closes.
  await Promise.all(ends);
  t.is(membersIn(running.folder).size, 0);
});
