/** Tests the dashboard in a browser, connected to a running cluster whose nodes it controls. */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ExecutionContext } from 'ava';
import type { Locator, Page } from 'playwright-core';
import { createCluster } from '../../src/index.ts';
import { dashboard } from '../../src/lab/live/index.ts';
import { lineWith, start } from '../cli/balsa.ts';
import { steadyCluster } from '../lab/live/steady-cluster.ts';
import { directoryOf } from '../support/directory.ts';
import { until } from '../support/until.ts';
import { pageOfFile, withBrowser } from './browser.ts';
import { openLive, press } from './live-page.ts';

const open = pageOfFile();

/** The page of `balsa dashboard`, as a person first sees it. */
async function openCommand(t: ExecutionContext, words: readonly string[]): Promise<Page> {
  const running = start(['dashboard', ...words]);
  t.teardown(async () => {
    running.process.kill('SIGINT');
    await running.ended;
  });
  const [url = ''] = /http:\S+/.exec(await lineWith(running, 'See the cluster at ')) ?? [];
  const page = await open(t, { viewport: { width: 1366, height: 768 } });
  await page.goto(url);
  if (words.includes('--data-dir')) await press(page, 'Cluster');
  await page.getByRole('heading', { name: /^n\d is the leader in term \d+\.$/ }).waitFor();
  return page;
}

/** The names of the parts that are not wholly in sight above the timeline, without scrolling. */
async function outOfSight(page: Page, parts: Readonly<Record<string, Locator>>): Promise<string[]> {
  await page.evaluate('scrollTo(0, 0)');
  const fold = (await page.locator('footer').boundingBox())?.y ?? 0;
  const edge = page.viewportSize()?.width ?? 0;
  const names: string[] = [];
  for (const [name, part] of Object.entries(parts)) {
    const box = await part.boundingBox();
    if (box === null || box.y + box.height > fold || box.x + box.width > edge) names.push(name);
  }
  return names;
}

/** Runs in the page. Checks that the cluster diagram does, or does not, show a cut link. */
function showsCutLink(isExpected: boolean): boolean {
  const canvas = document.querySelector('#ring canvas');
  const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
  const isRed = (_, at) => at % 4 === 0 && data[at] > 190 && data[at + 1] < 90;
  return data.some(isRed) === isExpected;
}

for (const { words, heights } of [
  // A browser's toolbars leave 650 pixels of a screen that is 768 pixels high.
  { words: [], heights: [768, 650] },
  { words: ['--nodes', '5'], heights: [768] },
]) {
  const command = ['balsa dashboard', ...words].join(' ');
  withBrowser(
    `${command} starts with demo clients running, and its main controls fit a 1366×768 screen`,
    async (t) => {
      const page = await openCommand(t, words);
      await page.locator('#calls').filter({ hasNotText: /^0$/ }).waitFor();
      await press(page, 'Crash leader');
      await press(page, 'Check linearizability');
      await page.locator('#verdict.linearizable').waitFor();
      const buttons = [
        ...['Crash leader', 'Isolate leader', 'Heal all', 'Transfer leadership', 'Run'],
        'Crash leader in slow motion',
        ...['Add node', 'Stop clients', 'Check linearizability'],
      ].map((name) => [name, page.getByRole('button', { name, exact: true })] as const);
      const parts = {
        ...Object.fromEntries(buttons),
        verdict: page.locator('#verdict'),
        logs: page.locator('#logs'),
        'the third line of the event log': page.locator('#events li').nth(2),
      };

      for (const height of heights) {
        await page.setViewportSize({ width: 1366, height });
        t.deepEqual(await outOfSight(page, parts), [], `at a height of ${height}`);
      }
    },
  );
}

