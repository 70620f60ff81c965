/**
 * Tests changing data in a browser, through the dashboard's console and its Store view. Each test
 * checks both what the page shows and what the store holds afterwards.
 */
import { Readable } from 'node:stream';
import type { ExecutionContext } from 'ava';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { openCache } from '../../src/features/cache/index.ts';
import { openQueue } from '../../src/features/queue/index.ts';
import { type Cluster, createCluster } from '../../src/index.ts';
import { type DashboardOptions, dashboard } from '../../src/lab/live/index.ts';
import { until } from '../support/until.ts';
import { pageOfFile, withBrowser } from './browser.ts';

const open = pageOfFile();
const hourMs = 3_600_000;

async function show(
  t: ExecutionContext,
  view: 'nodes' | 'store',
  { access = 'control', ...look }: BrowserContextOptions & Pick<DashboardOptions, 'access'> = {},
): Promise<{ cluster: Cluster; page: Page }> {
  const cluster = await createCluster({ size: 1, threads: 0 });
  t.teardown(() => cluster.close());
  const page = await open(t, look);
  await page.goto(`${(await dashboard(cluster, { access })).url}#${view}-view`);
  return { cluster, page };
}

/** Runs a line in the console, and returns its output. An error begins with `refused: `. */
async function run(page: Page, line: string): Promise<string> {
  await page.getByRole('textbox', { name: 'Command' }).fill(line);
  await page.keyboard.press('Enter');
  const response = page.locator('#responses .response').last().filter({ hasNotText: /^…$/ });
  return response.evaluate(
    (one) => `${one.classList.contains('refused') ? 'refused: ' : ''}${one.textContent}`,
  );
}

function button(page: Page, name: string) {
  return page.getByRole('button', { name, exact: true });
}

async function edit(page: Page, key: string, text: string): Promise<void> {
  await button(page, `Edit ${key}`).click();
  await page.getByRole('textbox', { name: /^Value/ }).fill(text);
}

async function save(page: Page): Promise<void> {
  await button(page, 'Save').click();
  await page.getByRole('dialog').waitFor({ state: 'hidden' });
}

withBrowser('the console points to the mistake in mistyped JSON, and stores nothing', async (t) => {
  const { cluster, page } = await show(t, 'nodes');

  t.regex(await run(page, 'set x {a: 1}'), /^refused: .*character 2.*double quotes/);
  t.regex(await run(page, 'set x [1, 2,]'), /^refused: .*character 6.*trailing comma/);
  t.false(await cluster.has('x'));
  t.regex(await run(page, 'set x paid'), /^OK/);
  t.is(await cluster.get('x'), 'paid');
});

withBrowser(
  'the console rejects an integer above 2^53, and suggests a notation that stores it exactly',
  async (t) => {
    const { cluster, page } = await show(t, 'nodes');

    t.regex(await run(page, 'set x {"id": 9007199254740993}'), /^refused: .*9007199254740992/);
    const refusal = await run(page, 'set x 9007199254740993');
    t.false(await cluster.has('x'));
    t.regex(await run(page, `set x ${/{"\$balsa".*}/.exec(refusal)?.[0]}`), /^OK/);
    t.is(await cluster.get('x'), 9007199254740993n);
  },
);

withBrowser('the console accepts a key with spaces only if it is quoted', async (t) => {
  const { cluster, page } = await show(t, 'nodes');

  t.regex(await run(page, 'set my key 5'), /^refused: .*ambiguous/);
  t.regex(await run(page, 'set "my key" 5'), /^OK/);
  t.regex(await run(page, "set 'your key' 6"), /^OK/);
  t.deepEqual(await Readable.from(cluster.keys()).toArray(), ['my key', 'your key']);
});

withBrowser('overwriting a key in the console keeps its TTL', async (t) => {
  const { cluster, page } = await show(t, 'nodes');
  await cluster.set('session', 1, { ttlMs: hourMs });
  const before = await cluster.ttl('session');

  t.regex(await run(page, 'set session 2'), /^OK/);
  t.true((await cluster.ttl('session')) <= before);
});

withBrowser(
  'the console does not allow deleting the internal keys of a queue or a cache',
  async (t) => {
    const { cluster, page } = await show(t, 'nodes');
    await openQueue(cluster, 'mails').add(1);
    await openCache(cluster, 'pages', { bytesMax: 2 ** 20 }).set('a', 1);
    const [job] = await Readable.from(cluster.keys({ prefix: 'balsa-queue/' })).toArray();
    const [cached] = await Readable.from(cluster.keys({ prefix: 'balsa-cache/' })).toArray();

    t.regex(await run(page, `delete ${JSON.stringify(job)}`), /^refused: .*Queues panel/);
    t.regex(await run(page, `delete ${JSON.stringify(cached)}`), /^refused: .*Caches panel/);
    t.deepEqual([await cluster.has(job), await cluster.has(cached)], [true, true]);
  },
);

withBrowser('the console shows a Map and NaN as the Store view does', async (t) => {
  const { cluster, page } = await show(t, 'nodes');
  await cluster.set('map', new Map([['a', 1]]));
  await cluster.set('nan', Number.NaN);

  const shown = [await run(page, 'get map'), await run(page, 'get nan')];
  t.deepEqual(shown, ["Map(1) { 'a' => 1 }", 'NaN']);
  await button(page, 'Store').click();
  for (const text of shown) await button(page, text).waitFor();
});

