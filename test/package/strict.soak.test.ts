/**
 * Tests that the manual's examples, typed stores and custom store implementations compile in strict
 * TypeScript.
 */
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { outline } from '../../build/reference/outline.ts';
import { examplesOf, type Page, pages } from '../docs/markdown.ts';
import { machinePrograms } from './machine-types.ts';
import { emptyProject, link, type ProjectFiles, root, run } from './project.ts';

const typed = `
  import { connect, type RaftError, openStore, type Store } from 'balsa';
  import { KeyvStore } from 'balsa/keyv';
  interface User { name: string }
  const store = await openStore<User>('./data', { retry: true });
  const name: string | undefined = (await store.get('ann'))?.name;
  const count: number | undefined = await store.get<number>('count');
  await store.set('ann', { name: 'Ann' }, { once: 'ann', keepTtl: true });
  // @ts-expect-error
  await store.set('ann', 7);
  // @ts-expect-error
  await store.deleteMany([{ prefix: '' }]);
  await store.transaction(async (tx) => tx.set('bob', (await tx.get('ann')) ?? { name: '' }), { once: { key: 'b', fingerprint: null } });
  // @ts-expect-error
  await store.transaction(() => 1, { once: 'b' });
  // @ts-expect-error
  await store.increment('n', count);
  // @ts-expect-error
  await store.cas('ann', undefined, undefined);
  await store.cas('ann', undefined, (await import('balsa')).deletion);
  const held: number = await store.withLock('l', async (locked, signal) => {
    // @ts-expect-error
    await locked.set('ann', signal.aborted);
    return locked.token;
  });
  let built: import('balsa').Atomic<User> = store.atomic();
  built = store.atomic().set('ann', { name: '' }).move({ prefix: 'a/', limit: 1 }, 'b/');
  const taking = store.atomic<import('balsa').BalsaAtomic<User>>().move({ prefix: 'a/', limit: 1 }, 'b/').delete('ann');
  (await taking.commit({ reserveBytes: 0 })).moved[0]?.value.name.length;
  await using watch = store.watch('ann');
  for await (const { changes } of watch) changes[0]?.value?.name.length;
  const plain: [Store, Store, Store<User>] = [store, store.unref(), await connect<User>()];
  new KeyvStore(store, { namespace: 'default' });
  const countUsers = (tx: import('balsa').Transaction) => tx.count({ prefix: 'user/' });
  (given: Store) => given.withLock('l', (locked) => locked.transaction(countUsers));
  (await openStore<User>({ dataDir: '.', shared: true })).isHost;
  (await openStore('.', { shared: true })).isHost;
  await openStore(process.env.STORE_URL ?? ':memory:', { retry: true });
  const again: boolean = ({} as RaftError).retryable;
`;

/** An application's own implementation of `BasicStore`, which the adapters must accept. */
const own = `
  import type * as b from 'balsa';
  import { KeyvStore } from 'balsa/keyv';
  type Expiry = Pick<b.SetOptions, 'ttlMs' | 'leaseId'>;
  declare class Write implements b.Atomic {
    check(condition: { key: b.Key; revision?: number | undefined }): this;
    set(key: b.Key, value: b.Value, options?: Expiry): this;
    delete(key: b.Key): this;
    increment(key: b.Key, by?: number, options?: Pick<b.IncrementOptions, 'ttlMs'>): this;
    commit(options?: b.WriteOptions): Promise<b.AtomicResult>;
  }
  declare class Run implements b.BasicTransaction {
    get<T = b.Value>(key: b.Key): Promise<T | undefined>;
    getMany<T = b.Value>(keys: Iterable<b.Key>): Promise<(T | undefined)[]>;
    set(key: b.Key, value: b.Value, options?: Expiry): void;
    delete(key: b.Key): void;
  }
  declare class Own implements b.BasicStore {
    get<T = b.Value>(key: b.Key, options?: b.ReadOptions): Promise<T | undefined>;
    peek<T = b.Value>(key: b.Key): T | undefined;
    entry<T = b.Value>(key: b.Key, options?: b.ReadOptions): Promise<b.StoreEntry<T> | undefined>;
    getMany<T = b.Value>(keys: Iterable<b.Key>, options?: b.ReadOptions): Promise<(T | undefined)[]>;
    entries<T = b.Value>(range?: b.ReadRange, options?: b.RangeOptions): AsyncIterableIterator<b.StoreEntry<T>>;
    keys(range?: b.ReadRange, options?: b.RangeOptions): AsyncIterableIterator<string>;
    count(range?: b.ReadRange, options?: b.RangeOptions): Promise<number>;
    set(key: b.Key, value: b.Value, options?: b.SetOptions): Promise<b.SetResult>;
    delete(target: b.Key | b.KeyRange, options?: b.DeleteOptions): Promise<b.DeleteResult>;
    increment(key: b.Key, by?: number, options?: b.IncrementOptions): Promise<number>;
    cas(key: b.Key, expected: b.Value, value: b.Value, options?: b.WriteOptions): Promise<b.CasResult>;
    setMany(entries: Iterable<readonly [b.Key, b.Value]>, options?: b.WriteOptions): Promise<b.SetResult>;
    atomic(): Write;
    transaction<T>(run: (tx: Run) => Promise<T> | T, options?: b.CallOptions): Promise<T>;
    watch<T = b.Value>(target: b.Key | b.KeyRange, options?: b.WatchOptions): AsyncIterableIterator<b.RevisionChanges<T>>;
    lease(options?: b.LeaseOptions): Promise<b.Lease>;
    lock(name: string, options?: b.LeaseOptions): Promise<b.Lock>;
    locks(options?: b.CallOptions): Promise<b.LockInfo[]>;
    breakLock(name: string, options?: b.BreakLockOptions): Promise<boolean>;
    compact(revision: number, options?: b.CallOptions): Promise<void>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
  }
  new KeyvStore(new Own(), { namespace: 'default' });
  export const serial = ({ once }: b.WriteOptions): number | undefined => once?.serial;
`;

