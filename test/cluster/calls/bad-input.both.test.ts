/**
 * Tests the errors that a real cluster gives for invalid options and arguments, calls after
 * `close()`, a lost quorum and overload.
 */
import {
  type ClientPort,
  type ClusterOptions,
  connect,
  createCluster,
  type DiskFaults,
  type PartitionShape,
  RaftError,
  type Rule,
} from '../../../src/index.ts';
import { soak, test } from '../../support/soak.ts';

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };

const nothing = undefined as never;

const badOptions: readonly (readonly [option: string, options: ClusterOptions, says?: RegExp])[] = [
  ['size', { size: 0 }],
  ['size', { size: 10 }],
  ['size', { size: 2.5 }],
  ['size', { size: Number.NaN }],
  ['size', { size: 3, nodes: ['a', 'b'] }],
  ['nodes', { nodes: 10 }],
  ['nodes', { nodes: ['a', 'a'] }],
  ['nodes', { nodes: [''] }],
  ['nodes', { nodes: 'n1' as unknown as string[] }],
  ['electionTimeout.minMs', { electionTimeout: { minMs: 50 }, heartbeatMs: 50 }],
  ['electionTimeout.maxMs', { electionTimeout: { minMs: 200, maxMs: 100 } }],
  ['heartbeatMs', { heartbeatMs: 0 }],
  ['tickMs', { tickMs: -1 }],
  ['preVote', { preVote: 'yes' as unknown as boolean }],
  ['requestTimeoutMs', { requestTimeoutMs: 0 }],
  ['outstandingMax', { outstandingMax: 0 }],
  ['valueBytesMax', { valueBytesMax: 2 ** 30 }],
  ['entryBytesMax', { entryBytesMax: 1 }],
  ['logBytesMax', { logBytesMax: 1000 }],
  ['checkpointBytes', { checkpointBytes: 1 }],
  ['storeBytesMax', { storeBytesMax: 0 }],
  ['seed', { seed: -1 }],
  ['restart.intensity', { restart: { intensity: -1 } }],
  ['startTimeoutMs', { startTimeoutMs: 0 }],
  ['stateMachine', { stateMachine: './machine.js' as unknown as URL }],
  [
    'recordTo',
    { recordTo: 'inputs', stateMachine: new URL('file:///machine.js') },
    /cannot be combined with .*'stateMachine'/,
  ],
  ['recordTo', { recordTo: '' }],
  ['recordTo', { recordTo: 'inputs', dataDir: 'data' }, /cannot be combined with 'dataDir'/],
  ['sise', { sise: 3 } as ClusterOptions, /Did you mean 'size'\?/],
  ['restart.intensty', { restart: { intensty: 3 } as object }, /Did you mean 'intensity'\?/],
  ['electionTimeout.min', { electionTimeout: { min: 3 } as object }, /Did you mean 'minMs'\?/],
  ['electionTimeout', { electionTimeout: 300 as unknown as object }],
  ['options', null as unknown as ClusterOptions],
  ['options', 3 as unknown as ClusterOptions],
];

const badFaults: readonly (readonly [string, DiskFaults])[] = [
  ['faults', nothing],
  ['faults.erorChance', { erorChance: 1 } as object],
  ['faults.errorChance', { errorChance: 2 }],
  ['faults.flipChance', { flipChance: '1' as unknown as number }],
  ['faults.seed', { seed: -1 }],
  ['faults.silentMax', { silentMax: Number.NaN }],
  ['faults.stallMs', { stallMs: -1 }],
];

test.serial('invalid disk faults are rejected with an error that names the option', async (t) => {
  await using cluster = await createCluster({ ...quick, size: 1, threads: 0 });

  for (const [option, faults] of badFaults) {
    const error = await t.throwsAsync(cluster.disk('n1', faults), { code: 'RAFT_INVALID_OPTION' });
    t.is((error as RaftError).details.option, option);
  }
});

