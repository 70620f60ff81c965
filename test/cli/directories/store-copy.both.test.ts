/**
 * Tests `copyStore()`, the core of `balsa migrate`: the copy is complete, can be resumed after an
 * interruption, and writes only the keys that differ. Idempotency records are the stored results of
 * calls with the `once` option. A digest is a hash of a store's contents, with which the copy is
 * verified.
 */

import { asRecordKey } from '../../../src/api/key-range.ts';
import { Prng } from '../../../src/base/prng.ts';
import {
  type CopyOptions,
  copyStore,
  totalsOf,
} from '../../../src/cli/commands/migrate/store-copy.ts';
import { type Cluster, createCluster, onceRange } from '../../../src/index.ts';
import { soak, test } from '../../support/soak.ts';
import { allKeys } from '../../support/whole-store.ts';

const quiet = { signal: new AbortController().signal, reportProgress: () => undefined };

const opened: Cluster[] = [];
test.afterEach.always(async () => {
  for (const store of opened.splice(0)) await store.close();
});

async function storeWith(entries: Iterable<readonly [string, string]>): Promise<Cluster> {
  const store = await createCluster({
    size: 1,
    threads: 0,
    codec: 'bytes',
    requestTimeoutMs: 60_000,
  });
  opened.push(store);
  await Promise.all(Array.from(entries, ([key, value]) => store.set(key, Buffer.from(value))));
  return store;
}

async function textsIn(store: Cluster): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for await (const { key, value } of store.entries<Uint8Array>()) {
    found[key] = Buffer.from(value).toString();
  }
  return found;
}

function copy(source: Cluster, target: Cluster, options: Partial<CopyOptions> = {}) {
  const timeLeftOf = async () => 60_000;
  return copyStore({
    source: { store: source, timeLeftOf },
    target,
    isDryRun: false,
    mayReplace: true,
    ...quiet,
    ...options,
  });
}

test.serial(
  'the idempotency records of custom state machine commands are not copied @slow',
  async (t) => {
    const stateMachine = new URL('../../cluster/fixtures/ticket-machine.ts', import.meta.url);
    await using source = await createCluster({
      size: 1,
      threads: 0,
      codec: 'bytes',
      retry: true,
      stateMachine,
    });
    const target = await storeWith([]);
    await source.submit(source.options.valueBytesMax - 1, { once: 'long' });
    await source.set('key', Buffer.of(1), { once: '\u{1f4ff}00000000000000' });

    await copy(source, target);

    t.is(await target.count(onceRange), 1);
  },
);

test.serial(
  'idempotency records are copied, so a write applied in the source is not applied again in the target',
  async (t) => {
    const [source, target] = [await storeWith([]), await storeWith([])];
    await source.increment('n', 1, { once: 'visit' });

    t.like(await copy(source, target), { set: 1 });

    t.is(await target.increment('n', 1, { once: 'visit' }), 1);
    t.deepEqual(await textsIn(target), { n: '1' });
  },
);

soak(
  'for random sources and targets, the copy writes only the keys that differ and the stores end up equal',
  async (t) => {
    const prng = new Prng(1);
    for (let round = 0; round < 30; round += 1) {
      const draw = (): [string, string][] => {
        const keys = Array.from({ length: prng.int(0, 300) }, () => `${prng.int(0, 400)}`);
        // The last two keys sort differently in UTF-16 and UTF-8.
        return [...keys, '\uffff', '\u{10000}'].map((key) => [key, `${prng.int(0, 2)}`]);
      };
      const [source, target] = [await storeWith(draw()), await storeWith(draw())];
      const [wanted, before] = [await textsIn(source), await textsIn(target)];

      const { set, deleted, same } = await copy(source, target);

      t.deepEqual(await textsIn(target), wanted);
      t.is(same, Object.keys(wanted).filter((key) => wanted[key] === before[key]).length);
      t.is(set, Object.keys(wanted).length - same);
      t.is(deleted, Object.keys(before).filter((key) => !(key in wanted)).length);
      t.is((await totalsOf(target, quiet)).digest, (await totalsOf(source, quiet)).digest);
    }
  },
);

