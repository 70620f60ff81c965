/**
 * Tests the HTML page that `simulate()` writes for a failed seed, in a browser. The page shows each
 * client's calls in a separate lane.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { failureOf } from '../lab/test/programs.ts';
import { directoryOf } from '../support/directory.ts';
import { pageOfFile, withBrowser } from './browser.ts';

const open = pageOfFile();

withBrowser(
  'the page opens with the latest calls in the client lanes, escapes HTML, and can show earlier rows',
  async (t) => {
    const file = join(directoryOf(t), 'failure.html');
    const markup = '<img src=x>';
    await failureOf({ page: file, faults: 'none' }, async (sim) => {
      for (let at = 0; at < 400; at += 1) await sim.cluster.get(`early/${at}`);
      await sim.run(markup, async (store) => {
        await store.atomic().set('x', 1).set(markup, 2).commit();
        await store.transaction((tx) => tx.set('inside', 3));
        sim.pause(markup, { forMs: 10 });
      });
      throw new Error(markup);
    });
    const page = await open(t, { viewport: { width: 390, height: 800 } });

    await page.goto(pathToFileURL(file).href);

    const lanes = page.locator('#lanes');
    const text = String(await lanes.textContent());
    t.regex(text, /\[set\('x', 1\); set\('<img src=x>', 2\)\].*\[set\('inside', 3\)\].*is paused/);
    t.is(await page.locator('img').count(), 0);
    t.is(await page.evaluate('document.documentElement.scrollWidth'), 390);
    const [above, below] = [await lanes.boundingBox(), await page.locator('#ring').boundingBox()];
    t.true(above.y < below.y);
    t.false(text.includes("'early/0'"));
    await page.getByRole('button', { name: 'Show earlier rows' }).click();
    await lanes.getByText("get('early/0')").waitFor();
  },
);

withBrowser(
  'the page marks duplicate writes, shows a lock by name and token, and formats all times the same way',
  async (t) => {
    const file = join(directoryOf(t), 'failure.html');
    await failureOf({ page: file, faults: 'none' }, async (sim) => {
      await sleep(40 * 3_600_000);
      for (const name of ['ann', 'bob']) {
        await sim.run(name, async (store) => {
          await store.withLock('cron', (locked) => locked.set('a', 1, { once: 'set' }));
          await store.atomic().set('b', 1).commit({ once: 'commit' });
          await store.transaction(() => 'receipt', {
            once: { key: 'transaction', fingerprint: null },
          });
        });
      }
      throw new Error('wrong');
    });
    const page = await open(t, { viewport: { width: 390, height: 800 } });

    await page.goto(pathToFileURL(file).href);

    const repeats = page.locator('.card.is-repeat');
    t.deepEqual(await repeats.locator('.lane').allTextContents(), ['bob', 'bob', 'bob']);
    t.deepEqual(await repeats.locator('.result').allTextContents(), [
      '→ duplicate, nothing changed',
      '→ duplicate, nothing changed',
      "→ 'receipt' (duplicate, nothing changed)",
    ]);
    await page.locator('#events').getByText("'receipt' (duplicate, nothing changed)").waitFor();
    t.regex(await page.locator('#lanes').textContent(), /lock: \[ { name: 'cron', token: \d+ } \]/);
    for (const id of ['#lanes', '#events', '#moment']) {
      t.regex(await page.locator(id).textContent(), /1 d 16 h 0\.\d+ s/, id);
    }
    t.is(await page.evaluate('document.documentElement.scrollWidth'), 390);
  },
);
