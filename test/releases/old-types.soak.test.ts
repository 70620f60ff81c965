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

const wrappers = `
  import type { Atomic, BalsaStore, LockedStore, Store, Transaction, TransactionOptions } from 'balsa';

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

test('the types accept what programs for earlier releases wrote', async (t) => {
  const files = { 'app.mts': program, 'wrappers.mts': wrappers, 'queues.mts': queues };
  const cwd = await unpacked(t, files);
  link(cwd, '@types/node');
  const compiler = join(root, 'node_modules/typescript/bin/tsc');
  const words =
    '--noEmit --strict --target es2022 --types node --module nodenext app.mts wrappers.mts queues.mts';

  await t.notThrowsAsync(run(cwd, process.execPath, compiler, ...words.split(' ')));
});
