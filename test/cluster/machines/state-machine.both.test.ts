/**
 * Tests a custom state machine on a real cluster: commands and queries, snapshots, errors and
 * limits.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import {
  type Cluster,
  type ClusterOptions,
  connect,
  createCluster,
  type RaftError,
} from '../../../src/index.ts';
import { commandsMaxOf, resultBytesMax } from '../../../src/protocol/custom-machine.ts';
import { soak, test } from '../../support/soak.ts';

const run = promisify(execFile);
const ledger: ClusterOptions = {
  electionTimeout: { minMs: 100, maxMs: 200 },
  heartbeatMs: 30,
  requestTimeoutMs: 20_000,
  stateMachine: new URL('../fixtures/ledger-machine.ts', import.meta.url),
};
const add = { kind: 'add', by: 1 } as const;
const moduleOf = (source: string): URL =>
  new URL(`data:text/javascript,${encodeURIComponent(source)}`);
const summary = ({ code, details }: RaftError): string => `${code} ${details.outcome}`;
const failure = (call: Promise<unknown>): Promise<string> => call.then(() => 'no failure', summary);

soak('the job queue example hands out each job once, even though the leader crashes', async (t) => {
  const url = new URL('../../../examples/bring-your-own-state-machine.js', import.meta.url);

  const { stdout } = await run(process.execPath, [fileURLToPath(url)], { timeout: 40_000 });

  t.deepEqual(stdout.trimEnd().split('\n'), [
    'Waiting jobs: 60',
    'Distinct jobs handed out: 60',
    'Taking a job from the empty queue returns: null',
    'Jobs that the state machine records as taken: 60',
    'An invalid command is rejected with: RAFT_MACHINE_FAILED',
    'All nodes have the same queue.',
  ]);
});

test.serial('commands and queries return results on every node and client', async (t) => {
  await using cluster = await createCluster(ledger);
  await using client = await connect(await cluster.port());

  const first = await cluster.submit(add);
  t.deepEqual(first, { index: first.index, result: { total: 1, at: first.index } });
  for (const [at, node] of cluster.nodes.entries()) {
    const { result } = await client.submit(add, { node });
    t.like(result, { total: at + 2 });
    for (const consistency of ['linearizable', 'lease'] as const) {
      t.like(await cluster.query('state', { node, consistency }), { total: at + 2 });
    }
  }
  await cluster.waitForConverged();
  t.like(await client.query('state', { node: 'n2', consistency: 'stale' }), { total: 4 });
  const value = new Map<unknown, unknown>([['a', [1n, undefined, new Date(0)]]]);
  t.deepEqual((await client.submit({ kind: 'echo', value })).result, value);
  t.is((await client.submit({ kind: 'echo', value: undefined })).result, undefined);
});

soak(
  'each command is applied once despite leader crashes and lossy links (§6.3 of the dissertation)',
  async (t) => {
    await using cluster = await createCluster({ ...ledger, seed: 3 });
    await using client = await connect(await cluster.port());
    using _loss = cluster.link({ between: 'everyone', lossRate: 0.05, duplicateRate: 0.2 });
    const results: { readonly total: number }[] = [];

    for (let round = 0; round < 3; round += 1) {
      const calls = Array.from({ length: 200 }, (_, at) =>
        (at % 2 === 0 ? cluster : client).submit(add),
      );
      await cluster.crash(await cluster.waitForLeader());
      for (const { result } of await Promise.all(calls)) results.push(result as { total: number });
      // Linearizable: all that was acknowledged is seen, by another client too.
      t.like(await client.query('state'), { total: results.length });
    }

    const totals = results.map(({ total }) => total).sort((a, b) => a - b);
    t.deepEqual(
      totals,
      Array.from({ length: 600 }, (_, at) => at + 1),
    );
    cluster.heal();
    await cluster.waitForConverged();
  },
);

soak('a restarted node restores its state machine from the snapshot and the log', async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'balsa-machine-'));
  t.teardown(() => rmSync(dataDir, { recursive: true, force: true }));
  const small = { ...ledger, dataDir, entryBytesMax: 4096, checkpointBytes: 4096 };
  {
    await using cluster = await createCluster(small);
    for (let round = 0; round < 20; round += 1) {
      await Promise.all(Array.from({ length: 40 }, () => cluster.submit(add)));
    }
    await cluster.waitForConverged();
    // A trimmed log proves that a snapshot was taken.
    for (const { firstLogIndex } of cluster.status().nodes) t.true(firstLogIndex > 1);
    await cluster.restart('followers');
    t.like(await cluster.query('state'), { total: 800, entries: 800 });
    await cluster.waitForConverged();
  }

  await using again = await createCluster(small);

  t.like(await again.query('state'), { total: 800, entries: 800 });
  t.like((await again.submit(add)).result, { total: 801 });
  await again.waitForConverged();
});

soak(
  "a node that is behind the leader's log receives the state machine's state in a snapshot (§7)",
  async (t) => {
    await using cluster = await createCluster({
      ...ledger,
      entryBytesMax: 4096,
      logBytesMax: 2 ** 17,
      checkpointBytes: 4096,
    });
    await cluster.submit(add);
    await cluster.waitForConverged();
    await cluster.crash('n3', { restart: false });
    const value = 'x'.repeat(1000);

    for (let at = 0; at < 200; at += 1) await cluster.submit({ kind: 'echo', value });
    await cluster.submit(add);
    const { nodes } = cluster.status();
    const [lagging] = nodes.filter(({ id }) => id === 'n3').map(({ lastApplied }) => lastApplied);
    for (const { id, firstLogIndex } of nodes) {
      if (id !== 'n3') t.true(firstLogIndex > (lagging ?? 0) + 1, id);
    }
    await cluster.restart('n3');
    await cluster.waitForConverged();

    const state = { total: 2, entries: 2 };
    t.deepEqual(await cluster.query('state', { node: 'n3', consistency: 'stale' }), state);
    // The sessions and their results came with it: the replicas have one digest.
    t.like((await cluster.submit(add, { node: 'n3' })).result, { total: 3 });
    await cluster.waitForConverged();
  },
);

soak(
  'a node that restarts after its module was broken stays down with RAFT_MACHINE_FAILED',
  async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'balsa-machine-'));
    t.teardown(() => rmSync(directory, { recursive: true, force: true }));
    const module = join(directory, 'machine.mjs');
    writeFileSync(module, decodeURIComponent(counter('').href.replace(/^[^,]*,/, '')));
    await using cluster = await createCluster({ ...ledger, stateMachine: pathToFileURL(module) });
    t.is((await cluster.submit(0)).result, 1);

    writeFileSync(module, 'export const createStateMachine = 0;');
    const error = await t.throwsAsync(cluster.restart('n2'), { code: 'RAFT_MACHINE_FAILED' });

    t.regex(error?.message ?? '', /must export a function createStateMachine/);
    const n2 = cluster.status().nodes.find(({ id }) => id === 'n2');
    t.like(n2, { state: 'down', failure: { code: 'RAFT_MACHINE_FAILED' } });
    t.is((await cluster.submit(0)).result, 2);
  },
);

const counter = (name: string): URL =>
  moduleOf(`export function createStateMachine() {
    let sum = 0;
    return { version: 1, ${name} apply: () => ++sum, query: () => sum, snapshot() {}, restore() {} };
  }`);

soak(
  'a directory rejects a state machine with another name, even before its first snapshot',
  async (t) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'balsa-machine-'));
    t.teardown(() => rmSync(dataDir, { recursive: true, force: true }));
    const open = (name: string): Promise<Cluster> =>
      createCluster({ ...ledger, size: 1, dataDir, stateMachine: counter(name) });
    const wrong = 'RAFT_WRONG_MACHINE rejected';
    // The counter has no valid snapshot, so changed code has to declare that it replays the log.
    const named = (name: string): string => `name: '${name}', version: 2, replays: [1],`;
    for (const name of ['', named('counter 1')]) {
      await using cluster = await open(name);
      await cluster.submit(add);
    }

    await t.throwsAsync(createCluster({ size: 1, dataDir }), {
      message: /a 'stateMachine' whose name is 'counter 1', but this cluster has no such/,
    });
    t.is(await failure(createCluster({ size: 1, dataDir })), wrong);
    t.is(await failure(open(named('counter 2'))), wrong);
    t.is(await failure(open('')), wrong);

    await using cluster = await open(named('counter 1'));
    t.is(await cluster.query('sum'), 2);
  },
);

const badModules: readonly (readonly [string, URL, RegExp])[] = [
  [
    'does not exist',
    new URL('../fixtures/nothing.js', import.meta.url),
    /^Cannot load .*: .*nothing/,
  ],
  ['does not parse', moduleOf('export function {'), /^Cannot load the state machine module/],
  ['throws', moduleOf('throw new Error("not today")'), /^Cannot load .*: not today/],
  ['has no factory', moduleOf('export default 1'), /must export a function createStateMachine/],
  [
    'has a factory that throws',
    moduleOf('export function createStateMachine() { throw new Error("broken") }'),
    /threw an error: broken/,
  ],
  [
    'returns an incomplete state machine',
    moduleOf('export const createStateMachine = () => ({ apply() {}, query() {}, restore() {} })'),
    /lacks the required method snapshot/,
  ],
  ['gives its state machine an empty name', counter("name: '',"), /non-empty string, but it is ''/],
];

for (const [what, stateMachine, message] of badModules) {
  soak(
    `a module that ${what} fails the start with RAFT_MACHINE_FAILED, and leaves no thread behind`,
    async (t) => {
      const error = await t.throwsAsync(createCluster({ ...ledger, size: 1, stateMachine }), {
        message,
      });

      t.is((error as RaftError).code, 'RAFT_MACHINE_FAILED');
      t.deepEqual(
        process.getActiveResourcesInfo().filter((kind) => /Worker|MessagePort/.test(kind)),
        [],
      );
    },
  );
}

test.serial(
  'an error in a state machine fails only that call, and all nodes keep the same state @slow',
  async (t) => {
    await using cluster = await createCluster(ledger);

    const calls = await Promise.all([
      failure(cluster.submit(add)),
      failure(cluster.submit({ kind: 'throw' })),
      failure(cluster.submit({ kind: 'promise' })),
      failure(cluster.submit({ kind: 'fill', bytes: cluster.options.valueBytesMax })),
      failure(cluster.query('throw')),
      failure(cluster.query('promise')),
      failure(cluster.query('state')),
    ]);

    t.deepEqual(calls, [
      'no failure',
      'RAFT_MACHINE_FAILED rejected',
      'RAFT_MACHINE_FAILED unknown',
      'RAFT_MACHINE_FAILED unknown',
      'RAFT_MACHINE_FAILED rejected',
      'RAFT_MACHINE_FAILED rejected',
      'no failure',
    ]);
    await t.throwsAsync(cluster.submit({ kind: 'throw' }), { message: /as it was told/ });
    await t.throwsAsync(cluster.query('throw'), { message: /no answer to that/ });
    await t.throwsAsync(cluster.submit({ kind: 'promise' }), { message: /must be synchronous/ });
    t.deepEqual(await cluster.query('state'), { total: 1, entries: 3 });
    await cluster.waitForConverged();
  },
);

for (const entryBytesMax of [4096, 2 ** 20]) {
  soak(
    `a burst of maximum-size results is delivered in full (entryBytesMax: ${entryBytesMax})`,
    async (t) => {
      await using cluster = await createCluster({ ...ledger, entryBytesMax });
      const count = Math.min(2 * commandsMaxOf(entryBytesMax), 600);
      const bytes = resultBytesMax - 1; // The encoding adds one byte.
      const [, follower = 'n1'] = [...cluster.nodes].sort((a) => (a === cluster.leaderId ? -1 : 1));

      const calls = Array.from({ length: count }, (_, at) =>
        cluster.submit({ kind: 'fill', bytes }, at % 2 === 0 ? {} : { node: follower }),
      );

      const results = await Promise.all(calls);
      for (const { result } of results) t.is((result as Uint8Array).length, bytes);
    },
  );
}

soak('a query result can be 3 MiB long, but not more than 16 MiB', async (t) => {
  await using cluster = await createCluster({ ...ledger, size: 1 });

  t.is(((await cluster.query(3 * 2 ** 20)) as Uint8Array).length, 3 * 2 ** 20);
  await t.throwsAsync(cluster.query(2 ** 24), {
    code: 'RAFT_MACHINE_FAILED',
    message: /the limit is 16777216\./,
  });
});

soak('a node whose state machine throws in snapshot() stops, and reports the error', async (t) => {
  await using cluster = await createCluster({
    ...ledger,
    size: 1,
    entryBytesMax: 4096,
    checkpointBytes: 4096,
  });
  const failed = cluster.once('storage-failed');

  await cluster.submit({ kind: 'break-snapshot' });
  const filling = (async () => {
    for (;;) await cluster.submit(add, { timeoutMs: 86_400_000 });
  })();

  t.like(await failed, { nodeId: 'n1', code: 'RAFT_MACHINE_FAILED' });
  t.regex((await failed).message, /no picture of this/);
  await t.throwsAsync(filling);
});

soak(
  'if a command crashes every node each time it is applied, the nodes stop restarting and calls fail with RAFT_NO_QUORUM',
  async (t) => {
    const stateMachine = moduleOf(`
    export const createStateMachine = () => ({
      apply: (command) => (command === 'poison' ? process.exit(1) : command),
      query: () => null,
      snapshot: () => new Uint8Array(0),
      restore() {},
    });
  `);
    const restart = { intensity: 1, periodMs: 600_000 };
    await using cluster = await createCluster({ ...ledger, stateMachine, restart });
    const givenUp = cluster.nodes.map((id) =>
      cluster.once('node-given-up', { when: ({ nodeId }) => nodeId === id }),
    );

    const day = { timeoutMs: 86_400_000 };
    const poison = await t.throwsAsync(cluster.submit('poison', day), { code: 'RAFT_NO_QUORUM' });

    t.like(poison, { details: { outcome: 'unknown' }, cause: { code: 'RAFT_NODE_DOWN' } });
    await Promise.race(givenUp);
    const next = await t.throwsAsync(cluster.submit('harmless', day), { code: 'RAFT_NO_QUORUM' });
    t.like(next, { details: { outcome: 'rejected' } });
    t.regex(next?.message ?? '', /crashed more often .* will not be restarted/);
  },
);
