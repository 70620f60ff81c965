/**
 * Tests which links each shape of network partition cuts. As in Jepsen, a bridge is one node that
 * connects two otherwise separate halves, and in a majorities ring every node reaches a different
 * majority. A link is the one-way connection from one endpoint (a node or client) to another.
 * chistributed is a simulator for a university course, whose behavior balsa matches.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { Prng } from '../../src/base/prng.ts';
import type { Link } from '../../src/network/link.ts';
import {
  bridge,
  cutLinks,
  halves,
  isolate,
  linksBetween,
  majoritiesRing,
  type PartitionShape,
  symmetric,
} from '../../src/network/partition.ts';

const nodesOf = (size: number): string[] =>
  Array.from({ length: size }, (_, position) => `n${position + 1}`);

const show = (links: readonly Link[]): string[] =>
  links.map(({ source, destination }) => `${source}>${destination}`).sort();

/** For each node, the nodes that it can reach in both directions, including itself. */
function views(nodes: readonly string[], cut: readonly Link[]): Map<string, Set<string>> {
  const isCut = new Set(show(cut));
  const receivesFrom = (some: string, other: string) =>
    !isCut.has(`${some}>${other}`) && !isCut.has(`${other}>${some}`);
  return new Map(
    nodes.map((id) => [id, new Set(nodes.filter((other) => receivesFrom(id, other)))]),
  );
}

const majority = (size: number): number => Math.floor(size / 2) + 1;
const sizes = fc.integer({ min: 1, max: 12 });

test('a symmetric partition cuts both directions between groups, and no link within a group', (t) => {
  t.deepEqual(show(symmetric([['n1', 'n2'], ['n3']])), ['n1>n3', 'n2>n3', 'n3>n1', 'n3>n2']);
});

test('a partition into three single nodes cuts every link', (t) => {
  const cut = symmetric([['n1'], ['n2'], ['n3']]);

  t.deepEqual(show(cut), show(linksBetween(nodesOf(3), nodesOf(3))));
});

test('a node in no group keeps its links, and a node in two groups is cut off from both', (t) => {
  t.deepEqual(show(symmetric([['n1'], ['n2']])), ['n1>n2', 'n2>n1']);
  t.deepEqual(
    show(
      symmetric([
        ['n1', 'n2'],
        ['n2', 'n3'],
      ]),
    ),
    ['n1>n2', 'n1>n3', 'n2>n1', 'n2>n3', 'n3>n1', 'n3>n2'],
  );
});

test('a partition with an empty side cuts no link, as in chistributed', (t) => {
  t.deepEqual(symmetric([['n1'], []]), []);
});

test('a one-way partition leaves the opposite direction intact', (t) => {
  t.deepEqual(show(linksBetween(['n1'], ['n2', 'n3'])), ['n1>n2', 'n1>n3']);
});

test('isolated nodes lose all their links, and the other nodes stay connected to each other', async (t) => {
  await fc.assert(
    fc.property(fc.subarray(nodesOf(7)), (lonely) => {
      const cut = isolate(nodesOf(7), lonely);
      for (const [id, view] of views(nodesOf(7), cut)) {
        t.is(view.size, lonely.includes(id) ? 1 : 7 - lonely.length);
      }
    }),
  );
});

test('halves() splits the nodes as evenly as possible, with the smaller half first', (t) => {
  t.deepEqual(
    halves(nodesOf(4)),
    symmetric([
      ['n1', 'n2'],
      ['n3', 'n4'],
    ]),
  );
  t.deepEqual(
    halves(nodesOf(5)),
    symmetric([
      ['n1', 'n2'],
      ['n3', 'n4', 'n5'],
    ]),
  );
});

test("a 'majority-minority' partition cuts off as many nodes as possible while leaving a majority", async (t) => {
  await fc.assert(
    fc.property(sizes, fc.integer(), (size, seed) => {
      fc.pre(size > 2);
      const nodes = nodesOf(size);
      const cut = cutLinks({ kind: 'majority-minority' }, { nodes, prng: new Prng(seed) });
      const groups = [...views(nodes, cut).values()].map((view) => view.size);
      t.is(Math.max(...groups), majority(size));
      t.is(Math.min(...groups), size - majority(size));
    }),
  );
});

