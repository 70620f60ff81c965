/** The view of the store, attached to real programs. */
import type { ExecutionContext } from 'ava';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { openAsOperator } from '../../src/cluster/shared/operator.js';
import { openQueue } from '../../src/queue/index.js';
import { lineWith, start } from '../cli/balsa.js';
import { kill, placeOf, runningCluster, startSharing } from '../cli/running/running.js';
import { until } from '../until.js';
import { pageOfFile, withBrowser } from './browser.js';

const open = pageOfFile();
const markup = '<img id="picture" src=x onerror="throw 1">';

async function attach(
  t: ExecutionContext,
  words: readonly string[],
  look: BrowserContextOptions = {},
): Promise<Page> {
  const running = start(['dashboard', '--data-dir', ...words]);
  t.teardown(() => kill(running.process));
  const [url = ''] = /http:\S+/.exec(await lineWith(running, 'See the cluster at ')) ?? [];
  const page = await open(t, look);
  await page.goto(url);
  await page.getByRole('heading', { name: /^Process \d+ hosts/ }).waitFor();
  return page;
}

/** A program with markup in a key, a value, a lock, a queue, a job and its error. */
async function shop(t: ExecutionContext) {
  const { cluster, dataDir } = await runningCluster(t);
  await cluster.set(`${markup}/\u202e${'k'.repeat(900)}`, markup, { ttlMs: 7_230_000 });
  const lock = await cluster.lock(markup);
  const queue = openQueue(cluster, markup);
  for (const id of [`a${markup}`, 'b']) await queue.add(markup, { id, attemptsMax: 1 });
  await using _worker = queue.work(() => Promise.reject(new Error(markup)));
  await until(async () => (await queue.counts()).failed === 2);
  return { cluster, dataDir, lock, queue };
}

function isHosted(dataDir: string): Promise<boolean> {
  const closed = openAsOperator(dataDir, { mayHost: false }).then((operator) => operator.close());
  return closed.then(() => true).catch(() => false);
}

function rowsOf(page: Page, table: string): Promise<string[][]> {
  return page
    .locator(`#${table} tbody tr`)
    .evaluateAll((rows) => rows.map(({ cells }) => [...cells].map((cell) => cell.textContent)));
}

async function untilFilled(page: Page): Promise<void> {
  for (const id of ['space', 'queues', 'jobs', 'locks', 'prefixes', 'keys']) {
    await page.locator(`#${id} tbody tr`).first().waitFor();
  }
}

withBrowser(
  'an attached page opens on the store, shows text as text, and only looks',
  async (t) => {
    const page = await attach(t, [(await shop(t)).dataDir]);
    await untilFilled(page);

    const [[key, value, , ttl]] = await rowsOf(page, 'keys');
    t.true(key.startsWith(`${markup}/\\u{202e}kkk`));
    t.deepEqual([value, ttl], [`'${markup}'`, '2 h']);
    t.like(await rowsOf(page, 'jobs'), [[`a${markup}`, `'${markup}'`, `Error: ${markup}`], ['b']]);
    t.like(await rowsOf(page, 'queues'), [[markup, '0', '0', '0', '2']]);
    t.like(await rowsOf(page, 'locks'), [[markup]]);
    t.like(await rowsOf(page, 'space'), [['Data'], ['Keys'], ['Memory of n1'], ['Disk of n1']]);
    await page
      .getByRole('button', { name: `Error: ${markup}` })
      .first()
      .click();
    t.regex(await page.getByRole('dialog').textContent(), /onerror.*\n +at /);
    t.is(await page.locator('#picture').count(), 0);
    t.is(await page.locator('#store .for-orders button:visible').count(), 0);
    t.false(await page.locator('#ring').isVisible());
  },
);

withBrowser('with --control, buttons retry, remove, delete and break', async (t) => {
  const { cluster, dataDir, lock, queue } = await shop(t);
  const page = await attach(t, [dataDir, '--control']);
  const press = async (name: RegExp, result: string): Promise<void> => {
    await page.getByRole('button', { name }).click();
    await page.getByRole('status').getByText(result).waitFor();
  };

  // A question that nobody answers counts as no.
  await page.getByRole('button', { name: /^Break the lock/ }).click();
  await press(/^Retry the job b/, 'The job waits again.');
  t.is((await cluster.locks()).length, 1);
  page.on('dialog', (dialog) => void dialog.accept());
  await press(/^Remove the job a/, 'The job is removed.');
  await press(/^Delete </, 'The key is deleted.');
  await press(/^Break the lock/, 'The lock is broken.');

  await page.getByText('No lock is held.').waitFor();
  await until(() => lock.signal.aborted);
  t.like(await queue.counts(), { waiting: 1, failed: 0 });
  t.is(await cluster.count({ prefix: '<' }), 0);
});