for (const [option, options, says = /; expected /] of badOptions) {
  test.serial(
    `createCluster(${JSON.stringify(options)}) rejects with an error that names the option`,
    async (t) => {
      const error = await t.throwsAsync(createCluster(options), { instanceOf: RaftError });

      t.is((error as RaftError).code, 'RAFT_INVALID_OPTION');
      t.is((error as RaftError).details.option, option);
      t.regex(error?.message ?? '', says);
    },
  );
}

test.serial('a misspelt option of createCluster() gets a suggestion', async (t) => {
  await t.throwsAsync(createCluster({ datadir: 'data' }), {
    code: 'RAFT_INVALID_OPTION',
    message: "Unknown option 'datadir'. Did you mean 'dataDir'?",
  });
});

test.serial('a misspelt node selector gets a suggestion', async (t) => {
  await using cluster = await createCluster({ ...quick, nodes: ['berlin', 'paris'], threads: 0 });
  const code = 'RAFT_UNKNOWN_NODE';

  for (const [given, meant] of [
    ['laeder', 'leader'],
    ['berln', 'berlin'],
  ]) {
    const message = `Unknown node '${given}'. Did you mean '${meant}'?`;
    await t.throwsAsync(cluster.crash(given), { code, message });
    await t.throwsAsync(cluster.removeNode(['paris', given]), { code, message });
    t.throws(() => cluster.isolate(given), { code, message });
  }
});

test.serial('each invalid call rejects with the right error code and stores nothing', async (t) => {
  await using cluster = await createCluster({ ...quick, threads: 0, valueBytesMax: 1000 });
  const calls: readonly (readonly [string, () => Promise<unknown>])[] = [
    ['RAFT_KEY_TOO_LONG', () => cluster.set('k'.repeat(1025), 1)],
    ['RAFT_VALUE_TOO_LARGE', () => cluster.set('k', 'x'.repeat(1001))],
    ['RAFT_VALUE_NOT_CLONEABLE', () => cluster.set('k', () => 1)],
    ['RAFT_INVALID_OPTION', () => cluster.set('k', undefined)],
    ['RAFT_INVALID_OPTION', () => cluster.setMany([['k', undefined]])],
    ['RAFT_VALUE_NOT_CLONEABLE', () => cluster.set('k', { deep: [Symbol('s')] })],
    ['RAFT_UNKNOWN_NODE', () => cluster.get('k', { node: 'n9' })],
    ['RAFT_INVALID_OPTION', () => cluster.get('k', { timeoutMs: 0 })],
    ['RAFT_INVALID_OPTION', () => cluster.get('k', { consistency: 'strong' as 'stale' })],
    ['RAFT_UNKNOWN_NODE', () => cluster.crash('n9')],
    ['RAFT_UNKNOWN_NODE', () => cluster.inspect('n9')],
    ['RAFT_UNKNOWN_NODE', async () => cluster.isolate('n9')],
    ['RAFT_INVALID_OPTION', async () => cluster.link({ lossRate: 2 })],
    ['RAFT_INVALID_OPTION', async () => cluster.link({ lossrate: 0.1 } as object)],
    ['RAFT_INVALID_OPTION', async () => cluster.rule(nothing)],
    [
      'RAFT_INVALID_OPTION',
      async () => cluster.rule({ effect: { kind: 'drop' }, limt: 1 } as Rule),
    ],
    ['RAFT_INVALID_OPTION', async () => cluster.partition(nothing)],
    ['RAFT_INVALID_OPTION', async () => cluster.partition({ kind: 'symmetric' } as PartitionShape)],
    ['RAFT_UNKNOWN_NODE', async () => cluster.link({ between: { from: 'n9' }, lossRate: 1 })],
    ['RAFT_INVALID_OPTION', () => cluster.waitForLeader({ timeoutMs: -1 })],
    ['RAFT_INVALID_OPTION', () => cluster.waitForConverged({ timeoutMs: Number.NaN })],
    ['RAFT_INVALID_OPTION', () => cluster.waitForApplied('x' as unknown as number)],
    ['RAFT_INVALID_OPTION', () => connect(null as never)],
    ['RAFT_INVALID_OPTION', () => connect({ guest: {} } as ClientPort)],
  ];
  t.deepEqual(
    cluster.status().nodes.map(({ state }) => state),
    ['running', 'running', 'running'],
  );

  for (const [code, call] of calls) await t.throwsAsync(call(), { code }, code);

  t.is(await cluster.get('k'), undefined);
});

