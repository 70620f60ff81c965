/** Tests that a dashboard undoes the faults that it injected, and leaves all others in place. */
import test, { type ExecutionContext } from 'ava';
import type { ClusterOptions } from '../../../src/index.js';
import { Broadcaster } from '../../../src/lab/live/broadcaster.js';
import { Controls } from '../../../src/lab/live/controls.js';
import type { Order } from '../../../src/lab/recording/live.js';
import { directoryOf } from '../../support/directory.js';
import { steadyCluster } from './steady-cluster.js';

async function openControls(t: ExecutionContext, options: ClusterOptions = {}) {
  const cluster = await steadyCluster({ size: 3, threads: 0, ...options });
  t.teardown(() => cluster.close());
  const broadcaster = new Broadcaster(cluster, { isAlwaysRecording: false, onEmpty: () => {} });
  const controls = new Controls(cluster, broadcaster);
  const give = async (order: Order) => t.like(await controls.execute(order), { isDone: true });
  const statusOf = (node: string) => cluster.status().nodes.find(({ id }) => id === node);
  const [one, other] = cluster.nodes.filter((id) => id !== cluster.leaderId);
  return { cluster, controls, give, statusOf, one, other };
}

test('repeating a fault of the application does not make it the dashboard’s', async (t) => {
  const { cluster, controls, give, statusOf, one, other } = await openControls(t);
  await cluster.crash(one, { restart: false });
  await cluster.pause(other);
  await give({ order: 'crash', node: one });
  await give({ order: 'pause', node: other });

  await controls.undo();

  t.deepEqual([statusOf(one).state, statusOf(other).state], ['down', 'paused']);
});

test('a fault that the application has replaced with its own stays active', async (t) => {
  const { cluster, controls, give, statusOf, one, other } = await openControls(t, {
    dataDir: directoryOf(t),
  });
  await give({ order: 'crash', node: one });
  await give({ order: 'disk', node: other, fault: 'slow' });
  await give({ order: 'pace', hopMs: 1 });
  await give({ order: 'pause', node: other });
  cluster.resume(other);
  await cluster.restart(one);
  await cluster.crash(one, { restart: false });
  await cluster.disk(other, { stallChance: 0.5, stallMs: 1 });
  await cluster.pause(other);
  cluster.slowMotion({ hopMs: 2 });

  await controls.undo();

  t.is(statusOf(one).state, 'down');
  t.like(statusOf(other), { state: 'paused', diskFaults: { stallChance: 0.5 } });
  t.is(cluster.hopMs, 2);
});

test('faults that are still being injected are undone, for one viewer after another', async (t) => {
  const { cluster, controls, give, statusOf, one, other } = await openControls(t);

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
