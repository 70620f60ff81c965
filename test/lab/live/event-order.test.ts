/**
 * Tests that the dashboard's recording of a cluster lists each fault before the election that it
 * caused. The recording is the stream of events that the page displays, and is built partly by
 * polling the cluster's status.
 */
import test, { type ExecutionContext } from 'ava';
import { createCluster } from '../../../src/index.ts';
import { Broadcaster } from '../../../src/lab/live/broadcaster.ts';
import { Controls } from '../../../src/lab/live/controls.ts';
import type { LiveCluster } from '../../../src/lab/live/live-cluster.ts';
import type { ClusterEvent } from '../../../src/status/event.ts';
import { steadyCluster } from './steady-cluster.ts';
import { Viewer } from './viewer.ts';

/** Records a cluster as the demo dashboard does. */
function watch(t: ExecutionContext, cluster: LiveCluster) {
  const broadcaster = new Broadcaster(cluster, { isAlwaysRecording: true, onEmpty: () => {} });
  t.teardown(() => broadcaster[Symbol.dispose]());
  // The recorder's timer does not keep the process alive.
  const keepAlive = setInterval(() => {}, 1_000);
  t.teardown(() => clearInterval(keepAlive));
  const viewer = new Viewer();
  broadcaster.show(viewer.watch);
  /** Resolves to the faults and election steps up to the first election that is won. */
  const untilElected = async (): Promise<string[]> => {
    await viewer.finds('election', ({ step }) => step === 'won');
    return viewer.events.flatMap((event) => {
      if (event.kind === 'election') return event.step;
      return event.kind === 'fault' ? `${event.isOver ? 'end of ' : ''}${event.fault}` : [];
    });
  };
  return { controls: new Controls(cluster, broadcaster, { isDemonstration: true }), untilElected };
}

/** A cluster whose state changes only between two polls, as that of another process does. */
function polledCluster(before: object) {
  const node = (id: string) => ({ id, state: 'running', currentTerm: 1, incarnation: 1 });
  const nodes = [{ ...node('n1'), ...before }, node('n2')];
  const handle = { [Symbol.dispose]: () => {} };
  const cluster = {
    nodes: ['n1', 'n2'],
    faults: [],
    hopMs: 0,
    status: () => ({ nodes, configuration: { voters: cluster.nodes, learners: [] } }),
    traffic: () => [],
    log: () => new Promise(() => {}),
    reports: { report: () => new Promise(() => {}) },
    operatorFaults: () => ({}),
    onMessage: () => handle,
    onAny: (listener: (event: ClusterEvent) => void) => {
      cluster.elect = () => {
        Object.assign(nodes[1], { role: 'leader', currentTerm: 2 });
        listener({ kind: 'leader-elected', nodeId: 'n2', term: 2, at: 0 });
      };
      return handle;
    },
  };
  return { cluster, n1: nodes[0] };
}

const partition = { name: 'partition', effect: { kind: 'partition', links: [], mode: 'drop' } };

for (const { cause, before = {}, after = {}, faults = [], first } of [
  { cause: 'a crash', after: { state: 'down' }, first: /^crash n1/ },
  { cause: 'a pause', after: { state: 'paused' }, first: /^pause n1/ },
  { cause: 'a partition', faults: [partition], first: /^partition/ },
  { cause: 'a restart', before: { state: 'down' }, after: { state: 'running' }, first: /^end of/ },
]) {
  test(`${cause} is recorded before an election that is detected in the same poll`, async (t) => {
    const { cluster, n1 } = polledCluster(before);
    const { untilElected } = watch(t, cluster);

    Object.assign(n1, after);
    cluster.faults = faults;
    cluster.elect();

    const [one, other] = (await untilElected()).slice(-2);
    t.regex(one, first);
    t.is(other, 'won');
  });
}

test.serial(
  'a crash is recorded before the resulting election, even if the main thread is blocked @slow',
  async (t) => {
    await using cluster = await createCluster();
    await cluster.set('x', 1);
    const node = await cluster.waitForLeader();
    const { controls, untilElected } = watch(t, cluster);

    // Responses wake the main thread, which then receives the election before the thread's exit.
    await controls.execute({ order: 'load', isOn: true });
    await cluster.set('x', 2);
    const crashing = cluster.crash(node, { restart: false, announce: false });
    // One second is several election timeouts.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
    await crashing;

    t.is((await untilElected())[0], `crash ${node}`);
    await controls[Symbol.asyncDispose]();
  },
);

test.serial('a killed node is reported as down even before its thread has exited', async (t) => {
  await using cluster = await steadyCluster({ size: 3 });
  const stateOf = () => cluster.status().nodes.find(({ id }) => id === 'n3').state;

  const crashing = cluster.crash('n3', { restart: false });
  // The exit of a thread is reported by the event loop, which does not run during microtasks.
  for (let count = 0; count < 100; count += 1) await undefined;
  t.is(stateOf(), 'down');

  await Promise.all([crashing, cluster.restart('n3')]);
  t.is(stateOf(), 'running');
});

test.serial(
  'a leadership transfer is recorded after earlier faults, and before its election @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    const [node, paused] = cluster.nodes.filter((id) => id !== cluster.leaderId);
    const { controls, untilElected } = watch(t, cluster);

    await controls.execute({ order: 'pause', node: paused });
    await controls.execute({ order: 'lead', node });

    t.deepEqual((await untilElected()).slice(0, 2), [`pause ${paused}`, `transfer ${node}`]);
  },
);
