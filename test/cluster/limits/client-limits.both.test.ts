/**
 * Tests the per-client limits on an embedded store, a shared store and etcd: the size of a write,
 * the calls and bytes in flight, the number of watches, and how long reads may occupy the thread.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { createCluster, openStore, type Store } from '../../../src/index.ts';
import { codeOf } from '../../api/suite/stage.ts';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../../etcd/members.ts';
import { soak, test } from '../../support/soak.ts';

const etcd = etcdOfFile(quickEtcd);
const common = { valueBytesMax: 100_000, requestTimeoutMs: 60_000 };
const small = { ...common, size: 1, threads: 0, entryBytesMax: 200_000 };
const limits = { outstandingBytesMax: 300_000, watchesMax: 2 };
const value = new Uint8Array(40_000);

const engines: Record<string, (t: ExecutionContext) => Promise<Store>> = {
  embedded: () => openStore({ ...small, ...limits }),
  shared: async (t) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'balsa-limits-'));
    t.teardown(() => rmSync(dataDir, { recursive: true }));
    const host = await openStore({ ...small, dataDir, shared: true });
    t.teardown(() => host.close());
    return await openStore({ ...small, ...limits, dataDir, shared: true });
  },
  etcd: async (t) => openStore(urlOf(await etcd()), { ...common, ...limits, prefix: t.title }),
};

for (const [engine, open] of Object.entries(engines)) {
  const fact = engine === 'etcd' ? withEtcd : test.serial;

  fact(
    `${engine}: an oversized multi-key write fails early and writes nothing @slow`,
    async (t) => {
      await using store = await open(t);
      let made = 0;
      function* entries(part: unknown): Generator<[string, unknown]> {
        for (made = 0; made < 50_000; made += 1) yield [`key ${made}`, part];
      }
      const inTransaction = (part: unknown) => () =>
        store.transaction((tx) => {
          try {
            for (const entry of entries(part)) tx.set(...entry);
          } catch {}
        });

      for (const [write, code, madeMax] of [
        [() => store.setMany(entries(value)), 'RAFT_VALUE_TOO_LARGE', 5],
        [() => store.setMany(entries(1)), 'RAFT_VALUE_TOO_LARGE', 15_000],
        [inTransaction(value), 'RAFT_VALUE_TOO_LARGE', 5],
        [inTransaction(1), 'RAFT_INVALID_OPTION', 1_024],
      ] as const) {
        t.is(await codeOf(write), code);
        t.true(made <= madeMax, `${made}`);
      }

      t.is(await store.count(), 0);
      // Only the last value of a key counts.
      await store.setMany(Array(20).fill(['a', value]).values());
      await store.transaction((tx) => {
        for (let i = 0; i < 20; i += 1) tx.set('a', value);
      });
    },
  );

  fact(
    `${engine}: writes beyond outstandingBytesMax fail with RAFT_OVERLOADED @slow`,
    async (t) => {
      await using store = await open(t);
      const writes: Record<string, (key: string) => Promise<unknown>> = {
        set: (key) => store.set(key, value),
        transaction: (key) => store.transaction((tx) => tx.set(key, value)),
        cas: (key) => store.cas(key, undefined, value),
        many: (key) => store.setMany([[key, value]]),
        atomic: (key) => store.atomic().set(key, value).commit(),
      };

      for (const [prefix, write] of Object.entries(writes)) {
        const lock = await store.lock('lock');
        const burst = Array.from({ length: 30 }, (_, i) => codeOf(() => write(prefix + i)));
        await Promise.all([store.delete('other'), store.getMany(['other']), lock.release()]);
        const codes = await Promise.all(burst);

        const done = await store.count({ prefix });
        t.true(done === 8 || done === 9, `${prefix}: ${done}`);
        t.deepEqual(codes, [
          ...Array(done).fill('done'),
          ...Array(30 - done).fill('RAFT_OVERLOADED'),
        ]);
      }
    },
  );

  fact(`${engine}: a watch beyond watchesMax fails until another watch is closed`, async (t) => {
    await using store = await open(t);
    const controller = new AbortController();
    const [returned, aborted, refused] = [{}, { signal: controller.signal }, {}].map((options) =>
      store.watch('a', options),
    );

    const error = await t.throwsAsync(refused.next());
    await returned.return?.();
    controller.abort();
    await t.throwsAsync(aborted.next(), { any: true });
    const later = [store.watch('a'), store.watch('a')];
    const { revision } = await store.set('a', 1);

    t.like(error, { code: 'RAFT_OVERLOADED', details: { watchesMax: 2 } });
    for (const watch of later) t.like(await watch.next(), { value: { revision } });
  });
}

soak('huge values and keys are rejected in a process with a small heap', async (t) => {
  const program = fileURLToPath(new URL('fixtures/huge-values.ts', import.meta.url));

  const { stdout } = await promisify(execFile)(process.execPath, [
    '--max-old-space-size=96',
    program,
  ]);

  t.is(stdout, 'all refused\n');
});

test.serial('read loops on several stores do not starve the event loop', async (t) => {
  await using one = await createCluster(small);
  await using other = await createCluster(small);
  await Promise.all([one.set('a', 1), other.set('a', 1)]);
  let reads = 0;
  let hasTurned = false;
  const loop = async (store: Store): Promise<void> => {
    for (; !hasTurned; reads += 1) {
      await store.get('a');
      // Simulate at least 1 ms of application work, so that a slower machine only makes fewer
      // reads.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  };

  setImmediate(() => {
    hasTurned = true;
  });
  await Promise.all([one, other, one, other].map(loop));

  t.true(reads <= 16, `${reads}`);
});

soak(
  '50,000 concurrent get() calls all complete, even though they exceed outstandingMax and close() follows immediately',
  async (t) => {
    const cluster = await createCluster({ ...small, outstandingMax: 10 });
    await cluster.set('a', 1);

    const burst = Promise.all(Array.from({ length: 50_000 }, () => cluster.get('a')));
    await cluster.close();

    t.deepEqual(new Set(await burst), new Set([1]));
  },
);

test.serial('every write counts toward outstandingMax, also in a burst to one key', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0, outstandingMax: 16 });
  const bursts = [
    () => cluster.set('k', 1),
    () => cluster.expire('k', 600_000),
    (at: number) => cluster.increment('k', 1, { once: `${at}` }),
  ];

  for (const write of bursts) {
    const results = await Promise.allSettled(Array.from({ length: 100 }, (_, at) => write(at)));
    const codes = results.flatMap(({ reason }) => reason?.code ?? []);
    t.deepEqual(codes, Array(84).fill('RAFT_OVERLOADED'), `${write}`);
  }
});