withBrowser(
  'with --data-dir, the page offers disk faults and does not start the demo clients',
  async (t) => {
    const page = await openCommand(t, ['--data-dir', directoryOf(t)]);

    await page.getByRole('textbox', { name: 'Command' }).fill('keys');
    await press(page, 'Run');

    await page.getByRole('log').getByText('No keys found.').waitFor();
    t.true(await page.getByRole('button', { name: 'Start clients' }).isVisible());
    t.true(await page.getByRole('group', { name: 'Disk fault' }).isVisible());
  },
);

withBrowser(
  'after the selected leader crashes, the console sends commands to a running node',
  async (t) => {
    const { cluster, page } = await openLive(t, open);
    const { leaderId } = cluster.status();
    await page.getByRole('button', { name: /^n\d leader/ }).click();
    await press(page, 'Crash');
    await page.getByRole('button', { name: `Heal: ${leaderId} is down` }).waitFor();

    await page.getByRole('textbox', { name: 'Command' }).fill('set x 1');
    await press(page, 'Run');

    await page.getByRole('log').getByText('OK (revision').waitFor();
    // The text appears once as an active fault, and once in the event log.
    t.is(await page.getByText(`${leaderId} is down`).count(), 2);
    t.false(await page.getByRole('group', { name: 'Disk fault' }).isVisible());
  },
);

withBrowser('"Crash leader" stops the leader, and the page shows its successor', async (t) => {
  const { cluster, page } = await openLive(t, open);
  const { leaderId: first, currentTerm } = cluster.status();

  await press(page, 'Crash leader');
  await page.getByRole('button', { name: `${first} down` }).waitFor();
  const leader = page.getByRole('button', { name: /^n\d leader term \d+$/ });
  await leader.waitFor();

  const text = await leader.textContent();
  const [, next, term] = /^(n\d)leaderterm (\d+)$/.exec(text ?? '') ?? [];
  t.not(next, first);
  t.true(Number(term) > currentTerm);
  await page.getByRole('heading', { name: `${next} is the leader in term ${term}.` }).waitFor();
});

withBrowser(
  'dragging a line across links cuts them, and the page shows the cut until they heal',
  async (t) => {
    const { cluster, page } = await openLive(t, open);
    t.true(await page.evaluate(showsCutLink, false));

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
    await page.waitForFunction(showsCutLink, true);
    await press(page, 'Heal all');
    await page
      .getByRole('button', { name: /^Heal: / })
      .first()
      .waitFor({ state: 'detached' });
    await page.waitForFunction(showsCutLink, false);
    t.is(cluster.faults.length, 0);
  },
);

withBrowser('a link can be cut using only the keyboard', async (t) => {
  const { cluster, page } = await openLive(t, open);

  await page.getByRole('button', { name: 'n3', exact: true }).press('Enter');
  await page.keyboard.press('Enter');

  await page.getByRole('button', { name: 'Heal: n1 is cut off from n3' }).waitFor();
  t.is(cluster.faults.length, 1);
});

withBrowser(
  'the timeline shows earlier states of a running cluster, and Live returns to the present',
  async (t) => {
    const { cluster, page } = await openLive(t, open);
    const { leaderId, currentTerm } = cluster.status();
    const before = page.getByRole('heading', {
      name: `${leaderId} is the leader in term ${currentTerm}.`,
    });
    await press(page, 'Crash leader');
    await before.waitFor({ state: 'detached' });

    await page.getByRole('slider', { name: 'Timeline' }).press('Home');
    await before.waitFor();
    await press(page, 'Live');

    await before.waitFor({ state: 'detached' });
    t.not(cluster.status().leaderId, leaderId);
  },
);

withBrowser('the console queries a node, and shows the response as plain text', async (t) => {
  const { cluster, page } = await openLive(t, open);
  const hostile = '<img src=x onerror=alert(1)>';
  await cluster.set('x', hostile);

  await page.getByRole('combobox', { name: 'Node' }).selectOption('n3');
  await page.getByRole('textbox', { name: 'Command' }).fill('get x');
  await press(page, 'Run');

  await page.getByRole('log').getByText(hostile).waitFor();
  await page.getByText('n3> get x').waitFor();
  t.is(await page.locator('img').count(), 0);
});

