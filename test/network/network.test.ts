/**
 * Tests the simulated `Network`: scheduling frames, removing faults, limits, counters and
 * endpoints.
 *
 * A rule injects a fault, such as loss or delay, into the frames that it matches. It can also hold
 * them until it is released, and so can a partition. A link is the one-way connection from one
 * endpoint (a node or client) to another. It is clean if no rule or partition affects it and no
 * frame is waiting on it.
 */
import test from 'ava';
import type { DropReason, NetworkFrame } from '../../src/network/link.ts';
import type { NetworkOptions } from '../../src/network/network.ts';
import { Network } from '../../src/network/network.ts';
import { isolate, symmetric } from '../../src/network/partition.ts';
import {
  arrived,
  cleanLinks,
  createNetwork,
  frame,
  numbers,
  submit,
  submitAll,
} from './traffic.ts';

const nodes = ['n1', 'n2', 'n3'];

test('a frame submitted with an earlier time than the network has seen is scheduled from the later time', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 10 } });
  network.due(100);

  submitAll(network, [1, 1], { nowMs: 50 });
  t.is(network.nextDueMs(), 110);
  t.deepEqual(arrived(network, 110), [1]);
});

test("submit() returns a frame's arrival time, or undefined if it is held or dropped", (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 10 }, between: { from: 'n2' } });
  network.install({ effect: { kind: 'hold' }, between: { from: 'n3' } });
  network.partition([{ source: 'n1', destination: 'n3' }]);

  t.is(network.submit(frame(1), 5), 5);
  t.is(network.submit(frame(2, { source: 'n2', destination: 'n1' }), 5), 15);
  t.is(network.submit(frame(3, { source: 'n3' }), 5), undefined);
  t.is(network.submit(frame(4, { destination: 'n3' }), 5), undefined);
  t.is(network.submit(frame(5, { destination: 'n9' }), 5), undefined);
});

test('a time or size that is not a number is rejected without side effects', (t) => {
  const network = createNetwork();
  const code = 'RAFT_INVALID_OPTION';

  t.throws(() => network.submit(frame(1), Number.NaN), { code });
  t.throws(() => network.due(Number.POSITIVE_INFINITY), { code });
  t.throws(() => network.submit(frame(1, { byteLength: Number.NaN }), 0), { code });
  t.throws(() => network.submit(frame(1, { byteLength: -1 }), 0), { code });

  t.is(network.totals().submitted, 0);
});

test('frames from all links are delivered in order of their arrival times', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 30 }, between: { from: 'n1' } });
  network.install({ effect: { kind: 'delay', delay: 10 }, between: { from: 'n2' } });
  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { source: 'n2', destination: 'n1' });
  submitAll(network, [3, 3], { source: 'n3' });
  submitAll(network, [4, 4], { source: 'n2', destination: 'n3', nowMs: 20 });

  t.deepEqual(arrived(network, 100), [3, 2, 1, 4]);
});

test('disposing a rule cancels the delays that it added, and no others', (t) => {
  const network = createNetwork();
  const slow = network.install({ effect: { kind: 'delay', delay: 1_000 } });
  network.install({ effect: { kind: 'delay', delay: 10 } });
  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { nowMs: 5 });

  slow.release();

  t.is(network.nextDueMs(), 10);
  t.deepEqual(arrived(network, 12), [1]);
  submitAll(network, [3, 3], { nowMs: 13 });
  t.deepEqual(arrived(network, 23), [2, 3]);
});

test('releasing a throttle rule immediately delivers the frames that it had queued', (t) => {
  const network = createNetwork();
  const slow = network.install({ effect: { kind: 'throttle', bytesPerSecond: 1 } });
  submitAll(network, [1, 3]);

  slow.release();
  submitAll(network, [4, 4]);

  t.deepEqual(arrived(network, 0), [1, 2, 3, 4]);
});

test('a delayed frame that is discarded or dropped no longer holds up the frames behind it', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 1_000 }, limit: 1 });
  submitAll(network, [1, 2]);
  t.is(network.nextDueMs(), 1_000);

  network.discard(({ payload }) => payload === 1);
  t.is(network.nextDueMs(), 0);
  t.deepEqual(arrived(network, 0), [2]);

  network.install({ effect: { kind: 'delay', delay: 1_000 }, limit: 1 });
  submitAll(network, [3, 3]);
  network.partition(symmetric([['n1'], ['n2']])).release();
  submitAll(network, [4, 4]);
  t.deepEqual(arrived(network, 0), [4]);
});

