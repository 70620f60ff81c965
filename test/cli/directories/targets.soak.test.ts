/**
 * Tests the read-only CLI commands, run as a non-root user, on every kind of data directory: in
 * use, closed, read-only or owned by another user. On a directory that it cannot write, a command
 * works on a temporary copy.
 *
 * The later tests check that a long-running command (`dashboard`, `migrate` or `watch`) lets an
 * application start on the directory, and then sees its writes.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { openStore } from '../../../src/index.ts';
import { ask, pathOf } from '../../lab/live/request.ts';
import { bytesIn, unpack } from '../../releases/fixtures/stored.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';
import { balsa, type Ended, lineWith, type Running, start, type User } from '../balsa.ts';
import { ann, bob, commonFolder, hasUsers, ordinary, programOf } from '../users.ts';

const user = ordinary ?? {};
const asUser = ordinary ? test.serial : test.serial.skip;
const patient = ['--timeout-ms', '60000'];

/** The commands run in `cwd`, whose folder `data` has the store, with the key `starts`. */
interface Place {
  readonly cwd: string;
  readonly dataDir: string;
  readonly user: User;
  readonly env: { readonly TMPDIR: string };
}

function placeOf(t: ExecutionContext): Place {
  const cwd = commonFolder(t);
  const TMPDIR = join(cwd, 'tmp');
  mkdirSync(TMPDIR);
  chmodSync(TMPDIR, 0o777);
  return { cwd, dataDir: join(cwd, 'data'), user, env: { TMPDIR } };
}

const run = (t: ExecutionContext, { dataDir }: Place, shared = false) =>
  programOf(t, user, { dataDir, size: 1, shared });
const chmod = (mode: string, { dataDir }: Place) => execFileSync('chmod', ['-R', mode, dataDir]);

function begin(t: ExecutionContext, place: Place, words: readonly string[]): Running {
  const running = start(words, place);
  t.teardown(async () => {
    running.process.kill('SIGINT');
    running.process.kill('SIGCONT');
    await running.ended;
  });
  return running;
}

async function pageOf(t: ExecutionContext, place: Place, ...flags: string[]) {
  const running = begin(t, place, ['dashboard', '--data-dir', 'data', '--port', '0', ...flags]);
  const [url = ''] = /http:\S+/.exec(await lineWith(running, 'See the cluster at ')) ?? [];
  const headers = { 'content-type': 'application/json', origin: new URL(url).origin };
  const order = async (given: object): Promise<{ isDone: boolean; text: string }> => {
    const asked = { method: 'POST', headers, body: JSON.stringify(given) };
    return JSON.parse((await ask(pathOf(url, '/order'), asked)).text);
  };
  return { running, order, call: (line: string) => order({ order: 'call', line }) };
}

interface Target {
  readonly make: (t: ExecutionContext, place: Place) => Promise<unknown>;
  /** Whether the directory must remain unchanged. */
  readonly stays?: boolean;
  readonly reader?: User;
}

const targets: Record<string, Target> = {
  'that is in use': { make: (t, place) => run(t, place) },
  'that is in use, and in which no socket can be created': {
    make: async (t, place) => {
      await run(t, place, true);
      chmodSync(join(place.dataDir, '.sockets'), 0o500);
    },
  },
  'that is closed': { make: async (t, place) => (await run(t, place)).close() },
  'that is read-only': {
    make: async (t, place) => {
      await (await run(t, place)).close();
      chmod('a-w', place);
    },
    stays: true,
  },
  'that is read-only, after a kill': {
    make: async (t, place) => {
      await (await run(t, place, true)).kill();
      chmod('a-w', place);
    },
    stays: true,
  },
  'of another user, whose group may write': {
    make: async (t, place) => {
      await (await run(t, place)).close();
      chmod('g+rwX', place);
    },
    stays: true,
    reader: bob,
  },
};

