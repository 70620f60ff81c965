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

test('the types accept what programs for earlier releases wrote', async (t) => {
  const cwd = await unpacked(t, { 'app.mts': program, 'wrappers.mts': wrappers });
  link(cwd, '@types/node');
  const compiler = join(root, 'node_modules/typescript/bin/tsc');
  const words =
    '--noEmit --strict --target es2022 --types node --module nodenext app.mts wrappers.mts';

  await t.notThrowsAsync(run(cwd, process.execPath, compiler, ...words.split(' ')));
});
