/** Tests the installed package's type declarations with each TypeScript module setting. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { filesIn, link, root, run, unpacked } from './project.ts';

/** The `@ts-expect-error` lines prove that the entry points are not typed as `any`. */
const program = `
  import { type Cluster, createCluster, type Store } from 'balsa';
  import { Supervisor } from 'balsa/actor';
  import { checkHistory } from 'balsa/chaos';
  import { dashboard } from 'balsa/dashboard';
  import { openQueue, PermanentError } from 'balsa/queue';
  import { Raft } from 'balsa/raft';
  import { simulate } from 'balsa/test';

  export async function open(): Promise<Cluster> {
    // @ts-expect-error
    await createCluster({ size: 'three' });
    // @ts-expect-error
    new Supervisor(1);
    // @ts-expect-error
    await checkHistory(1);
    // @ts-expect-error
    await dashboard(1);
    // @ts-expect-error
    new Raft(1);
    // @ts-expect-error
    await simulate({ faults: 'some' }, () => {});
    await simulate(async (sim) => {
      const count: number = await sim.run('a', (store: Store) => store.increment('n'));
      await sim.cluster.set('count', count);
    });
    const cluster = await createCluster();
    const mails = openQueue<{ to: string }>(cluster, 'mails');
    await cluster.transaction((tx) => mails.add({ to: 'ann' }, { tx }));
    // @ts-expect-error
    await mails.add({ to: 7 });
    mails.work((job) => job.finish((tx) => tx.increment(job.data.to)));
    return cluster;
  }

  export async function exportFor(user: string, url: string, signal: AbortSignal): Promise<string> {
    const store = await createCluster();
    const exports = openQueue<{ user: string }, string>(store, 'exports');
    await exports.setLimits({ activeMax: 4, startsMax: 10, windowMs: 1_000 });
    exports.work(async (job) => {
      if (!(await store.has(job.data.user))) throw new PermanentError('no such user');
      if (signal.aborted) return job.snooze(30_000);
      await job.progress({ percent: 40 });
      return url;
    }, { concurrency: 8 }).on('completed', ({ data }) => data.user.length);
    // @ts-expect-error
    exports.work(() => 7);
    const { id } = await exports.add({ user }, { group: user, keepMs: 3_600_000 });
    const job = await exports.job(id);
    if (job?.state === 'completed') job.result satisfies string | undefined;
    await exports.remove(id, { state: 'completed' });
    // Without the type of the results, a handler may return anything.
    openQueue<{ user: string }>(store, 'exports').work((one) => (url ? url : one.snooze(1)));
    return await exports.result(id, { signal });
  }
`;

/** An application's own store, and wrappers around one of balsa's. */
const wrappers = `
  import type { Atomic, BasicStore, BasicTransaction, LockedStore } from 'balsa';
  import type { Store, TransactionOptions } from 'balsa';

  declare const store: Store;
  const tx: BasicTransaction = {
    get: async () => undefined,
    getMany: async () => [],
    set: () => {},
    delete: () => {},
  };
  const own: BasicStore = { ...store, transaction: async (run) => await run(tx) };
  ({ ...store, transaction: (run, options) => store.transaction(run, options) }) satisfies Store;
  ({
    ...store,
    transaction<T>(run: (tx: BasicTransaction) => Promise<T> | T, options?: TransactionOptions) {
      return store.transaction(run, options);
    },
  }) satisfies Store;
  ({ ...store, atomic: (): Atomic => own.atomic() }) satisfies Store;
  own satisfies Pick<LockedStore, 'atomic'>;
  (own as BasicStore | Store).atomic().set('a', 1) satisfies Atomic;
  own satisfies Pick<LockedStore, 'transaction'>;

  await store.transaction((given: BasicTransaction) => given.get('a'));
  await (own as BasicStore | Store).transaction((given) => given.get('a'));
  (await store.transaction((given) => given.count())) satisfies number;
`;