const inData = ['--data-dir', 'data'];
const commands: readonly (readonly [RegExp, ...string[]])[] = [
  [/^1\n$/, 'get', 'starts', ...inData, ...patient],
  [/^starts\n$/, 'keys', ...inData, ...patient],
  [/"value":1/, 'watch', '--since', '0', '--limit', '1', ...inData, ...patient],
  [/ healthy: 1 of 1/, 'status', ...inData, ...patient],
  [/n1 +voter/, 'member', 'list', ...inData, ...patient],
  [/n1/, 'log', 'verify', 'data'],
  [/includes every acknowledged write/, 'snapshot', 'export', 'backup', ...inData, ...patient],
  [/1 key set, .*Verified/s, 'migrate', '--from', 'data', '--to', 'moved'],
  [/^n1 is the leader/, 'top', ...inData],
];

function stateOf({ dataDir }: Place): unknown {
  return [readdirSync(dataDir, { recursive: true }).sort(), bytesIn(dataDir)];
}

for (const [what, { make, stays, reader }] of Object.entries(targets)) {
  const register = reader && !hasUsers ? test.serial.skip : asUser;
  register(`every read-only command works on a directory ${what}`, async (t) => {
    const own = placeOf(t);
    await make(t, own);
    const place = { ...own, user: reader ?? user };
    const before = stays && stateOf(place);

    for (const [said, ...words] of commands) {
      const { exitCode, stdout, stderr } = await balsa(words, place);
      t.is(exitCode, 0, `${words}: ${stderr}`);
      t.regex(stdout, said);
    }
    const page = await pageOf(t, place);
    t.deepEqual(await page.call('get starts'), { isDone: true, text: '1' });
    page.running.process.kill('SIGINT');

    t.like(await page.running.ended, { exitCode: 130, stderr: '' });
    t.deepEqual(stays && stateOf(place), before);
    t.deepEqual(readdirSync(place.env.TMPDIR), []);
    await using restored = await openStore({ restoreFrom: join(place.cwd, 'backup'), threads: 0 });
    t.is(await restored.get('starts'), 1);
  });
}

asUser(
  'migrate --dry-run and the dashboard do not upgrade a directory written by an earlier release',
  async (t) => {
    const place = placeOf(t);
    renameSync(unpack(t, '059256b-limits').dataDir, place.dataDir);
    if (hasUsers) execFileSync('chown', ['-R', `${ann.uid}:${ann.gid}`, place.dataDir]);
    const before = stateOf(place);

    const words = ['migrate', '--from', 'data', '--to', 'data', '--dry-run', '--replace'];
    const dry = await balsa(words, place);
    const page = await pageOf(t, place);

    t.regex(dry.stdout, /0 keys to set, 0 to delete/, dry.stderr);
    t.like(await page.call('keys'), { isDone: true });
    t.like(await page.call('set a 1'), { isDone: false });
    t.deepEqual(stateOf(place), before);
  },
);

test.serial(
  'if a directory holds several clusters, the dashboard opens the one with the default node names',
  async (t) => {
    const place = { ...placeOf(t), user: {} };
    for (const nodes of [['n1', 'n2', 'n3'], ['other']]) {
      // Only an earlier release creates a cluster next to another one.
      const dataDir = directoryOf(t);
      const store = await openStore({ dataDir, nodes });
      await store.set('first', nodes[0]);
      await store.close();
      cpSync(dataDir, place.dataDir, { recursive: true });
    }

    const page = await pageOf(t, place);

    t.regex((await page.call('get first')).text, /n1/);
  },
);