test('an in-flight frame that a holding partition drops for lack of space does not delay later frames', (t) => {
  const network = createNetwork({ heldFramesMax: 0 });
  network.install({ effect: { kind: 'delay', delay: 1_000 }, limit: 1 });
  submitAll(network, [1, 1]);

  network.partition(symmetric([['n1'], ['n2']]), { mode: 'hold' }).release();
  submitAll(network, [2, 2]);

  t.deepEqual(arrived(network, 0), [2]);
});

test('when a delay rule is released, a frame still waits for an earlier frame on its link', (t) => {
  const network = createNetwork();
  const slow = network.install({ effect: { kind: 'delay', delay: 1_000 } });
  network.install({ effect: { kind: 'delay', delay: 50 }, limit: 1 });
  const holding = network.install({ effect: { kind: 'hold' }, limit: 1 });
  submitAll(network, [1, 2]);

  slow.release();

  t.is(network.nextDueMs(), 50);
  holding.release();
  t.deepEqual(arrived(network, 50), [1, 2]);
});

test('heal removes all rules and partitions, and immediately delivers waiting frames in order', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 1_000 } });
  const rule = network.install({ effect: { kind: 'hold' }, kinds: ['heartbeat'] });
  const partition = network.partition(isolate(nodes, ['n3']), { mode: 'hold' });
  network.partition(symmetric([['n2'], ['n1']]), { name: 'gone' }).release();
  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { kind: 'heartbeat' });
  submitAll(network, [3, 3], { destination: 'n3' });
  submitAll(network, [4, 4]);

  network.heal();

  t.deepEqual(arrived(network, 0), [1, 2, 3, 4]);
  t.false(rule.isInstalled);
  t.false(partition.isInstalled);
  t.is(cleanLinks(network).length, 12);
});

test('heal() with deliver: false drops held frames, but still delivers delayed ones', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 1_000 } });
  network.install({ effect: { kind: 'hold' }, kinds: ['heartbeat'] });
  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { kind: 'heartbeat' });

  network.heal({ deliver: false });

  t.deepEqual(arrived(network, 0), [1]);
  t.is(network.totals().droppedBy.discard, 1);
});

test('isClean() is true only if no rule or partition affects the link and no frame is waiting on it', (t) => {
  const network = createNetwork();
  t.is(cleanLinks(network).length, 12, 'six between nodes, six with the client');

  const slow = network.install({ effect: { kind: 'delay', delay: 10 }, between: { from: 'n1' } });
  t.false(network.isClean('n1', 'n2'));
  t.true(network.isClean('n2', 'n1'));
  t.true(network.isClean('n1', 'c1'));

  submitAll(network, [1, 1], { destination: 'n3' });
  slow.release();
  t.true(network.isClean('n1', 'n2'));
  t.false(network.isClean('n1', 'n3'), 'a frame is due and not taken out yet');
  network.due(0);
  t.true(network.isClean('n1', 'n3'));

  const cut = network.partition([{ source: 'n2', destination: 'n3' }], { mode: 'hold' });
  t.false(network.isClean('n2', 'n3'));
  t.true(network.isClean('n3', 'n2'));
  submitAll(network, [2, 2], { source: 'n2', destination: 'n3' });
  cut.release({ deliver: false });
  t.true(network.isClean('n2', 'n3'));
});

test('a link with a held frame is not clean, even after the rule has matched its maximum number of frames', (t) => {
  const network = createNetwork();
  const rule = network.install({ effect: { kind: 'hold' }, limit: 1 });
  submitAll(network, [1, 1]);

  t.false(network.isClean('n1', 'n2'));
  t.true(network.isClean('n2', 'n1'));
  rule.release({ deliver: false });
  t.true(network.isClean('n1', 'n2'));
});

test('the network has no links between clients, and links to unknown endpoints are clean', (t) => {
  const network = createNetwork({ clients: ['c1', 'c2'] });
  const clean = cleanLinks(network);

  t.false(clean.some(({ source, destination }) => /c.c/.test(source + destination)));
  t.is(clean.length, 18);
  t.true(network.isClean('n1', 'n9'));
});