test('a minority that is empty or would leave no majority is rejected', (t) => {
  const refusal = (size: number, minority: readonly string[]) => {
    const context = { nodes: nodesOf(size), prng: new Prng(1) };
    const error = t.throws(() => cutLinks({ kind: 'majority-minority', minority }, context));
    return (error as { code?: string } | undefined)?.code;
  };

  t.is(refusal(4, ['n1', 'n2']), 'RAFT_INVALID_OPTION');
  t.is(refusal(3, []), 'RAFT_INVALID_OPTION');
  t.is(refusal(2, ['minority']), 'RAFT_INVALID_OPTION');
  t.is(refusal(3, ['n9']), 'RAFT_UNKNOWN_NODE');
});

test('the bridge node reaches all nodes, and the others reach only the bridge and their own side', async (t) => {
  await fc.assert(
    fc.property(sizes, fc.option(fc.nat(11)), (size, position) => {
      fc.pre(size > 2);
      const nodes = nodesOf(size);
      const middle = position === null ? undefined : nodes[position % size];
      const seen = views(nodes, bridge(nodes, middle));
      const centre = middle ?? nodes[Math.floor(size / 2)];
      const small = Math.floor((size - 1) / 2);
      for (const [id, view] of seen) {
        if (id === centre) t.is(view.size, size);
        else t.true(view.has(centre as string));
      }
      const counts = [...seen].filter(([id]) => id !== centre).map(([, view]) => view.size);
      t.is(Math.min(...counts), small + 1);
      t.is(Math.max(...counts), size - 1 - small + 1);
    }),
  );
});

test('a bridge partition of five nodes separates n1 and n2 from n4 and n5', (t) => {
  t.deepEqual(
    show(bridge(nodesOf(5))),
    show(
      symmetric([
        ['n1', 'n2'],
        ['n4', 'n5'],
      ]),
    ),
  );
});

test('in a majorities ring, every node is connected to a bare majority in both directions', (t) => {
  for (let size = 1; size <= 15; size++) {
    const nodes = nodesOf(size);
    const seen = [...views(nodes, majoritiesRing(nodes)).values()].map((view) => view.size);
    // An odd number of nodes cannot all have an odd number of neighbors: one has one more.
    const isUneven = size % 2 === 1 && (majority(size) - 1) % 2 === 1;
    const expected = new Array<number>(size).fill(majority(size));
    if (isUneven) expected[0] = majority(size) + 1;
    t.deepEqual(seen.sort(), expected.sort(), `${size} nodes`);
  }
});

test('in a majorities ring, no two nodes are connected to the same majority', (t) => {
  for (let size = 3; size <= 15; size++) {
    const nodes = nodesOf(size);
    const seen = [...views(nodes, majoritiesRing(nodes)).values()];
    t.is(new Set(seen.map((view) => [...view].sort().join())).size, size, `${size} nodes`);
  }
});

test('a majorities ring cuts no link one way only', (t) => {
  for (let size = 1; size <= 15; size++) {
    const cut = new Set(show(majoritiesRing(nodesOf(size))));
    for (const link of cut) t.true(cut.has(link.split('>').reverse().join('>')));
  }
});

test('a majorities ring of five nodes leaves each node connected only to its two neighbors', (t) => {
  const expected = ['n1-n3', 'n1-n4', 'n2-n4', 'n2-n5', 'n3-n5'].flatMap((pair) => {
    const [some, other] = pair.split('-');
    return [`${some}>${other}`, `${other}>${some}`];
  });

  t.deepEqual(show(majoritiesRing(nodesOf(5))), expected.sort());
});

test('with two nodes or fewer, the ring and bridge shapes cut no link', (t) => {
  for (const size of [0, 1, 2]) {
    t.deepEqual(majoritiesRing(nodesOf(size)), []);
    t.deepEqual(bridge(nodesOf(size)), []);
  }
});

test('no shape lists a link twice, or includes a self-link or an unknown node', async (t) => {
  await fc.assert(
    fc.property(sizes, fc.integer(), (size, seed) => {
      fc.pre(size > 2);
      const nodes = nodesOf(size);
      const real = new Set(show(linksBetween(nodes, nodes)));
      for (const shape of shapes) {
        const cut = show(cutLinks(shape, { nodes, leaderId: 'n2', prng: new Prng(seed) }));
        t.is(new Set(cut).size, cut.length);
        t.true(cut.every((link) => real.has(link)));
      }
    }),
  );
});

