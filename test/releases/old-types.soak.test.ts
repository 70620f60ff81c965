/** Programs for earlier releases still compile against the types of the package. */
import { join } from 'node:path';
import test from 'ava';
import { link, root, run, unpacked } from '../package/project.js';

const program = `
  import { createCluster, type Distribution } from 'balsa';
  import { type CallOptions, type LinkOptions, openGuest, Supervisor } from 'balsa/actor';
  import { checkCalls, checkHistory, registerModel } from 'balsa/chaos';
  import type * as raft from 'balsa/raft';

  const cluster = await createCluster();
  const delays: Distribution[] = [
    { kind: 'fixed', ms: 10 },
    { kind: 'exponential', minMs: 10, meanMs: 11 },
    { kind: 'pareto', minMs: 10, shape: 30 },
  ];
  for (const delayMs of delays) cluster.link({ delayMs, content: (message: unknown) => !message });
  cluster.rule({ effect: { kind: 'hold' }, content: { to: 'n1' }, seed: 'any' });
  const { saved, otherwise } = await cluster.turns('n1');
  [saved[0]?.beganMs, otherwise.loopDelayMs.p99] satisfies (number | undefined)[];

  checkCalls(registerModel, [], { clock: { nowMs: () => 0 } });
  await checkHistory([], { threads: 1 });

  const linkOptions: LinkOptions = { bulkBytes: 2 ** 16 };
  ({ signal: AbortSignal.timeout(1) }) satisfies CallOptions;
  openGuest(new Supervisor({ linkOptions }).openPort([])).context.id satisfies number;

  const commit = { from: 'n2', to: 'n1', term: 1, leaderCommit: 0, replicatedByAll: 0 };
  const last = { prevLogIndex: 0, prevLogTerm: 0 };
  const heartbeat: raft.Heartbeat = { ...commit, kind: 'heartbeat', readId: 7, sentAt: 3 };
  const append: raft.AppendEntries = { ...commit, ...last, kind: 'append-entries', entries: [] };
  const kind = 'read-index-response';
  const read: raft.ReadIndexResponse = { ...commit, kind, readId: 1, readIndex: 0 };
  const leaving: (raft.AppendEntries<raft.EntryHeader> | raft.InstallSnapshot)[] = [append];
  leaving satisfies raft.OutboundMessage[];
  [heartbeat, append, read] satisfies raft.Message[];
`;

/** The first import is the upgrade step for programs that implement a store. */
const wrappers = `
  import type { BasicStore as Store, BasicTransaction as Transaction } from 'balsa';
  import type { Atomic, BalsaStore, LockedStore, TransactionOptions } from 'balsa';

  declare const store: BalsaStore;
  const tx: Transaction = {
    get: async () => undefined,
    getMany: async () => [],
    set: () => {},
    delete: () => {},
  };
  const own: Store = { ...store, transaction: async (run) => await run(tx) };
  ({ ...store, transaction: (run, options) => store.transaction(run, options) }) satisfies BalsaStore;
  ({
    ...store,
    transaction<T>(run: (tx: Transaction) => Promise<T> | T, options?: TransactionOptions) {
      return store.transaction(run, options);
    },
  }) satisfies BalsaStore;
  ({ ...store, atomic: (): Atomic => own.atomic() }) satisfies BalsaStore;
  own satisfies Pick<LockedStore, 'atomic'>;
  (own as Store | BalsaStore).atomic().set('a', 1) satisfies Atomic;
  own satisfies Pick<LockedStore, 'transaction'>;

  await store.transaction((given: Transaction) => given.get('a'));
  await (own as Store | BalsaStore).transaction((given) => given.get('a'));
  (await store.transaction((given) => given.count())) satisfies number;
`;

