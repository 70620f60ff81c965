/** Tests the order of one client's writes with `retry: true`, under network faults and crashes. */

import { Prng } from '../../../src/base/prng.ts';
import { EmbeddedClient } from '../../../src/client/embedded-client.ts';
import { SimClient } from '../../../src/lab/sim/client.ts';
import { SimulatedCluster } from '../../../src/lab/sim/cluster.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';
import { usualOptions } from '../simulated.ts';

/** Resolves to what 120 increments of one key return, which begin within a second. */
async function sumsOf(seed: number): Promise<number[]> {
  const prng = new Prng(seed);
  const nodes = ['n1', 'n2', 'n3'];
  // The timeout is so short that without `retry`, no call would survive a fault.
  const options = { ...usualOptions, requestTimeoutMs: 20 };
  const world = new SimulatedCluster({ seed, nodes, clients: 0, clientsMax: 1, options });
  const limits = { retry: true, batchMax: prng.pick([1, 3, 512]), outstandingMax: 8 };
  const own = { isMain: false, isNamed: true, limits };
  const client = world.addClient('app', (self) => new SimClient(world, self, own));
  for (const node of world.nodes) node.start();
  const store = new EmbeddedClient(client.store);
  const sums: Promise<number>[] = [];
  const soon = (action: () => unknown): unknown => world.time.setTimer(prng.next() * 1_000, action);
  const add = (): unknown => sums.push(store.increment('n'));
  for (let count = 0; count < 120; count += 1) soon(() => client.do(add));
  const links = [
    { from: 'app', to: 'nodes' },
    { from: 'nodes', to: 'app' },
  ].map((between) => world.link({ between, ...prng.pick(faults) }));
  for (let count = 0; count < 3; count += 1) {
    soon(() => world.restart([world.status().leaderId ?? prng.pick(nodes)]));
    soon(() => world.transferLeadership(prng.pick(nodes)));
  }

  await world.runUntil(2_000);
  for (const link of links) link.release();
  await world.runUntil(5_000);
  store.stop();
  world.discard();
  if (world.violation) throw new Error(world.violation.text);
  return await Promise.all(sums);
}

const faults = [
  { lossRate: 0.2 },
  { reorderRate: 0.5, reorderWithinMs: 60 },
  { duplicateRate: 0.3, lossRate: 0.05 },
];

sized(
  'with retry, each write is applied once and in call order, despite lost messages and leader changes @slow',
  async (t) => {
    const wanted = Array.from({ length: 120 }, (_, at) => at + 1);

    for (const seed of seedsOf('order of writes', { quick: 2, full: 300 })) {
      t.deepEqual(await sumsOf(seed), wanted, `seed ${seed}`);
    }
  },
);
