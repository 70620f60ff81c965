/**
 * Tests how a rule of the simulated network, which injects a fault such as loss or delay, selects
 * the frames that it affects, and how rules are validated. A rule's `skip` option lets the first
 * matching frames pass, and `limit` is the number of frames that it affects.
 *
 * A link is the one-way connection from one endpoint (a node or client) to another. It is clean if
 * nothing affects it. `link()` installs several kinds of fault in one call.
 */
import test from 'ava';
import type { Between, Effect, LinkOptions, Rule } from '../../src/network/rule.ts';
import { arrived, cleanLinks, createNetwork, frame, submitAll } from './traffic.ts';

const drop: Effect = { kind: 'drop' };

/** The frames, written as 'n1>n2', that a rule which drops everything lets through. */
function survivors(rule: Omit<Rule, 'effect'>): string[] {
  const network = createNetwork({ clients: ['c1', 'c2'] });
  network.install({ effect: drop, ...rule });
  const ends = ['n1', 'n2', 'n3', 'c1', 'c2'];
  const links = ends.flatMap((source) => ends.map((destination) => ({ source, destination })));
  for (const link of links) network.submit(frame(0, link), 0);
  return network.due(0).map(({ frame }) => `${frame.source}>${frame.destination}`);
}

const isClient = (link: string): boolean => link.includes('c');
const isToItself = (link: string): boolean => link.slice(0, 2) === link.slice(3);

test('by default, a rule applies only between nodes and does not affect clients', (t) => {
  const left = survivors({});

  t.true(left.every((link) => isClient(link) || isToItself(link)));
  t.is(left.filter(isClient).length, 16);
});

test("a rule with between: 'everyone' also affects clients, but not frames that an endpoint sends to itself", (t) => {
  t.deepEqual(survivors({ between: 'everyone' }), ['n1>n1', 'n2>n2', 'n3>n3', 'c1>c1', 'c2>c2']);
});

const between: [string, Between, string[]][] = [
  ['links from one node', { from: 'n1' }, ['n1>n2', 'n1>n3']],
  ['links to one node', { to: 'n1' }, ['n2>n1', 'n3>n1']],
  ['one sender and one receiver', { from: 'n1', to: 'n3' }, ['n1>n3']],
  [
    'both directions',
    { from: 'n1', to: ['n2', 'n3'], bothWays: true },
    ['n1>n2', 'n1>n3', 'n2>n1', 'n3>n1'],
  ],
  ['links from one client', { from: 'c1' }, ['c1>n1', 'c1>n2', 'c1>n3']],
  ['a client and a node', { from: 'c1', to: 'n2', bothWays: true }, ['c1>n2', 'n2>c1']],
  ['links from all clients', { from: 'clients', to: 'n1' }, ['c1>n1', 'c2>n1']],
  ['links to everyone', { from: 'n3', to: 'everyone' }, ['n3>n1', 'n3>n2', 'n3>c1', 'n3>c2']],
  [
    'listed links',
    [
      { source: 'n2', destination: 'n1' },
      { source: 'c1', destination: 'n1' },
    ],
    ['c1>n1', 'n2>n1'],
  ],
  ['no links', [], []],
];

for (const [what, where, expected] of between) {
  test(`a rule that selects ${what} affects exactly those links`, (t) => {
    const all = survivors({ between: [] });

    const left = new Set(survivors({ between: where }));

    t.deepEqual(all.filter((link) => !left.has(link)).sort(), [...expected].sort());
  });
}

test('a rule with kinds affects only messages of those kinds', (t) => {
  const network = createNetwork();
  network.install({ effect: drop, kinds: ['heartbeat', 'request-vote'] });

  network.submit(frame(1, { kind: 'heartbeat' }), 0);
  network.submit(frame(2, { kind: 'append-entries' }), 0);
  network.submit(frame(3, { kind: 'request-vote' }), 0);

  t.deepEqual(arrived(network, 0), [2]);
});

test('skip and limit count frames across all links of the rule', (t) => {
  const network = createNetwork();
  network.install({ effect: drop, skip: 2, limit: 3 });

  submitAll(network, [1, 3]);
  submitAll(network, [4, 8], { source: 'n3' });

  t.deepEqual(arrived(network, 0), [1, 2, 6, 7, 8]);
});

test('a rule that reaches its limit stops, its links become clean, and onChange is called', (t) => {
  let changes = 0;
  const network = createNetwork({ onChange: () => (changes += 1) });
  network.install({ effect: drop, limit: 2 });
  t.is(changes, 1);

  submitAll(network, [1, 1]);
  t.false(network.isClean('n1', 'n2'));
  submitAll(network, [2, 2]);

  t.true(network.isClean('n1', 'n2'));
  t.true(network.isClean('n3', 'n1'));
  t.is(changes, 2);
});

