/**
 * Tests `cutOffClients()`, which determines the clients that network faults completely prevent from
 * reaching a working cluster. A rule injects a fault into the frames that it matches.
 */
import test from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { Network } from '../../src/network/network.ts';
import { cutLinks, type PartitionShape } from '../../src/network/partition.ts';
import { cutOffClients } from '../../src/network/reachability.ts';
import type { Rule } from '../../src/network/rule.ts';

const nodes = ['n1', 'n2', 'n3'];
const clients = ['a', 'b'];
const between = { from: 'a', to: 'nodes' };
const cut = (from: string, to: string[]): PartitionShape => ({ kind: 'one-way', from, to });

type Case = readonly [
  what: string,
  faults: (PartitionShape | Rule)[],
  ids: string[],
  down?: string,
];

const cases: readonly Case[] = [
  ['is isolated', [{ kind: 'isolate', nodes: 'a' }], ['a']],
  [
    'is in a partition group without nodes',
    [{ kind: 'symmetric', groups: [['a', 'b']] }],
    ['a', 'b'],
  ],
  ['cannot send', [{ kind: 'one-way', from: 'a' }], ['a']],
  ['cannot receive', [{ kind: 'one-way', to: 'b' }], ['b']],
  [
    'is in a minority with the old leader',
    [{ kind: 'majority-minority', minority: ['leader', 'a'] }],
    ['a'],
  ],
  ['is on the majority side', [{ kind: 'symmetric', groups: ['n1', ['n2', 'n3', 'a']] }], []],
  ['reaches one follower', [cut('a', ['n1', 'n2'])], []],
  ['reaches only a dead node', [cut('a', ['n1', 'n2'])], ['a'], 'n3'],
  [
    'reaches only a node that the leader cannot reach',
    [cut('a', ['n1', 'n2']), cut('n1', ['n3'])],
    ['a'],
  ],
  ['reaches nodes that have no majority', [{ kind: 'isolate', nodes: 'all' }], []],
  ['loses every frame', [{ between, effect: { kind: 'drop' } }], ['a']],
  ['has every frame held', [{ between, effect: { kind: 'hold' } }], ['a']],
  ['has every frame corrupted', [{ between, effect: { kind: 'corrupt' } }], ['a']],
  ['loses most frames', [{ between, effect: { kind: 'drop', rate: 0.99 } }], []],
  ['loses one frame', [{ between, effect: { kind: 'drop' }, limit: 1 }], []],
  ['loses only writes', [{ between, effect: { kind: 'drop' }, kinds: ['write'] }], []],
];

for (const [what, faults, ids, down] of cases) {
  test(`a client that ${what} is ${ids.length > 0 ? '' : 'not '}cut off`, (t) => {
    const network = new Network({ nodes, clients, seed: 1 });
    const context = { nodes, clients, leaderId: 'n1', prng: new Prng(1) };

    for (const fault of faults) {
      if ('effect' in fault) network.install(fault);
      else network.partition(cutLinks(fault, context));
    }

    const running = nodes.filter((id) => id !== down);
    const isBlocked = network.isBlocked.bind(network);
    t.deepEqual([...cutOffClients(clients, { ...context, running, isBlocked })], ids);
  });
}

test('a drop rule that lets its first frames pass (skip) marks the link as blocked, and calls onChange, only once they have passed', (t) => {
  const seen: boolean[] = [];
  const onChange = (): void => void seen.push(network.isBlocked('a', 'n1'));
  const network: Network<undefined> = new Network({ nodes, clients, seed: 1, onChange });
  network.install({ between, effect: { kind: 'drop' }, skip: 1 });
  const frame = { source: 'a', destination: 'n1', kind: 'read', byteLength: 1, payload: undefined };

  for (let sent = 0; sent < 3; sent += 1) network.submit(frame, 0);

  t.deepEqual(seen, [false, true]);
});
