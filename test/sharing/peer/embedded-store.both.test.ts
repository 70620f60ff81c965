/** Tests that every kind of embedded store has the methods of `EmbeddedStore`, above all backups. */
import { once } from 'node:events';
import { mkdirSync, readdirSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { type EmbeddedStore, type OpenOptions, openStore } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { machineOf } from './puppet.ts';

const small = { size: 1, threads: 0, requestTimeoutMs: 60_000 };
const machines = { tally: new URL('./fixtures/tally-machine.ts', import.meta.url) };

/** Each function opens one kind of store, which is closed when the test ends. */
const kinds: Record<string, (t: ExecutionContext, options: OpenOptions) => Promise<EmbeddedStore>> =
  {
    'in memory': (t, options) =>
      machineOf(t).open({ ...options, dataDir: ':memory:', shared: false }),
    'on disk @slow': (t, options) => machineOf(t).open({ ...options, shared: false }),
    'as the host': (t, options) => machineOf(t, options).open(),
    'as a client process @slow': async (t, options) => {
      const machine = machineOf(t, options);
      await machine.fork();
      return await machine.open();
    },
  };

/** Writes enough data that an export takes many parts. Resolves to the number of keys. */
async function fill(store: EmbeddedStore): Promise<number> {
  const keys = Array.from({ length: 20 }, (_, at) => `big/${at}`);
  await Promise.all(keys.map((key) => store.set(key, key.padEnd(200_000))));
  return keys.length;
}

async function countIn(restoreFrom: string): Promise<number> {
  await using restored = await openStore({ ...small, restoreFrom });
  return await restored.count();
}

for (const [kind, open] of Object.entries(kinds)) {
  test.serial(`a store has state machines, monitoring and backups ${kind}`, async (t) => {
    const store = await open(t, { ...small, machines, codec: 'json' });
    const restoreFrom = join(directoryOf(t), 'backup.balsa');
    await store.set('order', { isPaid: true });
    const { index } = await store.machine('tally').submit('ann');
    const closed = store.once('closed');

    const backup = await store.exportSnapshot(restoreFrom);

    t.true(backup.index >= index && backup.byteLength > 0);
    await using restored = await openStore({ ...small, machines, restoreFrom });
    t.deepEqual(await restored.get('order'), { isPaid: true });
    t.is(restored.info().codec, 'json');
    t.is(await restored.machine('tally').query('ann'), 1);
    t.is((await store.status()).leaderId, 'n1');
    t.regex(await store.prometheus(), /^# HELP/);
    await t.throwsAsync(
      store.transaction(() => store.exportSnapshot(restoreFrom)),
      { message: /outside\(\(\) => store\.exportSnapshot/ },
    );
    await store.close();
    t.like(await closed, { kind: 'closed' });
    await t.throwsAsync(store.exportSnapshot(restoreFrom), { code: 'RAFT_STOPPED' });
  });
}

test.serial(
  'concurrent exports of a shared store are complete, and failed ones leave no file @slow',
  async (t) => {
    const store = await machineOf(t, small).open();
    const directory = directoryOf(t);
    const count = await fill(store);
    const [a, b, c, file] = ['a', 'b', 'c', 'file'].map((name) => join(directory, name));
    writeFileSync(file, '');
    const abort = new AbortController();
    const failing = [
      t.throwsAsync(store.exportSnapshot(join(file, 'x')), { code: 'RAFT_STORAGE_FAILED' }),
      t.throwsAsync(store.exportSnapshot(''), { code: 'RAFT_INVALID_OPTION' }),
    ];
    const exports = [a, b].map((path) => store.exportSnapshot(path));
    const aborted = store.exportSnapshot(c, { signal: abort.signal });
    failing.push(t.throwsAsync(aborted, { name: 'AbortError' }));

    await exports[0];
    abort.abort();
    await Promise.all([...exports, ...failing]);

    t.deepEqual(readdirSync(directory), ['a', 'b', 'file']);
    t.deepEqual([await countIn(a), await countIn(b)], [count, count]);
  },
);

test.serial("a failed export frees the node for other processes' exports @slow", async (t) => {
  const machine = machineOf(t, small);
  const stores = [await machine.open(), await machine.open(), await machine.open()];
  const directory = directoryOf(t);
  await fill(stores[0]);
  writeFileSync(join(directory, 'file'), '');

  // A node runs two exports at most, and would keep an abandoned one for a minute.
  for (const store of stores) {
    const exporting = store.exportSnapshot(join(directory, 'file/x'), { timeoutMs: 30_000 });
    await t.throwsAsync(exporting, { code: 'RAFT_STORAGE_FAILED' });
  }
});

soak('an export continues with the next host if the host is killed', async (t) => {
  const machine = machineOf(t, small);
  const host = await machine.fork();
  const store = await machine.open();
  const directory = join(directoryOf(t), 'backups');
  mkdirSync(directory);
  const count = await fill(store);
  const watcher = watch(directory);
  t.teardown(() => watcher.close());
  // The first change in the directory is the temporary file.
  const killed = once(watcher, 'change').then(() => host.kill());

  await Promise.all([store.exportSnapshot(join(directory, 'backup')), killed]);

  t.deepEqual(readdirSync(directory), ['backup']);
  t.is(await countIn(join(directory, 'backup')), count);
});

soak('an export times out while the host is frozen, and works afterwards', async (t) => {
  const machine = machineOf(t, small);
  const { child } = await machine.fork();
  const store = await machine.open();
  const path = join(directoryOf(t), 'backup');
  await store.set('k', 1);

  child.kill('SIGSTOP');
  await t.throwsAsync(store.exportSnapshot(path, { timeoutMs: 1 }), { code: 'RAFT_TIMEOUT' });
  child.kill('SIGCONT');

  await store.exportSnapshot(path);
  t.is(await countIn(path), 1);
});

test.serial('an etcd URL is rejected with the options that promise an EmbeddedStore', async (t) => {
  for (const options of [{ machines }, { stateMachine: machines.tally }, { shared: false }]) {
    await t.throwsAsync(openStore('etcd://127.0.0.1:1', options), { code: 'RAFT_INVALID_OPTION' });
  }
});

test.serial('in a simulation, the methods that need real nodes say so', async (t) => {
  await simulate({ seeds: 1, faults: 'none' }, async () => {
    await using store = await openStore();
    for (const method of ['exportSnapshot', 'metrics', 'prometheus', 'on', 'onAny', 'once']) {
      t.throws(() => store[method](), { code: 'RAFT_WRONG_SERVER', message: /simulation/ });
    }
  });
});
