/**
 * Tests the unstorage driver by calling it the way unstorage does. `unstorage.soak.test.ts` uses
 * unstorage itself.
 */

import { EventEmitter, once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { openStore, RaftError } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';
import { countAll } from '../../support/whole-store.ts';

const options = { size: 1, threads: 0, requestTimeoutMs: 60_000 };
const refused = { code: 'RAFT_INVALID_OPTION' };

test.serial(
  'the driver sets, lists and expires items, and a watch receives the changes',
  async (t) => {
    await using store = await openStore(options);
    const { setItem, getKeys, getMeta, watch, dispose } = balsaDriver({
      store,
      namespace: 'default',
      ttl: 3_600,
    });
    const events: string[] = [];
    await watch((event, key) => events.push(`${event} ${key}`));

    await setItem('user:1', 'Ann');
    await setItem('users', 'all', { ttl: 0 });
    await setItem('code', '7', { ttl: 0.02 });
    await until(() => events.length === 4);
    await dispose();

    t.deepEqual(events, ['update user:1', 'update users', 'update code', 'remove code']);
    t.deepEqual(
      [await getKeys('user'), await getKeys('', { maxDepth: 0 })],
      [['user:1'], ['users']],
    );
    t.true((await getMeta('user:1')).ttl > 3_000);
    t.is(await store.ttl('unstorage/default/users'), Number.POSITIVE_INFINITY);
  },
);

test.serial(
  'a driver opens its dataDir on first use, and again after a failure or dispose()',
  async (t) => {
    const dataDir = join(directoryOf(t), 'data');
    const driver = balsaDriver({
      namespace: 'default',
      driver: 'balsa/unstorage',
      dataDir,
      storeOptions: options,
    });
    t.teardown(driver.dispose);
    writeFileSync(dataDir, 'no directory');
    await t.throwsAsync(driver.getItem('k'), { instanceOf: RaftError });
    rmSync(dataDir);

    await driver.setItem('k', 'v');
    const first = await driver.getInstance();
    await driver.dispose();

    await t.throwsAsync(first.get('k'), { code: 'RAFT_STOPPED' });
    t.is(await driver.getItem('k'), 'v');
  },
);

test.serial(
  'a watch that falls behind compaction emits a warning, reports the missed changes, and continues',
  async (t) => {
    await using store = await openStore(options);
    const lag = new EventEmitter();
    const watch = store.watch.bind(store);
    store.watch = async function* () {
      store.watch = watch;
      yield* await once(lag, 'never');
    };
    const driver = balsaDriver({ store, namespace: 'default' });
    const events: string[] = [];
    await driver.setItem('old', '1');
    await driver.setItem('gone', '1');
    await driver.watch((event, key) => events.push(`${event} ${key}`));
    await driver.setItem('missed', '1');
    await driver.removeItem('gone');

    lag.emit('error', new RaftError('RAFT_COMPACTED', 'the watch is too far behind'));
    const [warning] = await once(process, 'warning');
    await until(() => events.length === 2);
    await driver.removeItem('old');
    await until(() => events.length === 3);

    t.is(warning.code, 'RAFT_COMPACTED');
    t.deepEqual(events, ['update missed', 'remove gone', 'remove old']);
  },
);

test.serial(
  'a watch warns about missed changes even if it has just warned about another failure',
  async (t) => {
    const codes: string[] = [];
    const { emitWarning } = process;
    process.emitWarning = (_message, { code }) => void codes.push(code);
    t.teardown(() => Object.assign(process, { emitWarning }));
    await using store = await openStore(options);
    const failures = ['RAFT_TIMEOUT', 'RAFT_COMPACTED'] as const;
    const watch = store.watch.bind(store);
    let attempts = 0;
    store.watch = (...given) => {
      const code = failures[attempts++];
      if (code !== undefined) throw new RaftError(code, 'the watch failed');
      return watch(...given);
    };

    await balsaDriver({ store, namespace: 'default' }).watch(() => {});
    await until(() => attempts > failures.length);

    t.deepEqual(codes, [...failures]);
  },
);

test.serial('the driver rejects invalid options and items, and writes nothing', async (t) => {
  await using store = await openStore(options);
  const driver = balsaDriver({ store, namespace: 'default' });
  const good = { key: 'a', value: '1' };

  for (const given of [
    ...[{}, { store: {} }, { dataDir: '' }, { store, dataDir: 'data' }],
    ...[{ ttl: '60' }, { ttl: -1 }, { base: 'app' }].map((more) => ({ store, ...more })),
  ]) {
    t.throws(() => balsaDriver({ namespace: 'default', ...given }), refused);
  }
  for (const given of [undefined, store]) t.throws(() => balsaDriver(given), refused);
  await t.throwsAsync(driver.setItems([good, { ...good, options: { ttl: '60' } }]), refused);
  await t.throwsAsync(driver.setItems([good, null]), refused);
  await t.throwsAsync(driver.setItemRaw('k', { not: 'bytes' }), refused);
  await t.throwsAsync(driver.clear({ base: 'a' }), refused);
  await t.throwsAsync(driver.watch(), refused);
  const large = driver.setItemRaw('k', Buffer.alloc(2 ** 20));
  await t.throwsAsync(large, { code: 'RAFT_VALUE_TOO_LARGE' });

  t.is(await countAll(store), 0);
});