/** It compiles against the types of 0.4.0. */
const queues = `
  import type { BalsaStore, BalsaTransaction } from 'balsa';
  import { openQueue } from 'balsa/queue';
  import type * as q from 'balsa/queue';

  declare const store: BalsaStore, tx: BalsaTransaction<never>;
  type Mail = { to: string };
  const data = { to: 'ann' };
  const counts: q.JobCounts = { waiting: 0, delayed: 0, active: 0, failed: 0 };
  const metrics: q.QueueMetrics = { ...counts, oldestDueMs: 0 };
  const fields = { id: 'a', data, attemptsMax: 3, addedAt: 0, schedule: undefined };
  const info: q.JobInfo<Mail> = {
    ...{ ...fields, priority: 0, attempts: 0, dueAt: 0, failedAt: undefined, error: undefined },
    state: 'waiting',
  };
  const job: q.Job<Mail> = {
    ...{ ...fields, attempt: 1, signal: AbortSignal.abort() },
    finish: async (code) => await code(tx as never),
  };
  class OwnWorker implements q.Worker<Mail> {
    on(_: 'error' | 'failed' | 'close', __: unknown) { return this; }
    once<E extends keyof q.WorkerEvents>(_: E, __: (...args: q.WorkerEvents<Mail>[E]) => void) {
      return this;
    }
    off() { return this; }
    async close() {}
    async [Symbol.asyncDispose]() {}
  }
  const listeners: { [E in keyof q.WorkerEvents]: unknown[] } = { error: [], failed: [], close: [] };
  const byState: Record<q.JobState, q.JobInfo<Mail>[]> = {
    waiting: [info], delayed: [], active: [], failed: [],
  };
  const mock: q.Queue<Mail> = {
    name: 'mails',
    add: async (_, options) => ({ id: options?.id ?? 'a', added: true }),
    addMany: async () => [],
    work: (handler) => (handler(job), new OwnWorker()),
    schedule: async () => {},
    unschedule: async () => true,
    schedules: async () => [{ name: 'a', cron: '@daily', timeZone: 'UTC', nextAt: 0 }],
    counts: async () => counts,
    metrics: async () => metrics,
    job: async () => info,
    jobs: async (state) => ({ jobs: byState[state], next: undefined }),
    retry: async () => true,
    remove: async (_, options) => byState[options?.state ?? 'failed'].length > 0,
    clear: async () => {},
  };

  const mails = openQueue<Mail>(store, 'mails', { failedMax: 10 });
  const all: q.Queue<Mail>[] = [mails, mock];
  const handler: q.JobHandler<Mail> = (given) => given.finish((own) => own.set(given.data.to, 1));
  const ids = await mails.addMany([data], { tx, priority: 1 });
  for (const queue of [mails, ...all]) {
    queue.work(handler).on('failed', (failed: q.Job<Mail>, error: unknown) => [failed, error]);
    queue.work(async ({ data }) => void data.to.length, { concurrency: 2 });
    await Promise.all([...ids.map(queue.retry, queue), ...ids.map(queue.job, queue)]);
  }
  const found: q.JobInfo<Mail> | undefined = await mails.job('a');
  const page: q.JobPage<Mail> = await mails.jobs('failed');
  for (const { id, state } of (await mails.jobs('waiting')).jobs) {
    [counts[state], await mails.remove(id, { state })] satisfies [number, boolean];
  }
  const state = (await mails.job('a'))?.state;
  if (state !== undefined && state !== 'waiting' && state !== 'delayed' && state !== 'active') {
    state satisfies 'failed';
  }
  const event: q.WorkerEvents<Mail>['failed'] = [job, new Error('no')];
  const options: q.RemoveOptions = {};
  options.state satisfies q.JobState | undefined;
`;

const queueHead = `
  import type { BalsaStore } from 'balsa';
  import * as q from 'balsa/queue';

  declare const store: BalsaStore, fake: q.Queue<string>, fakeWorker: q.Worker<string>;
  const mails = q.openQueue<string>(store, 'mails');
`;

/** It compiles against the types of 0.4.0. */
const aroundQueues = `${queueHead}
  ({
    ...fake,
    retry: (...words) => mails.retry(...words),
    job: (...words) => fake.job(...words),
    unschedule: (name, ...rest) => mails.unschedule(name, ...rest),
    work: (...words) => mails.work(...words),
    counts: (...words) => mails.counts(...words),
  }) satisfies q.Queue<string>;
  ((...words) => q.listQueues(...words)) satisfies typeof q.listQueues;
  ((...words) => q.queuePrometheus(...words)) satisfies typeof q.queuePrometheus;
  (...words: Parameters<q.Queue['retry']>): [string] => words;

  let worker = mails.work(() => {});
  worker = fakeWorker;

  interface Counted extends q.Job<string> { progress?: number; group?: string[] }
  mails.work((job: Counted) => (job.progress = 1));
`;