withBrowser('a watch started in the console reports a change in the event log', async (t) => {
  const { cluster, page } = await openLive(t, open);
  await page.getByRole('textbox', { name: 'Command' }).fill('watch x');
  await press(page, 'Run');
  await page.getByRole('log').getByText('changes appear').waitFor();

  await cluster.set('x', 7);

  await t.notThrowsAsync(page.getByRole('button', { name: /watch x: x = 7/ }).waitFor());
});

withBrowser('the page shows whether the history that clients saw was linearizable', async (t) => {
  const { page } = await openLive(t, open);
  await press(page, 'Start clients');
  await page.locator('#calls').filter({ hasNotText: /^0$/ }).waitFor();

  await press(page, 'Check linearizability');

  await page
    .getByText(/^Linearizable: [\d,]+ calls? checked$/)
    .first()
    .waitFor();
  t.pass();
});

withBrowser(
  'buttons add, promote and remove nodes, and removing the last voter shows an error',
  async (t) => {
    await using cluster = await steadyCluster({ size: 1, dataDir: directoryOf(t) });
    const page = await open(t);
    await page.goto((await dashboard(cluster)).url);
    page.on('dialog', (dialog) => void dialog.accept());
    const settled = (): Promise<void> =>
      page.locator('#status-text:empty').waitFor({ state: 'attached' });

    await press(page, 'Add learner');
    await page.getByRole('button', { name: /^n2 learner/ }).click();
    await settled();
    await press(page, 'Promote n2');
    await settled();
    t.deepEqual(cluster.status().configuration.voters, ['n1', 'n2']);
    await press(page, 'Remove n2');
    await page.getByRole('button', { name: 'n2 was removed' }).waitFor();
    await settled();
    // The chosen node is gone, so the first one is chosen.
    await press(page, 'Remove n1');

    await page.locator('#status.refused').getByText(/voter/).waitFor();
    t.deepEqual(cluster.nodes, ['n1']);
  },
);

withBrowser('a lost connection is reported, and the page reconnects', async (t) => {
  const { page } = await openLive(t, open);
  let isRefused = true;
  await page.route('**/events?*', (route) => (isRefused ? route.abort() : route.continue()));

  // The browser has to connect anew, and cannot.
  await page.reload();
  await page.getByText('Connection lost. Reconnecting…').waitFor();
  isRefused = false;

  await page.locator('#connection').getByText('Live', { exact: true }).waitFor();
  await page.getByRole('heading', { name: /^n\d is the leader in term/ }).waitFor();
  t.pass();
});

withBrowser(
  'a read-only page offers no way to make changes, and escapes HTML in keys',
  async (t) => {
    const dataDir = directoryOf(t);
    const cluster = await steadyCluster({ dataDir });
    t.teardown(() => cluster.close());
    await cluster.set('<b id="bold">', '<img id="picture">');
    cluster.link({ delayMs: 1 });

    const page = await openCommand(t, ['--data-dir', dataDir]);
    await page.locator('#faults li').waitFor();
    await page.getByLabel('Command').fill('keys');
    await page.keyboard.press('Enter');
    await page.getByText(`${JSON.stringify('<b id="bold">')} = `).waitFor();

    const offered = await page.locator(':is(#toolbar, main) button:visible').allTextContents();
    t.deepEqual(
      offered.filter((text) => !/^\s*n\d|^\s*\d/.test(text)),
      ['Run'],
    );
    t.false(await page.locator('#dial').isVisible());
    t.is(await page.locator('#bold, #picture').count(), 0);
    t.is(await page.locator('#connection').textContent(), 'Live (read-only)');
  },
);

