/**
 * Tests the controls of the dashboard's Cluster view in a browser. A double click must act only
 * once, and no control may change the cluster while the timeline shows the past. The timeline is a
 * slider that rewinds the view to an earlier moment.
 */
import type { Locator, Page } from 'playwright-core';
import { pageOfFile, withBrowser } from './browser.ts';
import { openLive, press, run } from './live-page.ts';

const open = pageOfFile();
const small = { cluster: { size: 3, threads: 0 } };

/** Returns a function that lists the commands that the page has sent to its server. */
async function recordOrders(page: Page): Promise<() => Promise<string[]>> {
  await page.evaluate(`{
    const send = fetch;
    window.orders = [];
    window.fetch = (url, options) => {
      if (url.startsWith('order')) orders.push(JSON.parse(options.body).order);
      return send(url, options);
    };
  }`);
  return () => page.evaluate('orders');
}

async function centreOf(button: Locator): Promise<[number, number]> {
  const { x, y, width, height } = await button.boundingBox();
  return [x + width / 2, y + height / 2];
}

/** Double-clicks a button so slowly that `rendered` happens between the two clicks. */
async function doubleClick(button: Locator, rendered: () => Promise<unknown>): Promise<void> {
  const { mouse } = button.page();
  await mouse.click(...(await centreOf(button)));
  await rendered();
  await mouse.down({ clickCount: 2 });
  await mouse.up({ clickCount: 2 });
}

async function goToStart(page: Page): Promise<void> {
  // A page that has just opened has no past yet, so the key would not move the slider.
  await page.waitForFunction(() => scrub.valueAsNumber > Number(scrub.min));
  await page.getByRole('slider', { name: 'Timeline' }).press('Home');
  await page.locator('body.past').waitFor();
}

withBrowser('a double click on Remove removes one node', async (t) => {
  const { cluster, page } = await openLive(t, open, small);
  const orders = await recordOrders(page);

  await doubleClick(page.getByRole('button', { name: 'Remove n1' }), () =>
    page.getByRole('button', { name: 'Remove n2' }).click({ trial: true }),
  );

  t.deepEqual(await orders(), ['remove']);
  t.deepEqual(cluster.nodes, ['n2', 'n3']);
});

withBrowser(
  'the second click of a double click does not activate a button that has replaced the first',
  async (t) => {
    const { cluster, page } = await openLive(t, open, small);
    const [one, other] = cluster.nodes.filter((id) => id !== cluster.leaderId);
    cluster.isolate(one);
    await cluster.pause(other);
    const heals = page.getByRole('button', { name: /^Heal: / });
    await heals.nth(1).waitFor();
    const orders = await recordOrders(page);

    await doubleClick(heals.first(), () => heals.nth(1).waitFor({ state: 'detached' }));
    await doubleClick(page.getByRole('button', { name: 'Start clients' }), () =>
      page.getByRole('button', { name: 'Stop clients' }).waitFor(),
    );
    await page.getByRole('button', { name: 'Help' }).dblclick();

    t.deepEqual(await orders(), ['heal', 'load']);
    t.true(await page.locator('#words').isVisible());
  },
);

withBrowser('a double tap, or holding down Enter, sends only one command', async (t) => {
  const { page } = await openLive(t, open, { ...small, browser: { hasTouch: true } });
  const orders = await recordOrders(page);

  // As in Safari, which reports each tap as a first click.
  await page.getByRole('button', { name: 'Heal all' }).evaluate((button) => {
    for (let tap = 0; tap < 2; tap += 1) {
      button.dispatchEvent(new PointerEvent('pointerdown', { pointerType: 'touch' }));
      button.dispatchEvent(new MouseEvent('click', { detail: 1 }));
    }
  });
  await page.getByRole('button', { name: 'Isolate', exact: true }).focus();
  for (let count = 0; count < 3; count += 1) await page.keyboard.down('Enter');
  await page.keyboard.up('Enter');

  t.deepEqual(await orders(), ['heal', 'isolate']);
});