/** So does this. It changes `Job` for its whole program. */
const augmented = `${queueHead}
  declare module 'balsa/queue' {
    interface Job<T> { progress: number; snooze?: boolean }
  }
  mails.work((job) => [(job.progress += 1), (job.snooze = true)]);
`;

/** It compiles against the types of 0.5.0. */
const laterQueues = `${queueHead}
  const sums = q.openQueue<string, number>(store, 'sums');
  const worker = sums.work(async (job) => (await job.progress(1), job.group ? 1 : job.snooze(1)));
  worker.on('completed', (job, result) => [job.data.length, result]);
  worker.on('failed', (...words) => words[2] === 'failed');
  const handler: Parameters<typeof sums.work>[0] = ({ snooze }) => snooze(1);
  ({ ...sums, work: (...words) => sums.work(...words) }) satisfies typeof sums;
  ({ ...sums, work: (given) => sums.work((job) => given(job)) }) satisfies typeof sums;
  ({ ...worker, on: (event, listener) => worker.on(event, listener) }) satisfies typeof worker;
  ({ ...fake, retry: (id, how?: q.JobChangeOptions) => fake.retry(id, how) }) satisfies typeof fake;
  ({ ...fake, counts: (options) => fake.counts(options) }) satisfies typeof fake;
  (await Promise.all(['a'].map(sums.result, sums))) satisfies number[];
  [store].map(q.listQueues);
  (options: Required<q.JobOptions>): { keepMs: number | undefined } => options;
  interface Logged extends q.BalsaJob<string> { log: string }
  mails.work((job) => (job as Logged).log);
  declare const MockJob: new () => q.BalsaJob;
  class QuietJob extends MockJob { override async progress() {} }
  // @ts-expect-error
  await mails.retry('a', { timeout: 1 });
  // @ts-expect-error
  sums.work(() => 'no number');
  // @ts-expect-error
  worker.on('done', () => {});
`;

/** `cluster.port` has no parameter in 0.5.0, and takes options in 0.6.0. */
const ports = `
  import type { ClientPort, Cluster, PortOptions } from 'balsa';

  declare const cluster: Cluster;
  const port = cluster.port.bind(cluster);
  (await Promise.all(['mailer'].map(cluster.port, cluster))) satisfies ClientPort[];
  (await Promise.all([{ name: 'mailer' }].map(port))) satisfies ClientPort[];
  (await cluster.set('a', 1).then(port)) satisfies ClientPort;
  cluster.on('leader-elected', port);
  ([] as unknown[]).forEach(cluster.port, cluster);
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

/** What docs/compatibility.md advises where 0.4.0 and 0.5.0 contradict each other. */
const remedies = `${queueHead}
  const plain: q.Queue<string> = q.openQueue(store, 'mails');
  ((queue = plain) => queue)(fake);
  interface Counted extends q.Job<string> { progress: number }
  plain.work((job) => ((job as Counted).progress = 1));
  mails.work((job: q.Job<string>) => [((job as Counted).progress = 1), { group: 1, ...job }]);
  const some: Required<Pick<q.JobOptions, 'priority' | 'attemptsMax'>> = { priority: 0, attemptsMax: 1 };
  interface Own extends Omit<q.JobOptions, 'group'> { group: number }
  interface Logging extends Omit<BalsaStore, 'info'> { info(line: string): void }
  const advice: Partial<Record<import('balsa').ErrorCode, string>> = { RAFT_TIMEOUT: 'wait' };
  declare const log: (job: q.Job<string>, error: unknown) => void;
  fakeWorker.on('failed', (job, error) => log(job, error));
  await Promise.resolve(1).then(() => mails.counts());
`;

for (const [title, programs] of Object.entries({
  'what programs for earlier releases wrote': {
    program,
    wrappers,
    queues,
    aroundQueues,
    laterQueues,
    ports,
    remedies,
  },
  'members that a program has declared on Job': { augmented },
})) {
  test(`the types accept ${title}`, async (t) => {
    const files = Object.fromEntries(
      Object.entries(programs).map(([name, text]) => [`${name}.mts`, text]),
    );
    const cwd = await unpacked(t, files);
    link(cwd, '@types/node');
    const compiler = join(root, 'node_modules/typescript/bin/tsc');
    const words = '--noEmit --strict --target es2022 --types node --module nodenext'.split(' ');

    await t.notThrowsAsync(run(cwd, process.execPath, compiler, ...words, ...Object.keys(files)));
  });
}
