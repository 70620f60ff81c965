/**
 * Tests the dashboard's Store view in a browser, with `balsa dashboard --data-dir` attached to a
 * running application. The view shows the store's keys, job queues, caches, locks and processes.
 * `--write` allows data changes, and `--control` also allows injecting faults.
 */
import { once } from 'node:events';
import type { ExecutionContext } from 'ava';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { openAsOperator } from '../../src/cluster/shared/operator.ts';
import { openCache } from '../../src/features/cache/index.ts';
import { openQueue } from '../../src/features/queue/index.ts';
import { lineWith, start } from '../cli/balsa.ts';
import { kill, placeOf, runningCluster, startSharing } from '../cli/running/running.ts';
import { until } from '../support/until.ts';
import { pageOfFile, withBrowser } from './browser.ts';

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
  await page.getByRole('heading', { name: /keys? in the store/ }).waitFor();
  return page;
}

/** A program with markup in a key, a value, a lock, a queue, a job and its error. */
async function shop(t: ExecutionContext) {
  const { cluster, dataDir } = await runningCluster(t);
  await cluster.set(`${markup}/\u202e${'k'.repeat(900)}`, markup, { ttlMs: 7_230_000 });
  const lock = await cluster.lock(markup);
  const queue = openQueue(cluster, markup);
  await queue.schedule(markup, '0 3 1 1 *', { timeZone: 'Europe/Berlin' });
  await queue.setLimits({ activeMax: 4, startsMax: 100, windowMs: 60_000 });
  const cache = openCache(cluster, markup, { bytesMax: 2 ** 20 });
  await cache.set('a', 1);
  for (const key of ['a', 'b']) await cache.get(key);
  await cache.stats();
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
  for (const id of [
    'space',
    'queues',
    'jobs',
    'schedules',
    'caches',
    'locks',
    'prefixes',
    'keys',
  ]) {
    await page.locator(`#${id} tbody tr`).first().waitFor();
  }
}

withBrowser(
  'an attached dashboard opens on the Store view, escapes HTML in the data, and is read-only by default',
  async (t) => {
    const page = await attach(t, [(await shop(t)).dataDir]);
    await untilFilled(page);

    const [[key, value, , ttl]] = await rowsOf(page, 'keys');
    t.true(key.startsWith(`${markup}/\\u{202e}kkk`));
    t.deepEqual([value, ttl], [`'${markup}'`, '2 h']);
    t.like(await rowsOf(page, 'jobs'), [
      ['b'],
      [`a${markup}`, '', `'${markup}'`, `Error: ${markup}`],
    ]);
    t.like(await rowsOf(page, 'queues'), [[markup, '0', '0', '0', '2']]);
    t.deepEqual((await rowsOf(page, 'queues'))[0].slice(8, 10), [
      '0',
      '4 at a time, 100 per 1 min',
    ]);
    t.like(await rowsOf(page, 'schedules'), [
      [markup, markup, '0 3 1 1 * (Europe/Berlin)', 'never'],
    ]);
    t.deepEqual((await rowsOf(page, 'caches'))[0].slice(3, 5), ['1 MiB', '50.0%']);
    t.like(await rowsOf(page, 'locks'), [[markup]]);
    t.like(await rowsOf(page, 'space'), [['Data'], ['Keys'], ['Memory (n1)'], ['Disk (n1)']]);
    await page
      .getByRole('button', { name: `Error: ${markup}` })
      .first()
      .click();
    t.regex(await page.getByRole('dialog').textContent(), /onerror.*\n +at /);
    t.is(await page.locator('#picture').count(), 0);
    t.is(await page.locator('#store .for-changes button:visible').count(), 0);
    t.false(await page.locator('#ring').isVisible());
  },
);