test.serial(
  'createCluster() fails with RAFT_WORKER_FAILED if a thread is not ready within startTimeoutMs',
  async (t) => {
    await t.throwsAsync(createCluster({ startTimeoutMs: 1 }), { code: 'RAFT_WORKER_FAILED' });
  },
);

test.serial(
  'close() rejects pending and later calls with RAFT_STOPPED, and can be called twice @slow',
  async (t) => {
    const cluster = await createCluster(quick);
    await cluster.waitForLeader();
    await cluster.set('k', 1);
    using _ = cluster.isolate('all');
    const read = cluster.getMany(['k'], { node: 'n1' });
    const pending = [cluster.set('k', 2), read, cluster.waitForApplied(1e9)];
    const settled = Promise.allSettled(pending);

    await cluster.close();
    await cluster.close();

    for (const result of await settled) {
      t.is(result.status, 'rejected');
      t.is((result as PromiseRejectedResult).reason.code, 'RAFT_STOPPED');
    }
    await t.throwsAsync(cluster.set('k', 3), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(cluster.get('k'), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(cluster.port(), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(cluster.crash('n1'), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(cluster.inspect('n1'), { code: 'RAFT_STOPPED' });
  },
);

test.serial(
  'without a quorum, reads and writes fail with an error that mentions the quorum or the leader @slow',
  async (t) => {
    await using cluster = await createCluster(quick);
    await cluster.set('k', 1);
    await cluster.crash(['n1', 'n2'], { restart: false });

    const write = await t.throwsAsync(cluster.set('k', 2, { timeoutMs: 600 }));
    const read = await t.throwsAsync(cluster.get('k', { timeoutMs: 600 }));

    for (const error of [write, read]) {
      t.true(
        ['RAFT_TIMEOUT', 'RAFT_NO_QUORUM', 'RAFT_NO_LEADER'].includes((error as RaftError).code),
      );
      t.regex(error?.message ?? '', /no leader|no quorum|quorum/);
    }
    t.is((read as RaftError).details.outcome, 'rejected');
    await cluster.restart(['n1', 'n2']);
    t.true([1, 2].includes((await cluster.get('k')) as number));
  },
);

test.serial(
  'one call beyond the in-flight limit is rejected immediately, and the others complete',
  async (t) => {
    await using cluster = await createCluster({ ...quick, outstandingMax: 10, threads: 0 });

    const calls = Array.from({ length: 11 }, (_, at) => cluster.set(`k${at}`, at));
    const [error] = await Promise.all([
      t.throwsAsync(calls.pop() as Promise<unknown>, { code: 'RAFT_OVERLOADED' }),
      ...calls,
    ]);

    t.is((error as RaftError).details.outcome, 'rejected');
    t.is(await cluster.get('k10'), undefined);
  },
);

soak(
  'reads that overflow the message buffer of a paused node time out, with RAFT_OVERLOADED as the cause',
  async (t) => {
    await using cluster = await createCluster({ ...quick, entryBytesMax: 2 ** 14 });
    const leader = await cluster.waitForLeader();
    const node = cluster.nodes.find((id) => id !== leader) as string;
    await cluster.pause(node);

    // 1,000 reads of a key of 1,000 bytes do not fit into a ring of 64 KiB.
    const asked = Array.from({ length: 1000 }, () =>
      cluster.get('k'.repeat(1000), { node, consistency: 'stale', timeoutMs: 500 }),
    );
    const results = await Promise.allSettled(asked);

    const errors = results.map((result) => (result as PromiseRejectedResult).reason as RaftError);
    t.deepEqual([...new Set(errors.map(({ code }) => code))], ['RAFT_TIMEOUT']);
    const causes = new Set(errors.map(({ cause }) => (cause as RaftError | undefined)?.code));
    t.true(causes.has('RAFT_OVERLOADED'), [...causes].join());
    cluster.resume(node);
    t.is(await cluster.get('k', { node }), undefined);
  },
);
