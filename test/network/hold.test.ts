/**
 * Tests how rules and partitions of the simulated network hold frames back, and later deliver or
 * drop them. A rule injects a fault into the frames that it matches, and releasing a rule or
 * partition removes it. A partition either drops or holds the frames on the links (one-way
 * connections) that it cuts.
 *
 * Titles that cite chistributed, a simulator for a university course, cover behavior that must
 * match it (see docs/chistributed.md).
 */
import test from 'ava';
import { isolate, symmetric } from '../../src/network/partition.ts';
import { arrived, createNetwork, frame, numbers, submit, submitAll } from './traffic.ts';

const nodes = ['n1', 'n2', 'n3'];
const hold = { mode: 'hold' } as const;

test('a hold rule keeps matching frames until it is released, and then delivers them', (t) => {
  const network = createNetwork();
  const rule = network.install({ effect: { kind: 'hold' }, kinds: ['append-entries'] });

  const verdict = submit(network, frame(1), 0);
  network.submit(frame(2, { kind: 'heartbeat' }), 1);
  network.submit(frame(3), 2);

  t.like(verdict, { outcome: 'held' });
  t.is(network.nextDueMs(), 1);
  t.deepEqual(arrived(network, 100), [2]);
  t.deepEqual(network.pending('n1', 'n2'), { scheduled: 0, held: 2 });
  rule.release();
  t.deepEqual(network.held(), []);
  t.deepEqual(arrived(network, 100), [1, 3]);
});

test('held frames are listed oldest first, with sender, receiver and kind, as in chistributed', (t) => {
  const network = createNetwork();
  network.partition(isolate(nodes, ['n2']), hold);
  network.install({ effect: { kind: 'hold' }, kinds: ['pre-vote'] });

  network.submit(frame(1), 3);
  network.submit(frame(2, { destination: 'n3', kind: 'pre-vote' }), 4);
  network.submit(frame(3, { source: 'n2', destination: 'n3', kind: 'request-vote' }), 5);

  const queue = network.held().map(({ frame, submittedMs }) => {
    return [`${frame.source} -> ${frame.destination}: ${frame.kind}`, submittedMs];
  });
  t.deepEqual(queue, [
    ['n1 -> n2: append-entries', 3],
    ['n1 -> n3: pre-vote', 4],
    ['n2 -> n3: request-vote', 5],
  ]);
});

test('releasing a partition with deliver: true delivers its held frames in order, as in chistributed', (t) => {
  const network = createNetwork();
  const partition = network.partition(isolate(nodes, ['n2']), hold);

  submitAll(network, [1, 2]);
  submitAll(network, [3, 3], { source: 'n3' });
  submitAll(network, [4, 4], { destination: 'n3' });
  submitAll(network, [5, 5]);
  t.deepEqual(arrived(network, 10), [4]);
  partition.release({ deliver: true });

  t.deepEqual(arrived(network, 10), [1, 2, 3, 5]);
  t.false(partition.isInstalled);
});

test('releasing a partition with deliver: false drops its held frames, as in chistributed', (t) => {
  const network = createNetwork();
  const partition = network.partition(isolate(nodes, ['n2']), hold);
  submitAll(network, [1, 3]);

  partition.release({ deliver: false });

  t.deepEqual(arrived(network, 10), []);
  t.deepEqual(network.held(), []);
  t.like(network.totals(), { held: 3, dropped: 3, droppedBy: { discard: 3 } });
});

test('a frame that two partitions block is delivered when the first of them is released, as in chistributed', (t) => {
  const network = createNetwork();
  const first = network.partition(isolate(nodes, ['n1']), hold);
  const second = network.partition(isolate(nodes, ['n2']), hold);
  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { destination: 'n3' });
  submitAll(network, [3, 3], { source: 'n2', destination: 'n3' });

  first.release({ deliver: true });
  t.deepEqual(arrived(network, 0), [1, 2]);

  // The second still cuts n1 from n2, so what comes now is held again.
  submitAll(network, [4, 4], { nowMs: 1 });
  t.deepEqual(arrived(network, 1), []);
  second.release({ deliver: true });
  t.deepEqual(arrived(network, 1), [3, 4]);
});

test('releasing a partition also affects frames on its links that an earlier partition was holding, as in chistributed', (t) => {
  const network = createNetwork();
  network.partition(isolate(nodes, ['n1']), hold);
  submitAll(network, [1, 1]);
  const later = network.partition(isolate(nodes, ['n2']), hold);

  later.release({ deliver: false });

  t.deepEqual(network.held(), []);
  t.is(network.totals().droppedBy.discard, 1);
});

test('clients can communicate across a partition of nodes, as in chistributed', (t) => {
  const network = createNetwork();
  network.partition(isolate(nodes, ['n1']), hold);

  submitAll(network, [1, 1], { source: 'c1', destination: 'n1' });
  submitAll(network, [2, 2], { source: 'n1', destination: 'c1' });

  t.deepEqual(arrived(network, 0), [1, 2]);
});

test('a partition that names a client cuts only the listed links of that client', (t) => {
  const network = createNetwork();
  network.partition(symmetric([['c1'], ['n1']]));

  submitAll(network, [1, 1], { source: 'c1', destination: 'n1' });
  submitAll(network, [2, 2], { source: 'c1', destination: 'n2' });

  t.deepEqual(arrived(network, 0), [2]);
});

