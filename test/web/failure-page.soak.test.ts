/** The page of a failed seed, in a browser. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { directoryOf } from '../directory.js';
import { failureOf } from '../lab/test/programs.js';
import { pageOfFile, withBrowser } from './browser.js';

const open = pageOfFile();

withBrowser('the page opens on the lanes of the clients, and their text stays text', async (t) => {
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
  t.regex(text, /commit \[set 'x', 1; set '<img src=x>', 2\].*\[set 'inside', 3\].*is paused/);
  t.is(await page.locator('img').count(), 0);
  t.is(await page.evaluate('document.documentElement.scrollWidth'), 390);
  const [above, below] = [await lanes.boundingBox(), await page.locator('#ring').boundingBox()];
  t.true(above.y < below.y);
  t.false(text.includes("'early/0'"));
  await page.getByRole('button', { name: 'Show earlier rows' }).click();
  await lanes.getByText("get 'early/0'").waitFor();
});