test.serial('a dry run counts the changes and writes nothing', async (t) => {
  const source = await storeWith([
    ['a', '1'],
    ['b', '22'],
  ]);
  const target = await storeWith([['c', '1']]);

  const result = await copy(source, target, { isDryRun: true });

  t.like(result, { set: 2, deleted: 1, same: 0, source: { keys: 2, bytes: 5, valueBytesMax: 2 } });
  t.deepEqual(await textsIn(target), { c: '1' });
});

test.serial(
  'an interrupted copy can be run again, and skips the keys that were already copied @slow',
  async (t) => {
    const source = await storeWith(Array.from({ length: 1_000 }, (_, at) => [`k${at}`, `${at}`]));
    const target = await storeWith([]);
    const reason = new Error('enough');
    const stop = new AbortController();
    const tell = (done: number): void => {
      if (done > 0.6) stop.abort(reason);
    };

    t.is(
      await t.throwsAsync(copy(source, target, { signal: stop.signal, reportProgress: tell })),
      reason,
    );
    const some = await target.count();
    const { same } = await copy(source, target);

    t.true(some > 0 && some < 1_000);
    t.is(same, some);
    t.deepEqual(await textsIn(target), await textsIn(source));
  },
);

test.serial(
  'large values are copied one at a time, and an error from the target aborts the copy',
  async (t) => {
    const source = await storeWith([
      ['a', 'x'.repeat(400_000)],
      ['b', 'x'.repeat(400_000)],
    ]);
    const target = await storeWith([]);

    await copy(source, target);
    t.is((await target.entry('b'))?.revision, ((await target.entry('a'))?.revision ?? 0) + 1);

    await target.close();
    await t.throwsAsync(copy(source, target), { code: 'RAFT_STOPPED' });
  },
);

test.serial(
  'two stores have different digests if a key, a value or the boundary between them differs',
  async (t) => {
    const stores = [[['a', '1']], [['a', '2']], [['b', '1']], [['a1', '']], []] as const;
    const digests = await Promise.all(
      stores.map(async (entries) => (await totalsOf(await storeWith(entries), quiet)).digest),
    );

    t.is(new Set(digests).size, stores.length);
  },
);

test.serial(
  'without --replace, a key written to the target during the copy is kept and the copy fails',
  async (t) => {
    const source = await storeWith([['a', 'copied']]);
    const refusal = {
      code: 'RAFT_INVALID_OPTION',
      message: /wrote to the target \(--to\) during the copy/,
    };
    const [early, late] = [await storeWith([['b', 'theirs']]), await storeWith([])];
    // This write happens after the copy has read the target, but before it writes to it.
    const tell = () => void late.set('a', Buffer.from('theirs'));

    await t.throwsAsync(copy(source, early, { mayReplace: false }), refusal);
    await t.throwsAsync(copy(source, late, { mayReplace: false, reportProgress: tell }), refusal);

    t.like([await textsIn(early), await textsIn(late)], [{ b: 'theirs' }, { a: 'theirs' }]);
  },
);

test.serial('the records of queues, caches and adapters are copied and replaced', async (t) => {
  const keys = ['a', 'balsa-cache/v1/c/e', 'balsa-queue/v1/q/id/1', 'keyv/n/1', 'keyv6/n/1'];
  keys.push('level/n/1', 'z');
  const source = await storeWith(keys.map((key) => [asRecordKey(Buffer.from(key)), 'new']));
  const target = await storeWith([['express-session/n/1', 'old']]);

  const copied = await copy(source, target);

  t.like(copied, { set: keys.length, deleted: 1 });
  t.deepEqual(await Array.fromAsync(allKeys(target)), keys);
  t.like(await totalsOf(target, quiet), { keys: keys.length, digest: copied.source.digest });
});