withBrowser(
  '"Crash leader in slow motion" shows a whole election, and "Back to normal speed" ends slow motion',
  async (t) => {
    await using cluster = await createCluster();
    const page = await open(t);
    await page.goto((await dashboard(cluster)).url);
    const button = page.getByRole('button', { name: 'Crash leader in slow motion' });
    await page.getByRole('heading', { name: /is the leader/ }).waitFor();

    await button.click();

    await page.locator('#toolbar.slow').getByText('Slow motion: 500 ms per message').waitFor();
    // A node that is notified of the crash skips the pre-vote, so this shows that a timer ran out.
    await page.locator('.node[data-condition="pre-candidate"]').first().waitFor();
    t.is(await button.getAttribute('aria-disabled'), 'true');
    await page.getByRole('heading', { name: /is the leader/ }).waitFor();
    t.regex(
      await page.locator('#events').textContent(),
      /is down.*started an election.*became leader/,
    );

    // A second election needs the first leader, so the button restarts it.
    await button.click();
    await page.locator('#events').getByText('is no longer down').waitFor();
    await page.locator('#events li', { hasText: 'became leader' }).nth(1).waitFor();
    await press(page, 'Back to normal speed');
    await page.locator('#toolbar:not(.slow)').waitFor();
    t.is(cluster.hopMs, 0);
  },
);

withBrowser(
  'the speed slider goes from slowest on the left to normal speed on the right',
  async (t) => {
    const { cluster, page } = await openLive(t, open);
    const slider = page.getByRole('slider', { name: 'Speed' });

    await slider.press('Home');
    await page.locator('#toolbar.slow').waitFor();
    t.is(cluster.hopMs, 2_000);
    await slider.press('End');
    await page.locator('#toolbar:not(.slow)').waitFor();
    t.is(cluster.hopMs, 0);

    for (let count = 0; count < 4; count += 1) await slider.press('ArrowLeft');
    await until(() => cluster.hopMs === 500);
    t.is(await slider.inputValue(), '2');
  },
);

withBrowser(
  'the event log uses the space of the empty console, and scrolls to its latest entry',
  async (t) => {
    const { cluster, page } = await openLive(t, open);
    const heightOf = async (id: string) => (await page.locator(id).boundingBox())?.height ?? 0;
    const before = await heightOf('#events');
    t.true(before > 4 * (await heightOf('#console')));

    await page.getByRole('textbox', { name: 'Command' }).fill('watch x');
    await press(page, 'Run');
    await page.getByRole('log').getByText('Watching x').waitFor();
    for (let value = 1; value <= 30; value += 1) await cluster.set('x', value);
    const last = page.locator('#events li:last-child:not(.later)', { hasText: 'x = 30' });
    await last.waitFor();

    t.true((await heightOf('#events')) < before);
    const [list, line] = [await page.locator('#events').boundingBox(), await last.boundingBox()];
    t.true(line.y + line.height <= list.y + list.height + 1);
  },
);

withBrowser('on a phone, the help panel can be closed with its Close button', async (t) => {
  const page = await openCommand(t, []);
  await page.setViewportSize({ width: 360, height: 740 });
  await press(page, 'Help');

  await page.locator('#words').getByRole('button', { name: 'Close' }).click();

  t.false(await page.locator('#words').isVisible());
});

withBrowser('the file that --open passes to the browser redirects to the dashboard', async (t) => {
  const folder = directoryOf(t);
  const record = join(folder, 'record');
  for (const opener of ['xdg-open', 'open']) {
    writeFileSync(join(folder, opener), `#!/bin/sh\necho "$@" > '${record}'\n`, { mode: 0o755 });
  }
  const running = start(['dashboard', '--open'], { env: { PATH: folder } });
  t.teardown(async () => {
    running.process.kill('SIGINT');
    await running.ended;
  });
  const file = await until(() => existsSync(record) && readFileSync(record, 'utf8').trim());
  const page = await open(t);

  await page.goto(pathToFileURL(file).href, { waitUntil: 'commit' });

  await page.getByRole('heading', { name: /^n\d is the leader in term \d+\.$/ }).waitFor();
  t.regex(page.url(), /^http:.*token=/);
});