withBrowser(
  'with --write, buttons change keys, jobs, caches and locks, but none injects a fault',
  async (t) => {
    const { cluster, dataDir, lock, queue } = await shop(t);
    const page = await attach(t, [dataDir, '--write']);
    const press = async (name: RegExp, result: string): Promise<void> => {
      await page.getByRole('button', { name }).click();
      await page.getByRole('status').getByText(result).waitFor();
    };

    // Playwright dismisses a confirmation dialog that has no handler, so the lock stays.
    await page.getByRole('button', { name: /^Break lock/ }).click();
    await press(/^Retry job b/, 'The job was queued to run.');
    t.is((await cluster.locks()).length, 1);
    page.on('dialog', (dialog) => void dialog.accept());
    await press(/^Retry all/, 'Retried 1 job.');
    await page.getByRole('button', { name: /^2 waiting/ }).click();
    await press(/^Remove job a/, 'The job was removed.');
    await press(/^Pause queue/, 'The queue was paused.');
    await page
      .locator('#queues')
      .getByText(/^paused/)
      .waitFor();
    await press(/^Clear cache/, 'The cache was cleared.');
    await page.getByRole('button', { name: /^Edit </ }).click();
    await page.getByRole('textbox', { name: /^Value/ }).fill('edited');
    await press(/^Save$/, 'The key was saved.');
    await page.getByRole('button', { name: "'edited'" }).waitFor();
    await page.locator('#keys').getByText('2 h').waitFor();
    await press(/^Delete </, 'The key was deleted.');
    await press(/^Break lock/, 'The lock was broken.');

    await page.getByText('No locks are held.').waitFor();
    await until(() => lock.signal.aborted);
    t.like(await queue.counts(), { waiting: 1, failed: 0 });
    t.is(await cluster.count({ prefix: '<' }), 0);
    t.true(await queue.isPaused());
    await page.getByRole('button', { name: 'Cluster' }).click();
    await page.getByRole('heading', { name: /is the leader in term/ }).waitFor();
    t.is(await page.locator('.for-orders:visible, #dial:visible').count(), 0);
  },
);

withBrowser(
  'with --control, the page asks for confirmation before a fault, and warns if writes will stop',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t, { size: 1 });
    const page = await attach(t, [dataDir, '--control']);
    const questions: string[] = [];
    let isSure = false;
    page.on('dialog', (dialog) => {
      questions.push(dialog.message());
      void (isSure ? dialog.accept() : dialog.dismiss());
    });
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await press('Cluster');
    await page.getByRole('heading', { name: /is the leader in term/ }).waitFor();

    const names = [
      'Pause',
      'Crash',
      'Crash leader',
      'Crash leader in slow motion',
      'Full',
      'I/O errors',
      'Add node',
      'Start clients',
    ];
    for (const name of names) await press(name);
    await page.locator('#dial').fill('2');
    await cluster.set('still', 'works');
    t.deepEqual([questions.length, cluster.nodes, cluster.hopMs], [names.length + 1, ['n1'], 0]);
    t.regex(questions[0], /^Pause node n1\? .*WRITES WILL STOP/);
    t.regex(questions[3], /^Delay every message .*\n\nCrash node n1\? .*WRITES WILL STOP/);

    isSure = true;
    await press('Pause');
    await press('Resume');
    await until(() => cluster.status().nodes[0].state === 'running');
    t.is(questions.length, names.length + 2);
  },
);

withBrowser(
  'a running job shows its progress and can be canceled, and a delayed job can be run immediately',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    const queue = openQueue(cluster, 'exports');
    await queue.add(0, { id: 'big' });
    await queue.add(0, { id: 'later', delayMs: 3_600_000, keepMs: 3_600_000 });
    await using _ = queue.work(async (job) => {
      if (job.id === 'big') await job.progress(markup).then(() => once(job.signal, 'abort'));
      return 'later.csv';
    });
    const page = await attach(t, [dataDir, '--write']);
    page.on('dialog', (dialog) => void dialog.accept());
    const press = (name: string) => page.getByRole('button', { name }).click();

    await press('1 worker for exports');
    await page.getByRole('dialog').getByText(`PID ${process.pid}, started`).waitFor();
    await press('Close');
    await press('1 active in exports');
    await page.locator('#jobs').getByText(markup).waitFor();
    await press('Cancel job big');
    await press('1 delayed in exports');
    await press('Run job later now');
    await press('1 completed in exports');
    await page.locator('#jobs').getByText('later.csv').waitFor();

    const heads = await page.locator('#jobs th:visible').allTextContents();
    t.deepEqual(heads.slice(0, 4), ['Job', 'Data', 'Result', 'Failed attempts']);
    t.is(await queue.job('big'), undefined);
  },
);

