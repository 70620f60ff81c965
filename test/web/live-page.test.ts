/** The page of a live cluster, with its server. The page has the real nodes in its hands. */
import type { ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import type { Cluster } from '../../src/index.js';
import { dashboard } from '../../src/lab/live/index.js';
import { steadyCluster } from '../lab/live/steady-cluster.js';
import { pageOfFile, withBrowser } from './browser.js';

const open = pageOfFile();

/** A cluster with a leader, and its page. */
async function openLive(t: ExecutionContext): Promise<{ cluster: Cluster; page: Page }> {
  const cluster = await steadyCluster({ nodes: 5 });
  t.teardown(() => cluster.close());
  const { url } = await dashboard(cluster);
  const page = await open(t);
  await page.goto(url);
  await page.getByRole('heading', { name: /^n\d leads term \d+\.$/ }).waitFor();
  return { cluster, page };
}

function press(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name, exact: true }).click();
}

/** How much of the ring has the colour of a cut link. */
const cutPixels = `(() => {
  const canvas = document.querySelector('#ring canvas');
  const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
  const isRed = (_, at) => at % 4 === 0 && data[at] > 190 && data[at + 1] < 90;
  return data.filter(isRed).length;
})()`;

withBrowser('a click kills the leader, and the page shows the next one', async (t) => {
  const { cluster, page } = await openLive(t);
  const { leaderId: first, currentTerm } = cluster.status();

  await press(page, 'Crash the leader');
  await page.getByRole('button', { name: `${first} down` }).waitFor();
  const leader = page.getByRole('button', { name: /^n\d leader term \d+$/ });
  await leader.waitFor();

  const text = await leader.textContent();
  const [, next, term] = /^(n\d)leaderterm (\d+)$/.exec(text ?? '') ?? [];
  t.not(next, first);
  t.true(Number(term) > currentTerm);
  await page.getByRole('heading', { name: `${next} leads term ${term}.` }).waitFor();
});

withBrowser('a line across links cuts them, and the page shows it until they heal', async (t) => {
  const { cluster, page } = await openLive(t);
  t.is(await page.evaluate(cutPixels), 0);

  // Just below n1, at the top of the ring, from the left to the right.
  const ring = await page.locator('#ring').boundingBox();
  const n1 = await page.getByRole('button', { name: /^n1 \w+ term/ }).boundingBox();
  if (ring === null || n1 === null) return t.fail();
  const y = n1.y + n1.height + 4;
  await page.mouse.move(ring.x + 2, y);
  await page.mouse.down();
  await page.mouse.move(ring.x + ring.width - 2, y, { steps: 10 });
  await page.mouse.up();
  await page
    .getByRole('button', { name: /^Heal: / })
    .nth(3)
    .waitFor();

  t.is(cluster.faults.length, 4);
  await page.waitForFunction(`${cutPixels} > 0`);
  await press(page, 'Heal everything');
  await page
    .getByRole('button', { name: /^Heal: / })
    .first()
    .waitFor({ state: 'detached' });
  await page.waitForFunction(`${cutPixels} === 0`);
  t.is(cluster.faults.length, 0);
});

withBrowser('the keyboard alone cuts a link', async (t) => {
  const { cluster, page } = await openLive(t);

  await page.getByRole('button', { name: 'n3', exact: true }).press('Enter');
  await page.keyboard.press('Enter');

  await page.getByRole('button', { name: 'Heal: n1 is cut off from n3' }).waitFor();
  t.is(cluster.faults.length, 1);
});

withBrowser('the past of a live cluster can be seen, and Now leads back', async (t) => {
  const { cluster, page } = await openLive(t);
  const { leaderId, currentTerm } = cluster.status();
  const before = page.getByRole('heading', { name: `${leaderId} leads term ${currentTerm}.` });
  await press(page, 'Crash the leader');
  await before.waitFor({ state: 'detached' });

  await page.getByRole('slider', { name: 'Moment' }).press('Home');
  await before.waitFor();
  await press(page, 'Now');

  await before.waitFor({ state: 'detached' });
  t.not(cluster.status().leaderId, leaderId);
});

withBrowser('the console asks a node, and its answer stays text', async (t) => {
  const { cluster, page } = await openLive(t);
  const hostile = '<img src=x onerror=alert(1)>';
  await cluster.set('x', hostile);

  await page.getByRole('combobox', { name: 'Node' }).selectOption('n3');
  await page.getByRole('textbox', { name: 'Command' }).fill('get x');
  await press(page, 'Run');

  await page.getByRole('log').getByText(hostile).waitFor();
  await page.getByText('n3> get x').waitFor();
  t.is(await page.locator('img').count(), 0);
});

withBrowser('a watch at the console shows each change', async (t) => {
  const { cluster, page } = await openLive(t);
  await page.getByRole('textbox', { name: 'Command' }).fill('watch x');
  await press(page, 'Run');
  await page.getByRole('log').getByText('changes appear').waitFor();

  await cluster.set('x', 7);

  await t.notThrowsAsync(page.getByRole('button', { name: /watch x at n\d: x = 7/ }).waitFor());
});

withBrowser('the page tells whether what clients saw was linearizable', async (t) => {
  const { page } = await openLive(t);
  await press(page, 'Clients read and write');
  await page.locator('#calls').filter({ hasNotText: /^0$/ }).waitFor();

  await press(page, 'Was the last minute linearizable?');

  await page
    .getByText(/^Yes: [\d,]+ calls?, all linearizable$/)
    .first()
    .waitFor();
  t.pass();
});

withBrowser('a lost connection is told, and the page connects again', async (t) => {
  const { page } = await openLive(t);
  let isRefused = true;
  await page.route('**/events?*', (route) => (isRefused ? route.abort() : route.continue()));

  // The browser has to connect anew, and cannot.
  await page.reload();
  await page.getByText('The connection is lost. Trying again…').waitFor();
  isRefused = false;

  await page.getByText('live', { exact: true }).waitFor();
  await page.getByRole('heading', { name: /^n\d leads term/ }).waitFor();
  t.pass();
});