test('link() applies all its options together, and release() removes all of them', (t) => {
  const network = createNetwork();
  const options: LinkOptions = {
    between: { from: 'n1' },
    kinds: ['append-entries'],
    lossRate: 0,
    delayMs: 5,
    duplicateRate: 1,
    reorderRate: 1,
    reorderWithinMs: 0,
    corruptRate: 1,
    bytesPerSecond: 100_000,
  };

  const storm = network.link(options);
  network.submit(frame(1), 0);
  network.submit(frame(2, { kind: 'heartbeat' }), 0);
  network.submit(frame(3, { source: 'n3' }), 0);
  const [early, late] = [network.due(4), network.due(10)];
  storm.release();

  t.deepEqual(
    early.map((delivery) => delivery.frame.payload),
    [2, 3],
  );
  // 1 ms for 100 bytes, then 5 ms; the copy leaves a ms later.
  t.deepEqual(
    late.map(({ dueMs, isCopy, corruption }) => [dueMs, isCopy, corruption !== undefined]),
    [
      [6, false, true],
      [7, true, true],
    ],
  );
  t.false(storm.isInstalled);
  t.is(cleanLinks(network).length, 12);
});

test('link() with one invalid option throws and installs nothing', (t) => {
  const network = createNetwork();

  t.throws(() => network.link({ lossRate: 0.5, delayMs: -1 }), { code: 'RAFT_INVALID_OPTION' });
  t.throws(() => network.link({ lossRate: 0.5, between: { to: 'n9' } }), {
    code: 'RAFT_UNKNOWN_NODE',
  });

  t.is(cleanLinks(network).length, 12);
});

const invalid: [string, unknown, string][] = [
  ['a number instead of an object', 7, 'rule'],
  ['no effect', {}, 'rule.effect'],
  ['an effect that does not exist', { effect: { kind: 'explode' } }, 'rule.effect.kind'],
  ['a rate above 1', { effect: { kind: 'drop', rate: 1.5 } }, 'rule.effect.rate'],
  ['a negative rate', { effect: { kind: 'corrupt', rate: -0.1 } }, 'rule.effect.rate'],
  ['a rate that is not a number', { effect: { kind: 'drop', rate: '1' } }, 'rule.effect.rate'],
  ['no delay', { effect: { kind: 'delay' } }, 'rule.effect.delay'],
  [
    'a fractional number of copies',
    { effect: { kind: 'duplicate', copies: 0.5 } },
    'rule.effect.copies',
  ],
  ['101 copies', { effect: { kind: 'duplicate', copies: 101 } }, 'rule.effect.copies'],
  ['no withinMs', { effect: { kind: 'reorder' } }, 'rule.effect.withinMs'],
  [
    'a bandwidth of 0',
    { effect: { kind: 'throttle', bytesPerSecond: 0 } },
    'rule.effect.bytesPerSecond',
  ],
  [
    'a queue size of 0',
    { effect: { kind: 'throttle', bytesPerSecond: 1, queueBytesMax: 0 } },
    'rule.effect.queueBytesMax',
  ],
  ['kinds that are not a list', { effect: drop, kinds: 'heartbeat' }, 'rule.kinds'],
  ['a negative skip', { effect: drop, skip: -1 }, 'rule.skip'],
  ['a fractional limit', { effect: drop, limit: 1.5 }, 'rule.limit'],
  ['a between option that selects no links', { effect: drop, between: 'clients' }, 'rule.between'],
  ['an endpoint that is not an id', { effect: drop, between: { from: 7 } }, 'rule.between.from'],
  [
    'a link to itself',
    { effect: drop, between: [{ source: 'n1', destination: 'n1' }] },
    'rule.between',
  ],
];

for (const [what, rule, option] of invalid) {
  test(`a rule with ${what} is rejected, and the error names ${option}`, (t) => {
    const network = createNetwork();

    const error = t.throws(() => network.install(rule as Rule));

    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } });
    t.is(cleanLinks(network).length, 12);
  });
}

test('a rule for an unknown endpoint is rejected with RAFT_UNKNOWN_NODE', (t) => {
  const network = createNetwork();
  const linkSets: Between[] = [
    { from: 'n9' },
    { to: ['n1', 'n9'] },
    [{ source: 'n9', destination: 'n1' }],
  ];

  for (const between of linkSets) {
    const error = t.throws(() => network.install({ effect: drop, between }), {
      code: 'RAFT_UNKNOWN_NODE',
    });
    t.regex(error.message, /'n9'.*n1, n2, n3, c1/);
  }
});

test("a rule with its own seed makes the same random choices whatever the network's seed", (t) => {
  const survivorsIn = (seed: number, own: Pick<Rule, 'seed'>): number[] => {
    const network = createNetwork({ seed });
    network.install({ effect: { kind: 'drop', rate: 0.5 }, ...own });
    submitAll(network, [1, 50]);
    return arrived(network, 0);
  };

  t.deepEqual(survivorsIn(1, { seed: 7 }), survivorsIn(2, { seed: 7 }));
  t.notDeepEqual(survivorsIn(1, { seed: 7 }), survivorsIn(1, { seed: 8 }));
  t.notDeepEqual(survivorsIn(1, {}), survivorsIn(2, {}));
});

test('a rule with a content filter affects and counts only messages whose content matches', (t) => {
  const network = createNetwork();
  network.install({ effect: drop, content: { term: 2 }, limit: 1 });

  network.submit(frame(0), 0);
  for (const [at, term] of [1, 2, 2].entries()) {
    network.submit(frame(at + 1, { content: () => ({ term }) }), 0);
  }

  t.deepEqual(arrived(network, 0), [0, 1, 3]);
});
