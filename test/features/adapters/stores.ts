/**
 * Runs an adapter test on each kind of store. `npm test` uses only an in-memory cluster, and the
 * soak run adds other codecs, a shared store and etcd.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import test, { type ExecutionContext } from 'ava';
import { openStore, type Store } from '../../../src/index.ts';
import { ScratchDirectory } from '../../../src/lab/measure/scratch-directory.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { sized, soak } from '../../support/soak.ts';
import { allEntries, allRanges, deleteAll } from '../../support/whole-store.ts';

export const hourMs = 3_600_000;

/** Strings that the store rejects as keys, or that an adapter might confuse with each other. */
export const oddKeys: readonly string[] = [
  ...['', '#', '/', 'a/b', '%2F', '__proto__', '\0', 'é', '😀', '\ufffd'],
  ...['\ud800', '\ud801', '\udcff', 'x'.repeat(5_000), `${'x'.repeat(5_000)}y`, '€'.repeat(400)],
];

/** Namespaces whose key prefixes would overlap if the adapter did not escape them. */
export const nestedNamespaces: readonly string[] = ['a', 'a:b', 'a/b', 'a%2Fb', 'a0'];

const requestTimeoutMs = 60_000;
const etcd = etcdOfFile(quickEtcd);
let etcdStores = 0;

async function openOnEtcd(codec: 'balsa' | 'bytes'): Promise<Store> {
  etcdStores += 1;
  return await openStore(urlOf(await etcd()), {
    codec,
    requestTimeoutMs,
    prefix: `${etcdStores}/`,
  });
}

/** Starts a process (`fixtures/counter.ts`) that opens the shared store in `dataDir`. */
export async function startCounter(dataDir: string): Promise<ChildProcess & AsyncDisposable> {
  const child = fork(new URL('fixtures/counter.ts', import.meta.url), [dataDir], { execArgv: [] });
  const exited = once(child, 'exit');
  const [said] = await Promise.race([once(child, 'message'), exited]);
  if (said !== 'open') throw new Error(`the process has ended with ${said}`);
  return Object.assign(child, {
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await exited;
    },
  });
}

let host: { child: AsyncDisposable; directory: Disposable } | undefined;

async function joinOtherProcess(): Promise<Store> {
  const directory = new ScratchDirectory();
  host = { directory, child: await startCounter(directory.path) };
  return await openStore({ dataDir: directory.path, shared: true, requestTimeoutMs });
}

const kinds = [
  ['cluster', sized, () => openStore({ threads: 0, requestTimeoutMs })],
  ['json', soak, () => openStore({ threads: 0, requestTimeoutMs, codec: 'json' })],
  ['bytes', soak, () => openStore({ threads: 1, requestTimeoutMs, codec: 'bytes' })],
  ['joined', soak, joinOtherProcess],
  ['etcd', soakWithEtcd, () => openOnEtcd('balsa')],
  ['etcd, bytes', soakWithEtcd, () => openOnEtcd('bytes')],
] as const;

const opened = new Map<string, Promise<Store>>();
test.serial.after.always(async () => {
  for (const opening of opened.values()) await (await opening).close();
  await host?.child[Symbol.asyncDispose]();
  host?.directory[Symbol.dispose]();
});

type StoreTest = (t: ExecutionContext, store: Store, kind: string) => Promise<void>;

/** Like `onEachStore`, but even the cluster variant runs only in the soak run. */
export function soakOnEachStore(title: string, run: StoreTest): void {
  onEachStore(title, run, soak);
}

/** Registers the test once per kind of store. The store is empty when the test starts. */
export function onEachStore(title: string, run: StoreTest, onCluster: typeof soak = sized): void {
  onStores(kinds, title, run, onCluster);
}

/** Like `onEachStore`, without the stores whose codec accepts only bytes. */
export function onTextStores(title: string, run: StoreTest): void {
  onStores(
    kinds.filter(([kind]) => !kind.includes('bytes')),
    title,
    run,
    sized,
  );
}

function onStores(list: typeof kinds, title: string, run: StoreTest, onCluster: typeof soak): void {
  for (const [kind, register, open] of list) {
    (kind === 'cluster' ? onCluster : register)(`${title} (${kind})`, async (t) => {
      if (!opened.has(kind)) opened.set(kind, open());
      const store = await opened.get(kind);
      await deleteAll(store);
      await run(t, store, kind);
    });
  }
}

/**
 * Freezes `Date.now`, and returns a function that advances it. The store then deletes expired keys
 * late, as etcd does.
 */
export function freezeWallClock(t: ExecutionContext): (byMs: number) => void {
  const { now } = Date;
  let nowMs = now();
  Date.now = () => nowMs;
  t.teardown(() => {
    Date.now = now;
  });
  return (byMs) => {
    nowMs += byMs;
  };
}

/** Resolves when all keys in the store have expired or been deleted. */
export async function emptied(store: Store): Promise<void> {
  const { revision: since } = await store.atomic().commit();
  for (const range of allRanges) {
    await using changes = store.watch(range, { since });
    while ((await store.count(range)) > 0) await changes.next();
  }
}

/**
 * Calls `write`, which writes two keys with the given TTL, and checks that they expire. On etcd it
 * only checks that they have leases, because etcd rejects a write that outlasts its lease.
 */
export async function checkExpiry(
  t: ExecutionContext,
  { store, kind }: { store: Store; kind: string },
  write: (ttlMs: number) => Promise<void>,
): Promise<void> {
  if (!kind.startsWith('etcd')) return await t.notThrowsAsync(write(20).then(() => emptied(store)));
  await write(hourMs);
  const leases = (await listOf(allEntries(store))).map(({ leaseId }) => typeof leaseId);
  t.deepEqual(leases, ['string', 'string']);
}

export async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}