/** `cluster.port` takes options, and is also usable as a callback. */
const ports = `
  import type { ClientPort, Cluster, PortOptions } from 'balsa';

  declare const cluster: Cluster;
  const port = cluster.port.bind(cluster);
  (await Promise.all(['mailer'].map(cluster.port, cluster))) satisfies ClientPort[];
  (() => cluster.port()) satisfies Cluster['port'];
  await port();
  await cluster.port.call(cluster);

  await cluster.port({ memoryReads: false });
  await cluster.port.call(cluster, { resendMs: 100 });
  ({ memoryReads: false }) satisfies Parameters<Cluster['port']>[0];
  ((...words) => cluster.port(...words)) satisfies Cluster['port'];
  ((options) => cluster.port(options)) satisfies Cluster['port'];
  ((options?: PortOptions) => cluster.port(options)) satisfies Cluster['port'];
  // @ts-expect-error
  await cluster.port({ memoryRead: false });
`;

/** Options and results that the main program does not use. */
const details = `
  import { type Cluster, type Distribution } from 'balsa';
  import { checkCalls, checkHistory, registerModel } from 'balsa/chaos';
  import { openQueue } from 'balsa/queue';

  declare const cluster: Cluster;
  const delayMs: Distribution = { kind: 'pareto', minMs: 10, shape: 30 };
  cluster.link({ delayMs, content: (message: unknown) => !message });
  cluster.rule({ effect: { kind: 'hold' }, content: { to: 'n1' }, seed: 'any' });
  const { saved, otherwise } = await cluster.turns('n1');
  [saved[0]?.beganMs, otherwise.loopDelayMs.p99] satisfies (number | undefined)[];

  checkCalls(registerModel, [], { clock: { nowMs: () => 0 } });
  await checkHistory([], { threads: 1 });

  const mails = openQueue<string>(cluster, 'mails');
  // @ts-expect-error
  await mails.retry('a', { timeout: 1 });
  // @ts-expect-error
  mails.work(() => {}).on('done', () => {});
`;

const files = {
  'package.json': '{ "private": true }',
  'app.ts': program,
  'app.mts': program,
  'mixed.mts': `import type { Cluster } from 'balsa';
    import { open } from './app.js';
    export const cluster: Cluster = await open();`,
};

// TypeScript's own declarations take longer to check than all others.
const strict = '--noEmit --strict --skipDefaultLibCheck --target es2022 --types node';
const settings = [
  '--module node16 app.ts app.mts mixed.mts',
  '--module nodenext app.ts app.mts mixed.mts',
  '--module esnext --moduleResolution bundler app.ts',
  '--module commonjs app.ts',
];

function compile(cwd: string, words: string): Promise<unknown> {
  const compiler = join(root, 'node_modules/typescript/bin/tsc');
  return run(cwd, process.execPath, compiler, ...`${strict} ${words}`.split(' '));
}

test('CommonJS and ES modules have the same types, and the examples compile', async (t) => {
  const cwd = await unpacked(t, files);
  link(cwd, '@types/node');
  const copy = join(cwd, 'examples');
  cpSync(join(cwd, 'node_modules/balsa/examples'), copy, { recursive: true });
  const examples = filesIn(copy).filter((name) => name.endsWith('.ts'));

  for (const words of settings) await t.notThrowsAsync(compile(cwd, words), words);
  for (const name of ['@types/express', '@types/express-session', 'express-rate-limit'])
    link(cwd, name);
  const words = `--module esnext --moduleResolution bundler --allowImportingTsExtensions ${examples.join(' ')}`;
  await t.notThrowsAsync(compile(copy, words));
});

test('wrapped stores, cluster.port as a callback, and rarely used options compile', async (t) => {
  const programs = { 'wrappers.mts': wrappers, 'ports.mts': ports, 'details.mts': details };
  const cwd = await unpacked(t, programs);
  link(cwd, '@types/node');

  await t.notThrowsAsync(compile(cwd, `--module nodenext ${Object.keys(programs).join(' ')}`));
});
