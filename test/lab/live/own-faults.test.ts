/**
 * Tests that a closing dashboard undoes the faults that it injected, and leaves the application's
 * faults in place. A local dashboard runs inside the application, while an attached one connects to
 * it through the data directory's socket.
 */
import test, { type ExecutionContext } from 'ava';
import { attach } from '../../../src/cli/running-cluster.ts';
import { Broadcaster } from '../../../src/lab/live/broadcaster.ts';
import { Controls } from '../../../src/lab/live/controls.ts';
import type { Order } from '../../../src/lab/recording/live.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';
import { steadyCluster } from './steady-cluster.ts';

const kinds = ['local', 'attached'] as const;

async function openControls(t: ExecutionContext, kind: (typeof kinds)[number]) {
  const dataDir = directoryOf(t);
  const cluster = await steadyCluster({ size: 3, threads: 0, dataDir });
  t.teardown(() => cluster.close());
  const flags = { nodes: undefined, seed: undefined, control: true };
  const view = kind === 'attached' && (await attach(dataDir, flags, AbortSignal.timeout(60_000)));
  if (view) t.teardown(() => view.cluster[Symbol.asyncDispose]());
  const shown = view ? view.cluster : cluster;
  const broadcaster = new Broadcaster(shown, { isAlwaysRecording: false, onEmpty: () => {} });
  const controls = new Controls(shown, broadcaster);
  const give = async (order: Order) => t.like(await controls.execute(order), { isDone: true });
  const statusOf = (node: string) => cluster.status().nodes.find(({ id }) => id === node);
  const [one, other] = cluster.nodes.filter((id) => id !== cluster.leaderId);
  return { cluster, controls, give, statusOf, one, other };
}

for (const kind of kinds) {
  test(`the ${kind} dashboard does not undo a fault that the application had injected first`, async (t) => {
    const { cluster, controls, give, statusOf, one, other } = await openControls(t, kind);
    await cluster.crash(one, { restart: false });
    await cluster.pause(other);
    await give({ order: 'crash', node: one });
    await give({ order: 'pause', node: other });

    await controls.undo();

    t.deepEqual([statusOf(one).state, statusOf(other).state], ['down', 'paused']);
  });

  test(`the ${kind} dashboard does not undo a fault that the application has since replaced with its own`, async (t) => {
    const { cluster, controls, give, statusOf, one, other } = await openControls(t, kind);
    await give({ order: 'crash', node: one });
    await give({ order: 'disk', node: other, fault: 'slow' });
    await give({ order: 'pace', hopMs: 1 });
    await give({ order: 'pause', node: other });
    cluster.resume(other);
    await cluster.restart(one);
    await cluster.crash(one, { restart: false });
    await cluster.disk(other, { stallChance: 0.5, stallMs: 1 });
    await cluster.pause(other);
    cluster.slowMotion({ hopMs: 1 });

    await controls.undo();

    t.is(statusOf(one).state, 'down');
    t.like(statusOf(other), { state: 'paused', diskFaults: { stallChance: 0.5 } });
    t.is(cluster.hopMs, 1);
  });

  test(`the ${kind} dashboard undoes faults that are still being injected, and can do so repeatedly`, async (t) => {
    const { cluster, controls, give, statusOf, one, other } = await openControls(t, kind);

    for (let viewer = 0; viewer < 2; viewer += 1) {
      await Promise.all([
        give({ order: 'crash', node: one }),
        give({ order: 'pause', node: other }),
        give({ order: 'isolate', node: other }),
        give({ order: 'pace', hopMs: 1 }),
        controls.undo(),
      ]);

      t.deepEqual([statusOf(one).state, statusOf(other).state], ['running', 'running']);
      t.deepEqual([cluster.faults, cluster.hopMs], [[], 0]);
    }
  });

  test(`the ${kind} dashboard does not resume a node that the application has restarted and paused again`, async (t) => {
    const { cluster, controls, give, statusOf, one } = await openControls(t, kind);
    await give({ order: 'pause', node: one });
    await cluster.restart(one);
    await cluster.pause(one);

    await controls.undo();

    t.is(statusOf(one).state, 'paused');
  });

  test(`the ${kind} dashboard heals its slow disks, but not the application’s faults`, async (t) => {
    const { cluster, controls, give, statusOf, one, other } = await openControls(t, kind);
    for (const node of [one, other]) await give({ order: 'disk', node, fault: 'slow' });
    await cluster.crash(one, { restart: false });
    await cluster.pause(other);

    await controls.undo();

    t.deepEqual([statusOf(one).state, statusOf(other).state], ['down', 'paused']);
    cluster.resume(other);
    await until(() => statusOf(other).diskFaults === undefined);
  });

  test(`the ${kind} dashboard restarts a node that was stopped by its full-disk fault`, async (t) => {
    const { cluster, controls, give, statusOf, one } = await openControls(t, kind);
    await give({ order: 'disk', node: one, fault: 'full' });
    await cluster.set('k', 1);
    await until(() => statusOf(one).state === 'down');

    await controls.undo();

    t.like(statusOf(one), { state: 'running', diskFaults: undefined });
  });
}

test('a fault on a node that has since been removed does not prevent undoing the other faults', async (t) => {
  const { cluster, controls, give, statusOf, one, other } = await openControls(t, 'attached');
  await give({ order: 'pause', node: one });
  await cluster.removeNode(one);
  await give({ order: 'pause', node: other });
  await give({ order: 'isolate', node: other });

  await controls.undo();

  t.deepEqual([statusOf(other).state, cluster.faults], ['running', []]);
});

test('undo() does not wait for a disk fault that is pending on a paused node, and heals it later', async (t) => {
  const { cluster, controls, give, statusOf, one } = await openControls(t, 'local');
  await cluster.pause(one);
  const giving = give({ order: 'disk', node: one, fault: 'slow' });

  await controls.undo();

  t.is(statusOf(one).state, 'paused');
  cluster.resume(one);
  await giving;
  await until(() => statusOf(one).diskFaults === undefined);
});

test('each of two dashboards undoes only its own faults on the same node', async (t) => {
  const { cluster, controls, give, statusOf, one } = await openControls(t, 'attached');
  const broadcaster = new Broadcaster(cluster, { isAlwaysRecording: false, onEmpty: () => {} });
  const second = new Controls(cluster, broadcaster);
  for (const order of ['pause', 'isolate'] as const) {
    await second.execute({ order, node: one });
    await give({ order, node: one });
  }

  await controls.undo();
  t.deepEqual([statusOf(one).state, cluster.faults.length], ['paused', 1]);
  await second.undo();
  t.deepEqual([statusOf(one).state, cluster.faults.length], ['running', 0]);
});
