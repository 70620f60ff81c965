/**
 * Tests that clients whose transactions all read and write one key get a fair share of the commits,
 * however fast each of them is.
 */
import { outside } from '../../../src/api/call-context.ts';
import { SimulatedCluster } from '../../../src/lab/sim/cluster.ts';
import { soak, test } from '../../support/soak.ts';
import { usualOptions } from '../simulated.ts';

/**
 * Counts each client's commits within `ms`. The transactions of the `slow` clients take an extra
 * round trip.
 */
async function commitsOf(clients: number, inFlight: number, ms: number, slow: number[] = []) {
  const options = { ...usualOptions, latencyMs: { minMs: 0.2, maxMs: 0.5 } };
  const cluster = new SimulatedCluster({ seed: 1, nodes: ['n1'], clients, options });
  for (const node of cluster.nodes) node.start();
  const { time } = cluster;
  const counts = Array(clients).fill(0);
  const seen: number[] = [];
  let running = 0;
  for (const [at, { store }] of cluster.clients.entries()) {
    const add = async (tx) => {
      const count = (await tx.get('n')) ?? 0;
      if (slow.includes(at)) await outside(() => store.readIndex());
      tx.set('n', count + 1);
      return count;
    };
    const work = async () => {
      await store.set(`ready/${at}`, true);
      const endMs = time.nowMs() + ms;
      while (time.nowMs() < endMs) {
        seen.push(await store.transaction(add));
        if (time.nowMs() < endMs) counts[at] += 1;
      }
      running -= 1;
    };
    for (let call = 0; call < inFlight; call += 1, running += 1) void work();
  }
  cluster.requestFlush();
  while (running > 0 && (await cluster.step()));
  cluster.discard();
  return { counts, isExact: seen.sort((a, b) => a - b).every((count, at) => count === at) };
}

test('a slow client is not starved by one that never pauses between transactions @slow', async (t) => {
  const { counts, isExact } = await commitsOf(2, 2, 300, [1]);

  t.true(isExact);
  t.true(Math.min(...counts) >= 16, `${counts}`);
});

soak(
  "four clients, one of them slow, commit at similar rates and reach 70% of a single client's throughput",
  async (t) => {
    const [alone] = (await commitsOf(1, 1, 2_000)).counts;

    const { counts, isExact } = await commitsOf(4, 8, 2_000, [3]);

    t.true(isExact);
    t.true(Math.min(...counts) >= 0.7 * Math.max(...counts), `${counts}`);
    t.true(counts.reduce((a, b) => a + b) >= 0.7 * alone, `${counts} against ${alone}`);
  },
);

soak(
  'four clients commit at similar rates even if one is faster than all the others',
  async (t) => {
    const { counts, isExact } = await commitsOf(4, 8, 2_000, [1, 2, 3]);

    t.true(isExact);
    t.true(Math.min(...counts) >= 0.7 * Math.max(...counts), `${counts}`);
  },
);