withBrowser(
  'while the timeline shows the past, no control sends a command, and the header says "Viewing the past"',
  async (t) => {
    const { cluster, page } = await openLive(t, open, small);
    cluster.link({ delayMs: 1 });
    await page.getByRole('button', { name: /^Heal: / }).waitFor();
    const orders = await recordOrders(page);
    page.on('dialog', (dialog) => void dialog.accept());
    await press(page, 'Pause playback');
    await page.locator('body.past').waitFor();

    const controls = ':is(#toolbar, #faults, #member-orders, #node-orders) button, #clients';
    for (const button of await page.locator(controls).filter({ visible: true }).all()) {
      await button.click({ force: true });
    }
    t.deepEqual(await orders(), []);
    const ring = await page.locator('#ring').boundingBox();
    await page.mouse.move(ring.x + 2, ring.y + ring.height / 2);
    await page.mouse.down();
    await page.mouse.move(ring.x + ring.width - 2, ring.y + ring.height / 2, { steps: 5 });
    await page.mouse.up();
    await page.getByRole('slider', { name: 'Playback speed' }).press('Home');

    t.deepEqual(await orders(), []);
    t.is(await page.locator('#connection').textContent(), 'Viewing the past');
    await press(page, 'Live');
    await press(page, 'Heal all');
    t.deepEqual(await orders(), ['heal']);
    t.is(await page.locator('#connection').textContent(), 'Live');
  },
);

withBrowser(
  'running a console command or opening the Store view returns the timeline to the present',
  async (t) => {
    const { page } = await openLive(t, open, small);
    const live = page.locator('body:not(.past) #connection').getByText('Live', { exact: true });

    await goToStart(page);
    await run(page, 'set x 1');
    await t.notThrowsAsync(live.waitFor());

    await goToStart(page);
    await press(page, 'Store');
    await t.notThrowsAsync(live.waitFor());
  },
);

withBrowser(
  'a linearizability check that is started while viewing the past shows its result',
  async (t) => {
    const { page } = await openLive(t, open, small);
    await press(page, 'Start clients');
    await page.locator('#calls').filter({ hasNotText: /^0$/ }).waitFor();
    await press(page, 'Stop clients');
    await goToStart(page);

    await press(page, 'Check linearizability');

    await page.locator('#verdict.linearizable').waitFor();
    t.regex(await page.locator('#verdict').textContent(), /^Linearizable: [\d,]+ calls? checked$/);
    t.is(await page.locator('body.past').count(), 1);
  },
);

withBrowser('an error message disappears when any later command succeeds', async (t) => {
  const { page } = await openLive(t, open, { cluster: { size: 1, threads: 0 } });

  for (const [button, error, next] of [
    ['Remove n1', 'It is the only voter.', () => press(page, 'Heal all')],
    ['Check linearizability', 'Start the clients first.', () => run(page, 'set x 1')],
  ] as const) {
    await press(page, button);
    await page.getByText(error).waitFor();
    await next();
    await t.notThrowsAsync(page.getByText(error).waitFor({ state: 'detached' }));
  }
});

withBrowser('on a phone, every control is at least 40 pixels wide and high', async (t) => {
  const browser = { viewport: { width: 360, height: 740 } };
  const { cluster, page } = await openLive(t, open, { ...small, browser });
  cluster.link({ delayMs: 1 });
  await page.getByRole('heading', { name: '1 active fault' }).waitFor();

  const tooSmall: string[] = [];
  for (const control of await page.locator(':is(button, select, input):visible').all()) {
    const { width, height } = await control.boundingBox();
    if (Math.min(width, height) < 39.5) tooSmall.push(await control.ariaSnapshot());
  }

  t.deepEqual(tooSmall, []);
  t.is(await page.evaluate('document.documentElement.scrollWidth'), 360);
});