test('counters are kept per link, and totals() returns their sum', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'drop' }, between: { to: 'n2' } });
  submitAll(network, [1, 2]);
  submitAll(network, [3, 5], { destination: 'n3' });
  network.due(0);

  t.like(network.counters('n1', 'n2'), { submitted: 2, dropped: 2, delivered: 0 });
  t.like(network.counters('n1', 'n3'), { submitted: 3, passed: 3, delivered: 3 });
  t.like(network.counters('n2', 'n1'), { submitted: 0 });
  t.like(network.totals(), { submitted: 5, dropped: 2, delivered: 3 });
});

test('counters() returns a snapshot that later traffic does not change', (t) => {
  const network = createNetwork();
  const before = network.counters('n1', 'n2');

  submitAll(network, [1, 1]);

  t.is(before.submitted, 0);
  t.is(network.counters('n1', 'n2').submitted, 1);
});

test('a new frame is dropped as overflow if delayed frames exceed their count or byte limit', (t) => {
  const bounds: [Partial<NetworkOptions>, number][] = [
    [{ delayedFramesMax: 3 }, 3],
    [{ delayedBytesMax: 499 }, 4],
    [{ delayedFramesMax: 0 }, 0],
  ];
  for (const [bound, kept] of bounds) {
    const network = createNetwork(bound);
    network.install({ effect: { kind: 'delay', delay: 10 }, between: { to: 'n2' } });
    submitAll(network, [1, kept]);

    const verdict = submit(network, frame(99), 0);
    const passing = submit(network, frame(100, { destination: 'n3' }), 0);

    t.like(verdict, { outcome: 'dropped', reason: 'overflow' });
    t.is(passing.outcome, 'passed', 'what does not wait needs no room');
    network.due(0);
    t.is(arrived(network, 10).length, kept);
    t.is(submit(network, frame(101), 20).outcome, kept === 0 ? 'dropped' : 'delayed');
  }
});

test('a frame that was rejected for lack of space delays no other frame', (t) => {
  const network = createNetwork({ delayedFramesMax: 0 });
  network.install({ effect: { kind: 'delay', delay: 10 }, limit: 1 });

  submitAll(network, [1, 2]);

  t.deepEqual(arrived(network, 0), [2]);
});

test('heldFramesMax limits held frames separately, including those that a partition catches in flight', (t) => {
  const network = createNetwork({ heldFramesMax: 2, delayedFramesMax: 3 });
  const slow = network.install({ effect: { kind: 'delay', delay: 10 } });
  submitAll(network, [1, 3]);
  const partition = network.partition(symmetric([['n1'], ['n2']]), { mode: 'hold' });

  const verdict = submit(network, frame(4), 0);
  t.deepEqual(numbers(network.held()), [1, 2]);
  t.like(verdict, { outcome: 'dropped', reason: 'overflow' });
  t.like(network.counters('n1', 'n2'), { held: 2, droppedBy: { overflow: 2 } });

  partition.release();
  slow.release();
  t.deepEqual(arrived(network, 0), [1, 2]);
  network.partition(symmetric([['n1'], ['n2']]), { mode: 'hold' });
  t.like(submit(network, frame(5), 0), { outcome: 'held' });
});

test('heldBytesMax limits held frames, and releasing them frees the space', (t) => {
  const network = createNetwork({ heldBytesMax: 250 });
  const rule = network.install({ effect: { kind: 'hold' } });
  submitAll(network, [1, 3]);
  t.is(network.held().length, 2);

  rule.release({ deliver: false });
  network.install({ effect: { kind: 'hold' } });
  submitAll(network, [4, 6]);

  t.deepEqual(numbers(network.held()), [4, 5]);
});

test('onDrop is called once for every dropped frame or copy, with the reason', (t) => {
  const reports: [number, boolean, DropReason][] = [];
  const onDrop = ({ payload }: NetworkFrame<number>, isCopy: boolean, reason: DropReason) => {
    reports.push([payload, isCopy, reason]);
  };
  const network = createNetwork({ onDrop, delayedFramesMax: 1 });

  network.submit(frame(1, { destination: 'n9' }), 0);
  network.install({ effect: { kind: 'drop' }, limit: 1 });
  submitAll(network, [2, 2]);
  network.install({ effect: { kind: 'delay', delay: 10 } });
  network.install({ effect: { kind: 'duplicate' } });
  submitAll(network, [3, 3]);
  network.partition(symmetric([['n1'], ['n2']]));
  submitAll(network, [4, 4]);
  network.heal();
  network.install({ effect: { kind: 'throttle', bytesPerSecond: 1, queueBytesMax: 1 } });
  submitAll(network, [5, 6]);
  network.discard(() => true);

  t.deepEqual(reports, [
    [1, false, 'discard'],
    [2, false, 'loss'],
    [3, true, 'overflow'],
    [3, false, 'partition'],
    [4, false, 'partition'],
    [6, false, 'throttle'],
    [5, false, 'discard'],
  ]);
  t.is(network.totals().dropped, reports.length);
});

