/**
 * Tests the counter and rate limiter recipes from the documentation under simulated faults. Each
 * call must be counted exactly once.
 */
import assert from 'node:assert/strict';
import { seedsOf } from '../../../support/seeds.ts';
import { sized } from '../../../support/soak.ts';
import { simulateEach } from '../many-seeds.ts';
import { functionOf, runFile } from './recipe-code.ts';

const seeds = seedsOf('simulated programs', { quick: 10, full: 2_000 });

/** Starts the server on a store. Resolves to a function that visits it, always in one session. */
async function serve(store): Promise<() => Promise<string>> {
  let handle: (request: object, response: object) => void;
  await runFile('server.mjs', {
    randomUUID: () => 'ann',
    openStore: () => store,
    createServer: (handler) => {
      handle = handler;
      return { listen() {} };
    },
    process: { env: {}, once() {} },
  });
  const request = { url: '/', headers: { cookie: 'session=ann' } };
  return () =>
    new Promise((end) => handle(request, { setHeader() {}, writeHead: () => ({ end }), end }));
}

sized('the HTTP server counts every visit that it responds to, under faults @slow', async (t) => {
  const result = await simulateEach({ seeds, retry: true }, async (sim) => {
    const start = Date.now();
    const pages = await sim.run('server', async (store) => {
      const visit = await serve(store);
      return [...(await Promise.all([visit(), visit()])), await visit()];
    });

    const numbers = (word) => pages.map((page) => new RegExp(`\\d+(?= ${word})`).exec(page)?.[0]);
    assert.equal(numbers('hits').sort().join(), '1,2,3');
    // A pause may outlast the session.
    if (Date.now() - start < 1_800_000) assert.equal(numbers('visits').sort().join(), '1,2,3');
  });

  t.is(result.seeds, seeds.length);
});

/** Makes two calls on each of two clients. */
async function responsesOf(sim, callOf): Promise<unknown[]> {
  const work = async (store) => {
    const call = await callOf(store);
    return [await call(), await call()];
  };
  return (await Promise.all(['a', 'b'].map((name) => sim.run(name, work)))).flat();
}

sized('the thread pool example counts every visit exactly once, under faults @slow', async (t) => {
  const result = await simulateEach({ seeds, retry: true }, async (sim) => {
    const counts = await responsesOf(sim, async (store) => {
      const countVisit = await runFile('visit.mjs', { connect: () => store });
      return () => countVisit('/');
    });

    assert.deepEqual([counts.sort(), await sim.cluster.get('hits/')], [[1, 2, 3, 4], 4]);
  });

  t.is(result.seeds, seeds.length);
});

sized(
  'the rate limiter never allows more calls per minute than its limit, under faults @slow',
  async (t) => {
    const isAllowed = functionOf('isAllowed');

    const result = await simulateEach({ seeds, retry: true }, async (sim) => {
      const start = Date.now();
      const responses = await responsesOf(sim, (store) => () => isAllowed(store, '10.0.0.1', 2));

      const minutes = 1 + Math.floor((Date.now() - start) / 60_000);
      const allowed = responses.filter(Boolean).length;
      assert.ok(
        allowed <= 2 * minutes && responses.length - allowed <= 2,
        `the answers ${responses}`,
      );
    });

    t.is(result.seeds, seeds.length);
  },
);
