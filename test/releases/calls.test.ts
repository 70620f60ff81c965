/** Calls of the first release, as its programs wrote them. `old-types.soak.test.ts` has the types. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import {
  type CallOptions,
  type LinkOptions,
  openGuest,
  Supervisor,
} from '../../src/actor/index.js';
import { createCluster, type Distribution } from '../../src/index.js';
import { checkCalls, checkHistory, registerModel } from '../../src/lab/index.js';
import {
  type AppendEntries,
  type EntryHeader,
  type Heartbeat,
  type InstallSnapshot,
  type Message,
  type OutboundMessage,
  Raft,
  type ReadIndexResponse,
} from '../../src/raft/index.js';

test.serial('every kind of delay holds a write up for its least time', async (t) => {
  await using cluster = await createCluster({ threads: 0 });
  const delays: readonly Distribution[] = [
    { kind: 'fixed', ms: 10 },
    { kind: 'exponential', minMs: 10, meanMs: 11 },
    { kind: 'pareto', minMs: 10, shape: 30 },
  ];

  for (const delayMs of delays) {
    using _slow = cluster.link({ delayMs });
    const beganMs = performance.now();
    await cluster.set('a', 1);
    t.true(performance.now() - beganMs >= 19, `${delayMs.kind}: there and back`);
  }
});

test.serial('content picks messages by their fields, or by a function @slow', async (t) => {
  await using cluster = await createCluster();
  const leader = await cluster.waitForLeader();
  const [one, other] = cluster.nodes.filter((id) => id !== leader) as [string, string];
  const kinds = new Set<string>();
  const look = (message: unknown): boolean => !kinds.add((message as Message).kind);
  using _held = cluster.rule({ effect: { kind: 'hold' }, content: { to: one }, seed: 'any' });
  using _none = cluster.link({ lossRate: 1, content: look });

  const { index } = await cluster.set('a', 1);
  await cluster.waitForApplied(index, { nodes: [other] });

  t.deepEqual([...new Set(cluster.held().map(({ destination }) => destination))], [one]);
  t.true(kinds.has('append-entries') && kinds.has('append-entries-response'));
});

test.serial('a content function that throws is reported, and the cluster goes on', async (t) => {
  await using cluster = await createCluster({ threads: 0 });
  const errors: unknown[] = [];
  process.setUncaughtExceptionCaptureCallback((error) => errors.push(error));
  t.teardown(() => process.setUncaughtExceptionCaptureCallback(null));
  const failures = [new Error('mine')];
  const content = (): boolean => {
    for (const failure of failures.splice(0)) throw failure;
    return false;
  };
  cluster.rule({ effect: { kind: 'drop' }, content });

  await cluster.set('a', 1);

  await setImmediate();
  t.like(errors, [{ message: 'mine' }]);
});

test.serial('turns() reports a save, and how late the event loop was', async (t) => {
  await using cluster = await createCluster({ size: 1, checkpointBytes: 2 ** 20 });
  await cluster.turns('n1');
  const value = new Uint8Array(100_000);

  let report = await cluster.turns('n1');
  while (report.saved.length === 0) {
    await cluster.set('a', value);
    report = await cluster.turns('n1');
  }

  t.true(report.saved.every(({ beganMs, endedMs }) => beganMs < endedMs));
  t.true(report.otherwise.loopDelayMs.p99 <= report.otherwise.loopDelayMs.max);
  t.is(report.otherwise.own !== undefined, existsSync('/proc/thread-self/schedstat'));
});

test('checkCalls gives up by the clock that it is given', (t) => {
  // No order of the writes explains the read, so the search is long.
  const span = { outcome: 'ok', invokedAt: 0, completedAt: 1 } as const;
  const calls = [
    ...Array.from(
      { length: 14 },
      (_, value) => ({ ...span, input: { op: 'set', value } }) as const,
    ),
    { ...span, input: { op: 'get' }, output: -1 } as const,
  ];
  let nowMs = 0;
  const clock = { nowMs: () => (nowMs += 60_000) };

  t.like(checkCalls(registerModel, calls, { clock }), { verdict: 'unknown', exhausted: 'time' });
  t.throws(() => checkCalls(registerModel, [], { clock: {} as never }), invalid);
});

const invalid = { code: 'RAFT_INVALID_OPTION' };

test('checkHistory accepts a number of threads', async (t) => {
  t.like(await checkHistory([], { threads: 1 }), { verdict: 'unknown' });
  await t.throwsAsync(checkHistory([], { threads: 0 }), invalid);
});

test.serial('openGuest needs no await, on any thread', async (t) => {
  const linkOptions: LinkOptions = { bulkBytes: 2 ** 16 };
  await using supervisor = new Supervisor({ linkOptions });
  const { signal }: CallOptions = { signal: AbortSignal.timeout(60_000) };
  const entry = JSON.stringify(new URL('../../src/actor/index.js', import.meta.url));
  const program = `const { parentPort, workerData } = require('node:worker_threads');
    import(${entry}).then(({ openGuest }) =>
      parentPort.postMessage(openGuest(workerData).context.id));`;

  await using guest = openGuest(supervisor.openPort([]));
  const { id } = guest.context;
  const port = supervisor.openPort([]);
  const worker = new Worker(program, {
    eval: true,
    workerData: port,
    transferList: [port.control],
  });
  t.teardown(() => worker.terminate());

  t.deepEqual(await once(worker, 'message', { signal }), [id + 1]);
});

test('the core accepts messages without the flags that later releases added', (t) => {
  const raft = new Raft({
    id: 'n1',
    configuration: { voters: ['n1', 'n2', 'n3'] },
    ...{ electionTicksMin: 10, electionTicksMax: 20, heartbeatTicks: 1 },
    drawElectionTicks: (min) => min,
  });
  const envelope = { from: 'n2', to: 'n1', term: 1 };
  const commit = { ...envelope, leaderCommit: 0, replicatedByAll: 0 };
  const heartbeat: Heartbeat = { ...commit, kind: 'heartbeat', readId: 7, sentAt: 3 };
  const place = { prevLogIndex: 0, prevLogTerm: 0 };
  const append: AppendEntries = { ...commit, ...place, kind: 'append-entries', entries: [] };
  const read: ReadIndexResponse = {
    ...commit,
    kind: 'read-index-response',
    readId: 1,
    readIndex: 0,
  };
  const leaving: readonly (AppendEntries<EntryHeader> | InstallSnapshot)[] = [append];
  leaving satisfies readonly OutboundMessage[];

  for (const message of [heartbeat, append, read] satisfies Message[]) raft.step(message);

  const { messages, messagesAfterDurable } = raft.ready();
  const answer = [...messages, ...messagesAfterDurable].find(
    ({ kind }) => kind === 'heartbeat-response',
  );
  t.like(answer, { to: 'n2', readId: 7, sentAt: 3 });
});

test.serial('waitUntil resolves to the first value that its function finds', async (t) => {
  await using cluster = await createCluster({ threads: 0 });

  const leader = await cluster.waitUntil('a leader', { timeoutMs: 60_000 }, () => cluster.leaderId);

  t.true(cluster.nodes.includes(leader));
});
