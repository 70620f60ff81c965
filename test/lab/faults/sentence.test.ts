/**
 * Tests `faultSentence()`, which describes an injected fault in plain English for reports and the
 * dashboard.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import type { FaultSpec } from '../../../src/lab/faults/fault.ts';
import { faultSentence, linksOf } from '../../../src/lab/faults/sentence.ts';
import { cutLinks, type PartitionShape } from '../../../src/network/partition.ts';
import type { LinkOptions } from '../../../src/network/rule.ts';

const five = ['n1', 'n2', 'n3', 'n4', 'n5'];

function partitionText(shape: PartitionShape, nodes: readonly string[] = five): string {
  const links = cutLinks(shape, { nodes, leaderId: 'n2', prng: new Prng(1) });
  return faultSentence({ kind: 'partition', shape, mode: 'drop' }, { nodes: [], links });
}

test('a partition is described by who is cut off from whom, with the smaller side first', (t) => {
  const three = five.slice(0, 3);

  t.is(partitionText({ kind: 'isolate', nodes: 'n1' }, three), 'n1 is cut off from n2 and n3');
  t.is(partitionText({ kind: 'isolate', nodes: 'n3' }, three), 'n3 is cut off from n1 and n2');
  t.is(
    partitionText({ kind: 'symmetric', groups: [['n3', 'n4', 'n5']] }),
    'n1 and n2 are cut off from n3, n4 and n5',
  );
});

test('each broken link is described once, even if no two nodes can reach the same set of peers', (t) => {
  const ring = [
    { source: 'n1', destination: 'n3' },
    { source: 'n1', destination: 'n4' },
    { source: 'n2', destination: 'n4' },
  ];
  const links = ring.flatMap(({ source, destination }) => [
    { source, destination },
    { source: destination, destination: source },
  ]);

  t.is(partitionText({ kind: 'links', links }), 'n1 is cut off from n3 and n4; n2 from n4');
});

test('a one-way partition is described by which nodes receive nothing from which', (t) => {
  t.is(partitionText({ kind: 'one-way', from: 'n1', to: 'n2' }), 'n2 receives nothing from n1');
  t.is(partitionText({ kind: 'one-way', from: 'n1' }), 'n2, n3, n4 and n5 receive nothing from n1');
});

test('an affected node that is the leader is labeled as the leader', (t) => {
  const full: FaultSpec = { kind: 'disk', nodes: 'leader', faults: { fullChance: 1 } };
  const victims = { nodes: ['n2'], links: [] };

  t.is(faultSentence(full, victims), 'the disk of n2 is full');
  t.is(faultSentence(full, { ...victims, leaderId: 'n2' }), 'the disk of the leader n2 is full');
  const pause: FaultSpec = { kind: 'pause', nodes: 'all' };
  const two = { nodes: ['n1', 'n2'], links: [], leaderId: 'n2' };
  t.is(faultSentence(pause, two), 'n1 and n2 (leader) are paused');
});

test('a link fault is described by which messages it affects, and how', (t) => {
  const textOf = (options: LinkOptions): string =>
    faultSentence({ kind: 'link', options }, { nodes: [], links: linksOf(options, five) });
  const between = { from: 'n1', to: 'n2' };

  t.is(textOf({ lossRate: 0.3 }), '30 % of messages are lost');
  t.is(
    textOf({ delayMs: 200, between: { ...between, bothWays: true } }),
    'all messages between n1 and n2 are delayed by 200 ms',
  );
  t.is(textOf({ lossRate: 1, between }), 'all messages from n1 to n2 are lost');
  t.is(
    textOf({ duplicateRate: 0.5, reorderRate: 0.1, between: 'everyone' }),
    '50 % of messages of nodes and clients arrive twice and 10 % are reordered',
  );
});

test('a membership change is described as what an operator tries to do', (t) => {
  const faults: FaultSpec[] = [
    { kind: 'change', add: 1, nodes: 'leader', isLost: true },
    { kind: 'change', addLearners: 2, promotes: true, nodes: 'leader', demotes: true },
    { kind: 'change', size: 1 },
  ];

  t.deepEqual(
    faults.map((fault) => faultSentence(fault, { nodes: ['n2'], links: [] })),
    [
      'an operator tries to add a voter and remove n2 after a disk failure',
      'an operator tries to add 2 learners, promote the learners and demote n2',
      'an operator tries to resize the cluster to 1',
    ],
  );
});

test('wall clock jumps, thread exits, process exits and reboots each have a description', (t) => {
  const faults: FaultSpec[] = [
    { kind: 'calendar-jump', byMs: -3 * 86_400_000 },
    { kind: 'thread-exit', client: 1 },
    { kind: 'process-exit', isReboot: false },
    { kind: 'process-exit', isReboot: true },
  ];

  t.deepEqual(
    faults.map((fault) => faultSentence(fault, { nodes: [], links: [] })),
    [
      'the wall clock jumped 3 days back',
      'client thread 2 exited',
      'the process exited',
      'the machine rebooted',
    ],
  );
});

test('pause, crash, disk, clock and election faults are described for one node and for several', (t) => {
  const faults: FaultSpec[] = [
    { kind: 'pause', nodes: 'all' },
    { kind: 'crash', nodes: 'all' },
    { kind: 'disk', nodes: 'all', faults: { errorChance: 0.2 } },
    { kind: 'disk', nodes: 'all', faults: { stallChance: 0.5, stallMs: 5 } },
    { kind: 'disk', nodes: 'all', faults: { flipChance: 0.5 } },
    { kind: 'clock-jump', nodes: 'all', byMs: -200 },
    { kind: 'rot', nodes: 'all', loses: 'all' },
    { kind: 'campaign', nodes: 'all' },
  ];
  const textsOf = (nodes: readonly string[]): string[] =>
    faults.map((fault) => faultSentence(fault, { nodes, links: [] }));

  t.deepEqual(textsOf(['n1']), [
    'n1 is paused',
    'n1 crashed',
    'the disk of n1 fails intermittently',
    'the disk of n1 is slow',
    'the disk of n1 silently corrupts writes',
    'the clock of n1 jumped 200 ms back',
    'n1 crashed, and its disk lost all data',
    'n1 is told to start an election',
  ]);
  t.deepEqual(textsOf(['n1', 'n3']), [
    'n1 and n3 are paused',
    'n1 and n3 crashed',
    'the disks of n1 and n3 fail intermittently',
    'the disks of n1 and n3 are slow',
    'the disks of n1 and n3 silently corrupt writes',
    'the clocks of n1 and n3 jumped 200 ms back',
    'n1 and n3 crashed, and their disks lost all data',
    'n1 and n3 are told to start an election',
  ]);
});
