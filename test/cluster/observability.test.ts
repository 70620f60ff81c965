/**
 * Tests what a running cluster exposes for monitoring: metrics, diagnostics channels and debug
 * output.
 */
import { execFile } from 'node:child_process';
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inspect, promisify } from 'node:util';
import test from 'ava';
import { type ClusterEvent, createCluster } from '../../src/index.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));

test.serial(
  'prometheus() returns valid Prometheus text format, with escaped label values',
  async (t) => {
    await using cluster = await createCluster({
      name: 'a "b"\\\n',
      nodes: ['n1', 'n2'],
      threads: 0,
    });
    await cluster.set('k', 1);

    const text = await cluster.prometheus();

    const types = new Map<string, string>();
    for (const line of text.trimEnd().split('\n')) {
      const [, kind, about = '', rest = ''] = /^# (HELP|TYPE) (\w+) (.+)$/.exec(line) ?? [];
      if (kind === 'TYPE') types.set(about, rest);
      if (kind !== undefined) continue;
      const sample = /^(\w+)\{((?:[a-z]+="(?:[^"\\]|\\["\\n])*",?)+)\} (-?[\d.]+)$/.exec(line);
      t.is(types.get(sample?.[1] ?? ''), line.includes('_total{') ? 'counter' : 'gauge', line);
    }
    t.true(text.includes('balsa_has_leader{cluster="a \\"b\\"\\\\\\n"} 1\n'));
    t.regex(text, /^balsa_node_commands_applied_total\{.*node="n1"\} [1-9]/m);
  },
);

test.serial('events and calls are published on diagnostics_channel', async (t) => {
  const events: { readonly event: ClusterEvent }[] = [];
  const calls: unknown[] = [];
  const receive = (message: unknown): unknown => events.push(message as (typeof events)[number]);
  const receiveCall = (message: unknown): unknown => calls.push(message);
  const { asyncEnd } = tracingChannel('balsa:call');
  subscribe('balsa:event', receive);
  asyncEnd.subscribe(receiveCall);
  t.teardown(() => unsubscribe('balsa:event', receive));
  t.teardown(() => asyncEnd.unsubscribe(receiveCall));
  await using cluster = await createCluster({ size: 1, name: 'seen', threads: 0 });

  const result = await cluster.set('k', 1);
  await cluster.getMany(['k'], { node: 'n1' });
  const error = new Error('enough');
  await t.throwsAsync(cluster.get('k', { signal: AbortSignal.abort(error) }));

  const started = events.find(({ event }) => event.kind === 'node-started');
  t.like(started, { cluster: 'seen', event: { nodeId: 'n1' } });
  t.like(calls, [
    { operation: 'set', key: 'k', result },
    { operation: 'getMany' },
    { operation: 'get', key: 'k', error },
  ]);
});

test.serial('NODE_DEBUG=balsa prints the events @slow', async (t) => {
  const program = `import { createCluster } from 'balsa'; await (await createCluster()).close();`;

  const { stderr } = await promisify(execFile)(
    process.execPath,
    ['--input-type=module', '-e', program],
    { cwd: root, env: { ...process.env, NODE_DEBUG: 'balsa' } },
  );

  t.regex(stderr, /^BALSA \d+: node-started {"nodeId":"n1","incarnation":1}$/m);
});

test.serial('console.log shows a cluster and a client in a few lines', async (t) => {
  await using cluster = await createCluster({ name: 'orders', threads: 0 });
  await cluster.set('k', 1);
  const leader = await cluster.waitForLeader();

  const healthy = inspect(cluster);
  const client = inspect(cluster.client);
  // Without followers the leader steps down, so nothing below may need one.
  const followers = cluster.nodes.filter((id) => id !== leader);
  await cluster.crash(followers, { restart: false });
  cluster.isolate(leader);
  const lines = inspect(cluster).split('\n');

  t.regex(healthy, /^Cluster orders: leader n[123], term \d+\n/);
  t.regex(healthy, new RegExp(`^  ${leader}: leader, applied index \\d+$`, 'm'));
  t.regex(client, /^Client \(leader: n[123], pending calls: 0\)$/);
  t.is(lines.filter((line) => /^ {2}n[123]: down$/.test(line)).length, 2);
  t.is(lines.at(-1), '  faults: isolate');
  await cluster.close();
  t.is(inspect(cluster), 'Cluster orders (closed)');
});

test.serial('leases() reports the remaining time of each lease', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const lease = await cluster.lease({ ttlMs: 70_000 });
  await cluster.set('k', 1, { ttlMs: 80_000 });
  const { leaseId = '' } = (await cluster.entry('k')) ?? {};

  const leases = await cluster.leases(await cluster.waitForLeader());

  t.deepEqual([...leases.keys()], [lease.id, leaseId]);
  t.is(leases.get(lease.id), 70_000);
  const leftMs = leases.get(leaseId) ?? 0;
  // The deadline includes one extra tick, so that the key never expires early.
  t.true(leftMs > 0 && leftMs <= 80_000 + cluster.options.tickMs, `${leftMs}`);
});

test.serial(
  "turns(), which reports a node's timing, shows when it saved a snapshot, and its event-loop delay",
  async (t) => {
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
  },
);