withBrowser(
  'an edited value keeps its type, and the key keeps its TTL unless the expiry is changed too',
  async (t) => {
    const { cluster, page } = await show(t, 'store');
    await cluster.set('code', '17', { ttlMs: hourMs });
    const before = await cluster.ttl('code');

    await edit(page, 'code', '18');
    await save(page);
    t.is(await cluster.get('code'), '18');
    t.true((await cluster.ttl('code')) <= before);

    await edit(page, 'code', '19');
    await page.getByLabel('Expiry').selectOption('Expire after…');
    await page.getByLabel('Seconds').fill('86400');
    await save(page);
    const ttlMs = await cluster.ttl('code');
    t.true(ttlMs > hourMs && ttlMs <= 24 * hourMs);

    await edit(page, 'code', '20');
    await page.getByLabel('Expiry').selectOption('Never expire');
    await save(page);
    t.deepEqual([await cluster.get('code'), await cluster.ttl('code')], ['20', Infinity]);
  },
);

withBrowser(
  'saving an edit after another client has changed the key reports a conflict',
  async (t) => {
    const { cluster, page } = await show(t, 'store');
    await cluster.set('stock', 1);
    const [value, problem] = [
      page.getByRole('textbox', { name: /^Value/ }),
      page.getByRole('alert'),
    ];

    await edit(page, 'stock', '2');
    await cluster.set('stock', 7);
    await button(page, 'Save').click();
    await problem.getByText(/has changed/).waitFor();
    t.deepEqual([await value.inputValue(), await cluster.get('stock')], ['2', 7]);

    await button(page, 'Reload').click();
    await problem.waitFor({ state: 'hidden' });
    t.is(await value.inputValue(), '7');
    await value.fill('8');
    await save(page);
    t.is(await cluster.get('stock'), 8);
  },
);

withBrowser('a value that cannot be represented as text opens read-only', async (t) => {
  const { cluster, page } = await show(t, 'store');
  await cluster.set('failure', new RangeError('far'));

  await button(page, 'Edit failure').click();
  await page.getByText(/read-only, because/).waitFor();

  t.false(await page.getByRole('textbox', { name: /^Value/ }).isEditable());
  t.false(await button(page, 'Save').isVisible());
});

withBrowser('the filter user/* lists the keys under user/', async (t) => {
  const { cluster, page } = await show(t, 'store', { access: 'read' });
  await cluster.setMany(Object.entries({ 'user/1': 1, other: 2 }));
  const keys = page.locator('#keys td:first-child');
  await keys.getByText('other').waitFor();

  await page.getByLabel('Key prefix').fill('user/*');
  await button(page, 'Filter').click();
  await keys.getByText('other').waitFor({ state: 'hidden' });

  t.deepEqual(await keys.allTextContents(), ['user/1']);
  t.false(await button(page, 'Edit user/1').isVisible());
});

withBrowser('a double click or a second Enter on Retry retries only one job', async (t) => {
  const { cluster, page } = await show(t, 'store');
  const queue = openQueue(cluster, 'mails');
  for (const id of ['a', 'b', 'c', 'd']) await queue.add(0, { id, attemptsMax: 1 });
  {
    await using _worker = queue.work(() => Promise.reject(new Error('no mailbox')));
    await until(async () => (await queue.counts()).failed === 4);
  }
  let orders = 0;
  page.on('request', (request) => (orders += Number(request.url().includes('/order'))));

  await button(page, 'Retry job d').click();
  await button(page, 'Retry job d').waitFor({ state: 'hidden' });
  // The second half of a slow double click lands on the job that has moved under the pointer.
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await button(page, 'Retry job c').dblclick();
  await button(page, 'Retry job c').waitFor({ state: 'hidden' });
  await button(page, 'Retry job b').focus();
  await Promise.all([page.keyboard.press('Enter'), page.keyboard.press('Enter')]);
  await button(page, 'Retry job b').waitFor({ state: 'hidden' });

  t.deepEqual([orders, (await queue.counts()).failed], [3, 1]);
  t.is(await page.locator('#store-result').textContent(), 'The job was queued to run.');
});

withBrowser('an error in the Store view disappears with the next action', async (t) => {
  const { cluster, page } = await show(t, 'store');
  await cluster.set('k', 1);
  page.on('dialog', (dialog) => void dialog.accept());
  await page.route(/\/order/, (route) => route.abort(), { times: 1 });
  await button(page, 'Delete k').click();
  await page.getByText('The dashboard server is not responding.').waitFor();

  await button(page, 'Filter').click();

  t.is(await page.locator('#store-result').textContent(), '');
});

withBrowser(
  'on a phone, every control of the Store view is at least 40 pixels wide and high',
  async (t) => {
    const { cluster, page } = await show(t, 'store', { viewport: { width: 360, height: 740 } });
    await cluster.set('user/1', 1);
    await openQueue(cluster, 'mails').add(1);
    await button(page, 'Pause queue mails').waitFor();
    await button(page, 'user/').waitFor();
    await edit(page, 'user/1', '2');

    const small = await page
      .locator('#store :is(button, input, select):visible')
      .evaluateAll((all) =>
        all
          .filter(({ offsetWidth, offsetHeight }) => Math.min(offsetWidth, offsetHeight) < 40)
          .map(({ outerHTML }) => outerHTML),
      );
    t.deepEqual(small, []);
  },
);