withBrowser('a click shows the beginning of a value whose parts refer to each other', async (t) => {
  const { cluster, dataDir } = await runningCluster(t);
  const team = Array.from({ length: 40 }, (_, at) => ({ name: `member ${at}`, knows: [] }));
  for (const member of team) member.knows = team.filter((other) => other !== member);
  await cluster.set('team', team);
  const page = await attach(t, [dataDir]);

  await page.getByRole('button', { name: /member 0/ }).click();
  const text = await page.getByRole('dialog').getByText('member 9').textContent();

  t.is(text.length, 100_001);
  t.regex(text, /^\[\n {2}<ref \*1> {\n {4}name: 'member 0',.*…$/s);
});

withBrowser('a prefix leads to its keys, which come in pages', async (t) => {
  const { cluster, dataDir } = await runningCluster(t);
  await cluster.setMany(Array.from({ length: 30 }, (_, at) => [`user/${10 + at}`, at]));
  await cluster.set('other', 1);
  const page = await attach(t, [dataDir]);
  const keys = page.locator('#store-keys');

  await page.getByRole('button', { name: 'user/', exact: true }).click();
  await keys.getByText('user/34').waitFor();
  await keys.getByRole('button', { name: 'Next' }).click();
  await keys.getByText('user/35').waitFor();

  t.is((await rowsOf(page, 'keys')).length, 5);
  t.true(await keys.getByRole('button', { name: 'Next' }).isDisabled());
  await page.getByRole('button', { name: 'Up' }).click();
  await keys.getByText('other').waitFor();
});

withBrowser(
  'processes, holders and waiters have their pids, and a takeover its time',
  async (t) => {
    const { dataDir } = placeOf(t);
    const first = await startSharing(t, dataDir);
    const [second, third] = [await startSharing(t, dataDir), await startSharing(t, dataDir)];
    await kill(first);
    // The page comes after the takeover, as a person does.
    await until(() => isHosted(dataDir));
    const page = await attach(t, [dataDir]);
    await page
      .locator('#locks')
      .getByText(/^1: \d+ shares/)
      .waitFor();
    await page.locator('#takeovers tbody tr').waitFor();

    const [host, guest, own] = await rowsOf(page, 'processes');
    const [[time, ...hosts]] = await rowsOf(page, 'takeovers');
    const [[, holder, waiters]] = await rowsOf(page, 'locks');
    const names = [second, third].map(({ pid }) => `${pid} shares-store.js`).sort();
    t.deepEqual([host, guest].map(([pid, name]) => `${pid} ${name}`).sort(), names);
    t.deepEqual([host[2], guest[2], own[2]], ['host', 'guest', 'this dashboard']);
    t.deepEqual(hosts, [`${host[0]} shares-store.js`, `${first.pid} shares-store.js`]);
    t.regex(time, /\d\d:\d\d:\d\d$/);
    t.deepEqual([holder, waiters.slice('1: '.length)].sort(), names);

    await Promise.all([kill(second), kill(third)]);
    await page.getByRole('heading', { name: 'No process runs this cluster.' }).waitFor();
    const { pid } = await startSharing(t, dataDir);
    await page.getByRole('heading', { name: `Process ${pid} hosts` }).waitFor();
    t.is((await rowsOf(page, 'takeovers'))[0][1], `${pid} shares-store.js`);
  },
);

for (const width of [360, 800, 1_150]) {
  withBrowser(`the view of the store fits a width of ${width}`, async (t) => {
    const look = { viewport: { width, height: 740 }, colorScheme: 'dark' } as const;
    const page = await attach(t, [(await shop(t)).dataDir, '--control'], look);
    await untilFilled(page);

    const tooWide = await page
      .locator('html, #store .card')
      .evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).length);
    t.is(tooWide, 0);
  });
}