test('onChange is called after each change of rules, partitions or endpoints has taken effect', (t) => {
  const seen: boolean[] = [];
  const network: Network<number> = createNetwork({
    onChange: () => seen.push(network.isClean('n1', 'n2')),
  });

  const rule = network.install({ effect: { kind: 'drop' } });
  rule.release();
  rule.release();
  const partition = network.partition(symmetric([['n1'], ['n2']]));
  partition.release();
  network.install({ effect: { kind: 'drop' } });
  network.heal();
  network.addEnd('c2', 'clients');
  network.removeEnd('c2');
  network.removeEnd('c2');

  t.deepEqual(seen, [false, true, false, true, false, true, true, true]);
});

test('existing rules also apply to a node that is added later', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'drop' } });
  t.like(submit(network, frame(1, { destination: 'n4' }), 0), { reason: 'discard' });

  network.addEnd('n4', 'nodes');

  t.like(submit(network, frame(2, { destination: 'n4' }), 0), { reason: 'loss' });
});

test('removing an endpoint drops its waiting frames, but keeps its traffic in the totals', (t) => {
  const network = createNetwork();
  const rule = network.install({ effect: { kind: 'hold' }, between: { from: 'n2' } });
  network.install({ effect: { kind: 'delay', delay: 10 } });
  submitAll(network, [1, 2]);
  submitAll(network, [3, 3], { source: 'n2', destination: 'n3' });
  submitAll(network, [4, 4], { destination: 'n3' });

  network.removeEnd('n2');
  rule.release();

  t.deepEqual(arrived(network, 100), [4]);
  t.like(network.totals(), { submitted: 4, dropped: 3, droppedBy: { discard: 3 } });
  t.like(submit(network, frame(5), 100), { outcome: 'dropped', reason: 'discard' });
  t.is(network.counters('n1', 'n2').submitted, 0);
  network.addEnd('n2', 'nodes');
  t.is(submit(network, frame(6), 100).outcome, 'delayed');
});

test('discard() drops matching frames, whether scheduled or held, and returns their number', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'hold' }, kinds: ['heartbeat'] });
  submitAll(network, [1, 4]);
  submitAll(network, [5, 8], { kind: 'heartbeat' });

  t.is(
    network.discard(({ payload }) => payload % 2 === 0),
    4,
  );

  t.deepEqual(arrived(network, 0), [1, 3]);
  t.deepEqual(numbers(network.held()), [5, 7]);
});

const invalid: [string, Partial<NetworkOptions>, string][] = [
  ['a duplicate node', { nodes: ['n1', 'n1'] }, 'network.nodes'],
  ['a client named like a node', { clients: ['n1'] }, 'network.clients'],
  ['an empty id', { nodes: [''] }, 'network.nodes'],
];

for (const [what, options, option] of invalid) {
  test(`a network with ${what} is rejected, and the error names ${option}`, (t) => {
    const error = t.throws(() => new Network({ nodes: ['n1'], seed: 1, ...options }));

    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } });
  });
}

test('a partition with an unknown node, a self-link or an invalid mode is rejected, and cuts no link', (t) => {
  const network = createNetwork();
  const link = { source: 'n1', destination: 'n2' };

  t.throws(() => network.partition([{ ...link, destination: 'n9' }]), {
    code: 'RAFT_UNKNOWN_NODE',
  });
  t.throws(() => network.partition([{ ...link, destination: 'n1' }]), {
    code: 'RAFT_INVALID_OPTION',
  });
  t.throws(() => network.partition([link], { mode: 'delay' as 'drop' }), {
    code: 'RAFT_INVALID_OPTION',
  });

  t.true(network.isClean('n1', 'n2'));
});
