/**
 * Tests applications that use a cache under `simulate`, as a user would test them. A load is a call
 * of the function passed to `getOrLoad()`.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openCache } from '../../../src/features/cache/index.ts';
import { lanesOf } from '../../../src/lab/recording/lanes.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { failureOf } from '../../lab/test/programs.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

const quickly = { seed: 1, faults: 'none', shrink: false };
const pagesOf = (store, options = {}) => openCache(store, 'pages', { bytesMax: 4_000, ...options });

/**
 * Two processes read cached pages that show a price, while a third raises it. Resolves to their
 * reads.
 */
function shop(sim): Promise<unknown[]> {
  const read = async (store) => {
    const [pages, seen] = [pagesOf(store), []];
    for (let turn = 0; turn < 6; turn += 1) {
      const least = await store.get('price');
      const load = async () => ({ price: await store.get('price'), text: 'x'.repeat(300) });
      const { price = 0 } = await pages.getOrLoad(`/${turn % 4}`, load, { tags: ['price'] });
      assert.ok(price >= (least ?? 0), 'a page is older than the price');
      seen.push([Date.now(), price]);
    }
    return seen;
  };
  const raise = async (store) => {
    const pages = pagesOf(store);
    for (const price of [1, 2, 3]) {
      await sleep(15);
      await store.transaction(async (tx) => {
        tx.set('price', price);
        await pages.invalidate('price', { tx });
      });
    }
  };
  return Promise.all([sim.run('a', read), sim.run('b', read), sim.run('admin', raise)]);
}

soak(
  'under all faults, a seeded simulation with a cache terminates and is exactly reproducible',
  async (t) => {
    for (let seed = 1; seed <= 4; seed += 1) {
      const runs = [];

      await simulate({ seed, retry: true, checkRepeat: true }, async (sim) => {
        runs.push(await shop(sim));
      });

      // `simulate` first makes an extra run to find out which calls the program makes.
      t.is(runs.length, 3);
      t.deepEqual(runs[1], runs[2]);
    }
  },
);

soak(
  'loadWaitMs and storeWaitMs expire in virtual time, even if no other timer is pending',
  async (t) => {
    await simulate(quickly, (sim) =>
      sim.run('a', async (store) => {
        const pages = pagesOf(store, { loadWaitMs: 60_000, storeWaitMs: 2_000 });
        const eighths = async (key: string, ms: number) => {
          const startMs = Date.now();
          await pages.getOrLoad(key, () => 1);
          return Math.floor((8 * (Date.now() - startMs)) / ms);
        };
        await new Promise((began) => pages.getOrLoad('k', () => new Promise(() => began())));

        t.true([8, 9].includes(await eighths('k', 60_000)));
        sim.cutOff('a');
        t.true([8, 9].includes(await eighths('other', 2_000)));
      }),
    );
  },
);

soak(
  "a cache's background timers do not prevent RAFT_SIMULATION_STUCK for a stuck application",
  async (t) => {
    const { cause, message } = await failureOf({ ...quickly, stepsMax: 20_000 }, (sim) =>
      sim.run('a', async (store) => {
        const pages = pagesOf(store);
        await pages.set('k', 1);
        await pages.get('k');
        await pages.getOrLoad('/', () => new Promise(() => {}));
      }),
    );

    t.is(cause.code, 'RAFT_SIMULATION_STUCK');
    t.regex(message, /pages\.getOrLoad\('\/'\)/);
    t.notRegex(message, /balsa-cache/);
  },
);

test("the HTML report of a failed seed shows the cache calls, but not the cache's internal keys", async (t) => {
  const page = join(directoryOf(t), 'page.html');

  await failureOf({ ...quickly, page }, async (sim) => {
    await sim.run('a', async (store) => {
      const pages = pagesOf(store);
      await pages.getOrLoad('/', () => store.get('price').then(String), { tags: ['price'] });
      await store.transaction(async (tx) => {
        tx.set('price', 2);
        await pages.invalidate('price', { tx });
      });
      await pages.get('/');
      await sleep(2_000);
      await pages.stats();
      await pages.clear();
    });
    assert.fail();
  });

  const data = /id="data">(.*?)<\/script>/s.exec(readFileSync(page, 'utf8'))[1];
  const { rows } = lanesOf(JSON.parse(data).recording.events);
  t.deepEqual(
    rows.filter(({ lane, kind }) => lane === 0 && kind !== 'response').map(({ text }) => text),
    [
      "pages.getOrLoad('/', { tags: [ 'price' ] })",
      "get('price')",
      "pages.invalidate('price', { tx: '…' })",
      "transaction() [set('price', 2)]",
      "pages.get('/')",
      'pages.stats()',
      'pages.clear()',
    ],
  );
  // The log of a node shows the prefix that `clear` has deleted.
  t.notRegex(data, /balsa-cache\/v1\/pages\/\w/);
});

test('callers in many processes wait for at most two loads, even if each load throws', async (t) => {
  const loadMs = 5_000;
  const load = async (): Promise<never> => {
    await sleep(loadMs);
    throw new Error('by design');
  };
  const loadsWaitedFor = async (store): Promise<number> => {
    const beganMs = Date.now();
    await assert.rejects(pagesOf(store).getOrLoad('/', load), { message: 'by design' });
    return Math.floor((Date.now() - beganMs) / loadMs);
  };
  let counts: number[];

  await simulate(quickly, async (sim) => {
    counts = await Promise.all([...'abcde'].map((name) => sim.run(name, loadsWaitedFor)));
  });

  t.deepEqual(counts.toSorted(), [1, 2, 2, 2, 2]);
});
