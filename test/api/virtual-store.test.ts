/**
 * Tests the real client and nodes on one thread and in virtual time. It runs the API tests that
 * every kind of store must pass (`suite.ts`).
 */
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { EmbeddedClient } from '../../src/client/embedded-client.ts';
import { SimulatedCluster } from '../../src/lab/sim/cluster.ts';
import { usualOptions } from '../client/simulated.ts';
import { slow } from '../support/slow.ts';
import { testStore } from './suite.ts';

const cluster = new SimulatedCluster({
  seed: 1,
  nodes: ['n1', 'n2', 'n3'],
  clients: 1,
  options: { ...usualOptions, requestTimeoutMs: 5_000 },
});

let isOver = false;

/** Advances virtual time whenever a timer is due, until the tests have finished. */
async function live(): Promise<void> {
  for (const node of cluster.nodes) node.start();
  while (!isOver) {
    const endMs = cluster.time.nowMs() + 10;
    while (cluster.time.nowMs() < endMs && (await cluster.step()));
    await setImmediate();
  }
  cluster.discard();
}

// AVA runs no hooks if no test is selected, so start the cluster in a hook too.
let life: Promise<void> | undefined;
test.before(() => {
  life = live();
});
test.after.always(async () => {
  isOver = true;
  await life;
  if (cluster.violation) throw new Error(cluster.violation.text);
});

const [client] = cluster.clients;
if (client === undefined) throw new Error('the cluster has a client');

testStore('virtual time', {
  open: async () => new EmbeddedClient(client.store),
  supports: {
    peek: true,
    anyValue: true,
    namedWrites: true,
    visibleRevisions: true,
    operationsMax: 1_024,
    ttlMsMin: 50,
    clock: cluster.time,
  },
  register: slow(),
});