test('a frame from a node to itself is delivered despite any partition or rule, as in chistributed', (t) => {
  const network = createNetwork();
  network.partition(isolate(nodes, nodes));
  network.install({ effect: { kind: 'drop' }, between: 'everyone' });

  t.like(submit(network, frame(1, { destination: 'n1' }), 0), { outcome: 'passed' });
});

test('a dropping partition drops both new frames and those already in flight', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 10 } });
  submitAll(network, [1, 2]);
  submitAll(network, [3, 3], { destination: 'n3' });

  const partition = network.partition(symmetric([['n1'], ['n2']]));
  const verdict = submit(network, frame(4), 1);
  partition.release();
  network.submit(frame(5), 2);

  t.like(verdict, { outcome: 'dropped', reason: 'partition' });
  t.deepEqual(arrived(network, 100), [3, 5]);
  t.is(network.counters('n1', 'n2').droppedBy.partition, 3);
});

test('a holding partition also holds frames in flight, which keep their original arrival times', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 10 } });
  submitAll(network, [1, 1]);

  const partition = network.partition(symmetric([['n1'], ['n2']]), hold);
  submitAll(network, [2, 2], { nowMs: 5 });
  t.deepEqual(numbers(network.held()), [1, 2]);
  t.deepEqual(arrived(network, 12), []);
  partition.release();

  t.deepEqual(arrived(network, 12), [1]);
  t.is(network.nextDueMs(), 15);
  t.deepEqual(arrived(network, 15), [2]);
  t.is(network.totals().held, 2);
});

test('frames that a new partition holds in flight are ordered among the other held frames by their send time', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 20 }, between: { from: 'n1', to: 'n2' } });
  submitAll(network, [1, 1]);
  network.partition(symmetric([['n1'], ['n3']]), hold);
  submitAll(network, [2, 2], { destination: 'n3' });
  submitAll(network, [3, 3]);

  network.partition(symmetric([['n1'], ['n2']]), hold);

  t.deepEqual(numbers(network.held()), [1, 2, 3]);
});

test('if one partition holds a link and another drops it, new frames are dropped', (t) => {
  const network = createNetwork();
  network.partition(symmetric([['n1'], ['n2']]), hold);
  submitAll(network, [1, 1]);
  const dropping = network.partition(symmetric([['n1'], ['n2']]));

  t.like(submit(network, frame(2), 0), { outcome: 'dropped', reason: 'partition' });
  t.deepEqual(numbers(network.held()), [1], 'what was held is outside the network');
  dropping.release();
  t.like(submit(network, frame(3), 0), { outcome: 'held' });
});

test('a released frame is delivered regardless of rules and partitions that were added while it was held', (t) => {
  const network = createNetwork();
  const rule = network.install({ effect: { kind: 'hold' } });
  submitAll(network, [1, 1]);
  network.install({ effect: { kind: 'drop' } });
  network.partition(isolate(nodes, ['n1']));

  rule.release();

  t.deepEqual(arrived(network, 0), [1]);
});

test('a released frame is delivered before frames that were sent after it', (t) => {
  const network = createNetwork();
  const rule = network.install({ effect: { kind: 'hold' }, limit: 1 });
  network.install({ effect: { kind: 'delay', delay: 10 } });
  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { nowMs: 1 });

  rule.release();

  t.deepEqual(arrived(network, 11), [1, 2]);
});

test('releasing or disposing a rule or partition a second time has no effect', (t) => {
  const network = createNetwork();
  const rule = network.install({ effect: { kind: 'hold' } });
  const partition = network.partition(isolate(nodes, ['n3']), hold);
  submitAll(network, [1, 1]);
  rule.release();
  partition.release();

  network.install({ effect: { kind: 'hold' } });
  network.partition(isolate(nodes, ['n3']), hold);
  submitAll(network, [2, 2]);
  submitAll(network, [3, 3], { destination: 'n3' });
  rule.release({ deliver: false });
  rule[Symbol.dispose]();
  partition.release({ deliver: false });
  partition[Symbol.dispose]();

  t.deepEqual(numbers(network.held()), [2, 3]);
});

test('disposing a rule or a partition delivers its held frames', (t) => {
  const network = createNetwork();
  {
    using _rule = network.install({ effect: { kind: 'hold' } });
    using _partition = network.partition(isolate(nodes, ['n3']), hold);
    submitAll(network, [1, 1]);
    submitAll(network, [2, 2], { destination: 'n3' });
    t.is(network.held().length, 2);
  }

  t.deepEqual(arrived(network, 0), [1, 2]);
});

test('releasing a partition does not release frames that a rule holds', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'hold' }, limit: 1 });
  submitAll(network, [1, 1]);
  const partition = network.partition(isolate(nodes, ['n1']), hold);
  submitAll(network, [2, 2]);

  partition.release();

  t.deepEqual(arrived(network, 0), [2]);
  t.deepEqual(numbers(network.held()), [1]);
});

test('releasing a rule does not release frames that another rule or a partition holds', (t) => {
  const network = createNetwork();
  network.partition(isolate(nodes, ['n3']), hold);
  const first = network.install({ effect: { kind: 'hold' }, kinds: ['heartbeat'] });
  network.install({ effect: { kind: 'hold' } });
  submitAll(network, [1, 1], { kind: 'heartbeat' });
  submitAll(network, [2, 2]);
  submitAll(network, [3, 3], { destination: 'n3', kind: 'heartbeat' });

  first.release();

  t.deepEqual(arrived(network, 0), [1]);
  t.deepEqual(numbers(network.held()), [2, 3]);
});