/** Each resolves when its command has the store open. */
const lasting: Record<string, (t: ExecutionContext, place: Place) => Promise<Running>> = {
  dashboard: async (t, place) => (await pageOf(t, place)).running,
  migrate: async (t, place) => {
    // The target never answers.
    const server = createServer((socket) => socket.on('error', () => {}).resume());
    t.teardown(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const to = `etcd://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const running = begin(t, place, ['migrate', '--from', 'data', '--to', to]);
    await once(server, 'connection');
    return running;
  },
};

for (const [name, open] of Object.entries(lasting)) {
  for (const shared of [false, true]) {
    asUser(
      `an application can start while balsa ${name} is suspended on its directory (shared: ${shared})`,
      async (t) => {
        const place = placeOf(t);
        await (await run(t, place)).close();
        (await open(t, place)).process.kill('SIGSTOP');

        t.is((await run(t, place, shared)).starts, 2);
      },
    );
  }
}

for (const control of [false, true]) {
  asUser(
    `a dashboard with injected faults hands the directory over to an application (--control: ${control})`,
    async (t) => {
      const place = placeOf(t);
      const page = await pageOf(t, place, '--seed', '7', ...(control ? ['--control'] : []));
      t.like(await page.call('set starts 10'), { isDone: true });
      t.like(await page.order({ order: 'pause', node: 'n2' }), { isDone: true });
      t.like(await page.order({ order: 'crash', node: 'n3' }), { isDone: true });
      const told = lineWith(page.running, 'Switching to');

      await programOf(t, user, { dataDir: place.dataDir });

      t.regex(await told, control ? /can change data/ : /read-only/);
      await until(async () => (await page.call('get starts')).text === '11');
      t.like(await page.call('set a 1'), { isDone: control });
    },
  );
}

asUser(
  'a watch and a dashboard switch from a read-only copy to a started application, and miss no change',
  async (t) => {
    const place = placeOf(t);
    await (await run(t, place)).close();
    chmod('a-w', place);
    const watch = begin(t, place, ['watch', '--since', '0', '--limit', '3', ...inData, ...patient]);
    await lineWith(watch, '"value":1');
    const page = await pageOf(t, place);
    chmod('u+w', place);

    await (await run(t, place)).close();
    await run(t, place);

    t.deepEqual(valuesOf(await watch.ended), [1, 2, 3]);
    await until(async () => (await page.call('get starts')).text === '3');
  },
);

asUser(
  'a watch that could not create a socket still sees writes made after the first application exited',
  async (t) => {
    const place = placeOf(t);
    const program = await run(t, place, true);
    const sockets = join(place.dataDir, '.sockets');
    chmodSync(sockets, 0o500);
    chmodSync(place.dataDir, 0o500);
    const watch = begin(t, place, ['watch', '--limit', '1', ...inData, ...patient]);
    await lineWith(watch, 'Watching for changes', 'stderr');
    watch.process.kill('SIGSTOP');
    chmod('u+w', place);

    await program.close();
    await (await run(t, place)).close();
    chmod('a-w', place);
    watch.process.kill('SIGCONT');

    t.deepEqual(valuesOf(await watch.ended), [2]);
  },
);

function valuesOf({ stdout }: Ended): unknown[] {
  return (stdout.match(/.+/g) ?? []).map((line) => JSON.parse(line).value);
}

asUser(
  'a watch on a read-only copy in which a key has expired still sees the next real write',
  async (t) => {
    const place = placeOf(t);
    await (await run(t, place)).close();
    await balsa(['set', 'brief', '0', '--ttl-ms', '500', ...inData, ...patient], place);
    chmod('a-w', place);
    const get = ['get', 'brief', ...inData, ...patient];
    await until(async () => (await balsa(get, place)).exitCode === 4);

    const watch = begin(t, place, ['watch', '--limit', '1', ...inData, ...patient]);
    await lineWith(watch, 'Waiting for an application', 'stderr');
    chmod('u+w', place);
    await balsa(['set', 'first', '2', ...inData, ...patient], place);

    t.deepEqual(valuesOf(await watch.ended), [2]);
  },
);

test.serial(
  'a path that looks like a network address is rejected, unless it is prefixed with ./',
  async (t) => {
    const place = { ...placeOf(t), user: {} };
    await (await programOf(t, {}, { dataDir: place.dataDir, size: 1 })).close();
    await balsa(['snapshot', 'export', 'at-10:30.backup', ...inData], place);
    const server = createServer(() => t.fail('a command has connected'));
    t.teardown(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const before = readdirSync(place.cwd);

    for (const address of [`${host}/`, `etcd//${host}`, `ann@${host}`]) {
      for (const words of [
        ['migrate', '--from', 'data', '--to', address],
        ['snapshot', 'import', 'at-10:30.backup', '--data-dir', address],
        ['dashboard', '--port', '0', '--data-dir', address],
      ]) {
        const { exitCode, stderr } = await balsa(words, place);
        t.is(exitCode, 2, `${words}`);
        t.regex(stderr, /RAFT_INVALID_OPTION: .*\.\//);
      }
    }

    t.deepEqual(readdirSync(place.cwd), before);
    const advised = await balsa(
      ['migrate', '--from', 'at-10:30.backup', '--to', `./${host}`],
      place,
    );
    t.regex(advised.stdout, /1 key set/, advised.stderr);
  },
);
