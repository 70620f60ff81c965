/**
 * Tests how `balsa bench` plans and interprets a parameter sweep. A point is one combination of
 * parameters. Its latency bound is the lowest latency that the simulated network allows. The file
 * also covers fault schedules (`--fault`), finding a run's bottleneck, and the CSV output.
 */
import test from 'ava';
import { faultPlanOf } from '../../benchmarks/cluster/fault-steps.ts';
import { advisedTimeoutMs, latencyBoundsOf } from '../../benchmarks/cluster/latency-model.ts';
import { delaysOf, linksOf } from '../../benchmarks/cluster/links.ts';
import { bottleneckOf } from '../../benchmarks/cluster/notes.ts';
import { nodeIdsOf, pointOf } from '../../benchmarks/cluster/point.ts';
import { checkPoints } from '../../benchmarks/cluster/point-checks.ts';
import type { RunResult } from '../../benchmarks/cluster/run.ts';
import { scheduleOf } from '../../benchmarks/cluster/schedule.ts';
import { csvOf } from '../../src/base/format/csv.ts';
import { Prng } from '../../src/base/prng.ts';

test('with a simulated network (even without delay) or a fault, reads use ReadIndex instead of shared memory', (t) => {
  const modes = [{}, { delayMs: 0 }, { fault: 'crash-n1@1s' }].map((one) => pointOf(one).readMode);

  t.deepEqual(modes, ['memory', 'read-index', 'read-index']);
  t.deepEqual(linksOf(pointOf({ delayMs: 0 })), []);
});

test('a delay for a pair of nodes overrides the delay for one node, which overrides the global delay', (t) => {
  const delayOf = delaysOf(pointOf({ delayMs: 1, pairDelayMs: 'n3-n2=7,n3=40' }));

  t.deepEqual([delayOf('n1', 'n2'), delayOf('n3', 'n1'), delayOf('n2', 'n3')], [1, 40, 7]);
});

test('the latency bound of a write is the round trip to the fastest majority, and the advised election timeout is valid', (t) => {
  const prng = new Prng(1);
  for (let trial = 0; trial < 30; trial += 1) {
    const nodes = prng.int(2, 7);
    const delays = Array.from({ length: nodes - 1 }, () => prng.int(0, 1_000));
    const pairDelayMs = delays.map((ms, at) => `n1-n${at + 2}=${ms}`).join();
    const point = pointOf({ nodes, pairDelayMs, jitterMs: prng.int(0, 1_000) });

    const trips = Array.from({ length: 2 ** delays.length }, (_, bits) =>
      delays.filter((_, at) => bits & (1 << at)),
    )
      .filter(({ length }) => length + 1 > nodes / 2)
      .map((followers) => 2_000 * Math.max(...followers));

    t.is(latencyBoundsOf(point, ['n1']).write, Math.min(...trips));
    t.true(latencyBoundsOf(point, nodeIdsOf(point)).write <= Math.min(...trips));
    t.notThrows(() => checkPoints([{ ...point, electionTimeoutMs: advisedTimeoutMs(point) }]));
  }
});

test('the latency bound depends on bandwidth for a write, and on the read mode for a read', (t) => {
  const network = { delayMs: 5, bytesPerSecond: 100_000, readRatio: 0.5 };
  const of = (more: object) =>
    Object.values(latencyBoundsOf(pointOf({ ...network, ...more }), ['n1']));

  t.deepEqual(of({}), [11_000, 10_000, 10_000]);
  t.deepEqual(of({ readMode: 'lease' }), [11_000, 0, 0]);
  t.deepEqual(of({ nodes: 1 }), [0, 0, 0]);
});

test('in a fault schedule, restart, resume and heal each clear only the earlier faults that they apply to', (t) => {
  const fault = 'heal@4s,crash-n2@1s,crash-n3@1s,pause-leader@1.5s,restart-n2@2s,resume@2500ms';

  t.deepEqual(
    faultPlanOf(pointOf({ fault })).map(({ until }) => until),
    [2_000, 4_000, 2_500],
  );
});

test('bottleneckOf() names the resource that a run has saturated: CPU, bandwidth or calls in flight', (t) => {
  const point = pointOf({ bytesPerSecond: 1e6, outstanding: 100 });
  const of = (allCores: number, busiestThread: number, bytes: number, opsPerSecond: number) => {
    const use = { cpu: { allCores, busiestThread }, traffic: { busiestLinkBytesPerSecond: bytes } };
    return bottleneckOf(point, {
      ...use,
      opsPerSecond,
      boundMicros: { call: 10_000 },
    } as RunResult);
  };

  t.deepEqual(
    [of(0.9, 0, 0, 1), of(0.1, 1, 0, 1), of(0, 0, 1e6, 1), of(0, 0, 0, 9_000), of(0.5, 0.5, 1, 1)],
    ['cpu', 'cpu', 'bandwidth', 'outstanding', undefined],
  );
});

test('a large parameter sweep opens each cluster once, and only a few at a time', (t) => {
  const sizes = [3, 5, 7, 8, 9];
  const points = sizes.flatMap((nodes) => [0, 5].map((delayMs) => pointOf({ nodes, delayMs })));

  const plan = scheduleOf(points, 2);

  const order = plan.map(({ point, isLast }) => `${point.nodes}${isLast ? '.' : ''}`);
  t.is(order.join(''), '33557733.55.77.889988.99.');
  t.is(plan.filter(({ baseline }) => baseline).length, 1);
});

test('a string in CSV stays in one cell and is not interpreted as a formula', (t) => {
  t.is(csvOf([{ a: '=1', b: 'x,"y"\n', c: undefined, d: -1 }]), `a,b,c,d\n'=1,"x,""y""\n",,-1\n`);
});