/** The examples of a page need not import these. */
const ambient = `
  declare const cluster: import('balsa').Cluster;
  declare const createCluster: typeof import('balsa').createCluster;
`;

test("the manual's TypeScript examples, typed values and a custom BasicStore compile under strict", async (t) => {
  const examples = pages
    .filter(({ path }) => !path.startsWith('docs/reference/'))
    .flatMap((page) => {
      const lines = page.text.split('\n');
      const own = examplesOf(page).filter(({ line }) => lines[line - 2] === '```ts');
      const name = page.path.replaceAll('/', '-');
      return own.map(({ line, text, file }) => [
        file ?? `${name}-${line}.ts`,
        `${text}\nexport {};`,
      ]);
    });
  const files = {
    ...Object.fromEntries(examples),
    'typed.ts': typed,
    'own.ts': own,
    'ambient.d.ts': ambient,
  };

  await t.notThrowsAsync(compile(t, files));
  t.true(examples.length >= 5);
});

/** Declares the variables that the reference's examples assume, with realistic types. */
const given = `
  declare const store: import('balsa').Store, cluster: import('balsa').Cluster;
  declare const tx: import('balsa').Transaction;
  declare const client: import('balsa').Client, isClustered: boolean;
  type Fastify = { register(plugin: object, options: { secret: string; store: object }): Promise<void> };
  declare const app: import('express').Express & Fastify, fastifySession: object, secret: string;
  declare const createReadStream: typeof import('node:fs').createReadStream;
  declare const writeFile: typeof import('node:fs/promises').writeFile;
  declare const randomInt: typeof import('node:crypto').randomInt;
  declare const workerData: typeof import('node:worker_threads').workerData;
  declare const operations: readonly import('balsa/chaos').Operation[];
  declare const session: typeof import('express-session');
  declare const rateLimit: typeof import('express-rate-limit').rateLimit;
  declare const Keyv: typeof import('keyv').Keyv;
  declare const assert: typeof import('node:assert');
  declare const t: import('node:test').TestContext;
  declare const worker: URL, report: string;
  type BalsaAtomic = import('balsa').BalsaAtomic;
  type Machine = import('balsa').Machine;
  type LinkWriter = import('balsa/actor').LinkWriter;
  type StoreOrTransaction = import('balsa').StoreOrTransaction;
  type User = { id: string };
  declare const ann: User, bob: User;
  type Mail = { to: string };
  declare const mails: import('balsa/queue').Queue<Mail>, order: { email: string };
  declare const reports: import('balsa/queue').Queue<{ user: string }, string>;
  declare const job: import('balsa/queue').Job<{ user: string }>, user: string, isThrottled: boolean;
  declare const pages: import('balsa/cache').Cache<string>, url: string, product: object;
  declare function render(url: string): Promise<string>;
  declare function send(mail: Mail): Promise<void>;
  declare function apply(changes: readonly import('balsa').Change[]): void;
  declare function build(signal: AbortSignal): Promise<string>;
  declare function save(report: string, options: { fence: number }): Promise<void>;
  declare function encode(rows: readonly string[]): Uint8Array;
  declare function myWorker(store: import('balsa').Client): Promise<void>;
  declare function persistSendAndApply(ready: import('balsa/raft').Ready): void;
`;

/** The module of a state machine that an example imports. */
const ledger = `
  type Transfer = { from: string; to: string; cents: number };
  export const createStateMachine = () => ({
    apply: ({ cents }: Transfer) => cents,
    query: () => 0,
    snapshot: () => new Uint8Array(),
    restore() {},
  });
`;

test('every example in the API reference compiles under strict, exactly as printed', async (t) => {
  const files: Record<string, string> = { 'given.d.ts': given, 'ledger.ts': ledger };
  for (const { file, entry } of outline) {
    const page = pages.find(({ path }) => path === `docs/reference/${file}`) as Page;
    const names = Object.keys(await import(entry)).filter((name) => name !== 'default');
    for (const { line, text } of examplesOf(page)) {
      const head = /^import /m.test(text) ? '' : `import { ${names.join(', ')} } from '${entry}';`;
      files[`${file}-${line}.ts`] = `${head}\n${text}`;
    }
  }

  await t.notThrowsAsync(compile(t, files));
  const all = pages.filter(({ path }) => path.startsWith('docs/reference/')).flatMap(examplesOf);
  t.true(all.length >= 20);
  t.is(Object.keys(files).length, all.length + 2);
});

test("a state machine's types carry over to its client, and untyped programs and mocks also compile", async (t) => {
  await t.notThrowsAsync(compile(t, machinePrograms));
});

function compile(t: ExecutionContext, files: ProjectFiles): Promise<unknown> {
  const cwd = emptyProject(t, files);
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(root, join(cwd, 'node_modules/balsa'));
  for (const name of ['@types', 'keyv', 'express-rate-limit', 'socket.io']) link(cwd, name);
  const flags = '--noEmit --strict --target esnext --module nodenext --types node'.split(' ');
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  return run(cwd, process.execPath, tsc, ...flags, ...Object.keys(files));
}