const shapes: PartitionShape[] = [
  { kind: 'symmetric', groups: ['leader', 'followers'] },
  { kind: 'symmetric', groups: ['minority'] },
  { kind: 'one-way', from: 'leader' },
  { kind: 'one-way', to: 'leader' },
  { kind: 'isolate', nodes: 'followers' },
  {
    kind: 'symmetric',
    groups: [
      ['n1', 'n2'],
      ['n2', 'n3'],
    ],
  },
  { kind: 'halves' },
  { kind: 'majority-minority' },
  { kind: 'bridge' },
  { kind: 'majorities-ring' },
];

const resolved: [string, PartitionShape, readonly Link[]][] = [
  [
    'one group is cut off from the rest',
    { kind: 'symmetric', groups: ['leader'] },
    symmetric([['n2'], ['n1', 'n3']]),
  ],
  [
    'a leader that cannot send',
    { kind: 'one-way', from: 'leader' },
    linksBetween(['n2'], ['n1', 'n3']),
  ],
  [
    'a leader that cannot receive',
    { kind: 'one-way', to: 'leader' },
    linksBetween(['n1', 'n3'], ['n2']),
  ],
  ['one link', { kind: 'one-way', from: 'n1', to: 'n3' }, linksBetween(['n1'], ['n3'])],
  ['an isolated leader', { kind: 'isolate', nodes: 'leader' }, isolate(nodesOf(3), ['n2'])],
  ['an explicit list of links', { kind: 'links', links: halves(nodesOf(3)) }, halves(nodesOf(3))],
  [
    'the leader in the minority',
    { kind: 'majority-minority', minority: 'minority with the leader' },
    symmetric([['n2'], ['n1', 'n3']]),
  ],
  ['the leader as bridge', { kind: 'bridge', bridge: 'leader' }, symmetric([['n1'], ['n3']])],
];

for (const [what, shape, expected] of resolved) {
  test(`cutLinks() resolves a shape to the expected links: ${what}`, (t) => {
    const cut = cutLinks(shape, { nodes: nodesOf(3), leaderId: 'n2', prng: new Prng(1) });

    t.deepEqual(show(cut), show(expected));
  });
}

test('random shapes are the same for one seed, and vary between seeds', (t) => {
  const kinds = ['halves', 'majority-minority', 'bridge', 'majorities-ring'] as const;
  for (const kind of kinds) {
    const cut = (seed: number) =>
      show(cutLinks({ kind }, { nodes: nodesOf(5), prng: new Prng(seed) })).join();
    const seen = new Set(Array.from({ length: 40 }, (_, seed) => cut(seed)));

    t.is(cut(3), cut(3));
    t.true(seen.size > 5, kind);
  }
});

test('a shape with missing or invalid fields, or with an unknown node, is rejected', (t) => {
  const context = { nodes: nodesOf(5), leaderId: 'n1', prng: new Prng(1) };
  const cases: [PartitionShape, string][] = [
    [{ kind: 'one-way' }, 'RAFT_INVALID_OPTION'],
    [{ kind: 'bridge', bridge: ['n1', 'n2'] }, 'RAFT_INVALID_OPTION'],
    [{ kind: 'majority-minority', minority: 'majority' }, 'RAFT_INVALID_OPTION'],
    [{ kind: 'triangle' } as unknown as PartitionShape, 'RAFT_INVALID_OPTION'],
    [{ kind: 'links' } as unknown as PartitionShape, 'RAFT_INVALID_OPTION'],
    [{ kind: 'isolate', nodes: 'n6' }, 'RAFT_UNKNOWN_NODE'],
    [{ kind: 'bridge', bridge: 'n6' }, 'RAFT_UNKNOWN_NODE'],
    [{ kind: 'symmetric', groups: [['n1'], ['n6']] }, 'RAFT_UNKNOWN_NODE'],
  ];
  for (const [shape, code] of cases) t.throws(() => cutLinks(shape, context), { code });
});