withBrowser(
  'clicking a large value with circular references shows its first 100,000 characters',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    const team = Array.from({ length: 40 }, (_, at) => ({ name: `member ${at}`, knows: [] }));
    for (const member of team) member.knows = team.filter((other) => other !== member);
    await cluster.set('team', team);
    const page = await attach(t, [dataDir]);

    await page.getByRole('button', { name: /member 0/ }).click();
    const text = await page.getByRole('dialog').getByText('member 9').textContent();

    t.is(text.length, 100_001);
    t.regex(text, /^\[\n {2}<ref \*1> {\n {4}name: 'member 0',.*…$/s);
  },
);

withBrowser('clicking a prefix lists its keys in pages', async (t) => {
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
  'processes, lock holders and waiters are shown with their pids, and a host failover with its time',
  async (t) => {
    const { dataDir } = placeOf(t);
    const first = await startSharing(t, dataDir);
    const [second, third] = [await startSharing(t, dataDir), await startSharing(t, dataDir)];
    await kill(first);
    // Open the page after the failover, as a user would.
    await until(() => isHosted(dataDir));
    const page = await attach(t, [dataDir]);
    await page
      .locator('#locks')
      .getByText(/^1: \d+ shares/)
      .waitFor();
    await page.locator('#takeovers tbody tr').waitFor();

    const [host, guest, own] = await rowsOf(page, 'processes');
    const [[time, cause, downtime, ...hosts]] = await rowsOf(page, 'takeovers');
    const [[, holder, waiters]] = await rowsOf(page, 'locks');
    const names = [second, third].map(({ pid }) => `${pid} shares-store.ts`).sort();
    t.deepEqual([host, guest].map(([pid, name]) => `${pid} ${name}`).sort(), names);
    t.deepEqual([host[2], guest[2], own[2]], ['host', 'client', 'this dashboard']);
    t.deepEqual(hosts, [`${host[0]} shares-store.ts`, `${first.pid} shares-store.ts`]);
    t.regex(`${time} ${cause} ${downtime}`, /\d\d:\d\d:\d\d crash (\d|unknown)/);
    t.deepEqual([holder, waiters.slice('1: '.length)].sort(), names);

    await Promise.all([kill(second), kill(third)]);
    await page.getByRole('heading', { name: 'No process is running this cluster.' }).waitFor();
    const { pid } = await startSharing(t, dataDir);
    await page.locator('#takeovers').getByText(`${pid} shares-store.ts`).waitFor();
    t.is((await rowsOf(page, 'takeovers'))[0][3], `${pid} shares-store.ts`);
  },
);

for (const width of [360, 800, 920, 1_150]) {
  withBrowser(
    `the Store view fits a width of ${width} pixels without horizontal scrolling`,
    async (t) => {
      const look = { viewport: { width, height: 740 }, colorScheme: 'dark' } as const;
      const page = await attach(t, [(await shop(t)).dataDir, '--control'], look);
      await untilFilled(page);

      const tooWide = await page
        .locator('html, #store .card')
        .evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).length);
      t.is(tooWide, 0);
    },
  );
}

withBrowser('on a laptop, the table of processes shows their start times in full', async (t) => {
  const look = { viewport: { width: 1_366, height: 740 } };
  const page = await attach(t, [(await shop(t)).dataDir], look);
  await page.locator('#processes').getByText('this dashboard').waitFor();

  const rows = page.locator('.rows:has(#processes)');
  t.is(await rows.evaluate((one) => one.scrollWidth - one.clientWidth), 0);
});
