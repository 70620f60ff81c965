/** A real browser for the tests of one file. It ends with them. */
import { existsSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import type { Json } from '../../src/lab/check/json.js';
import { webPage } from '../../src/lab/check/page/web-page.js';
import type { PageData } from '../../src/lab/recording/live.js';
import type { Recording } from '../../src/lab/recording/recording.js';
import { needing } from '../support/slow.js';
import { soak } from '../support/soak.js';
import { executablePath } from './executable.js';

/** Without Chromium, these tests are skipped. */
export const withBrowser: typeof test.serial.skip = needing(existsSync(executablePath));

/** The same for `soak` of test/support/soak.ts. */
export const soakWithBrowser: typeof soak = needing(existsSync(executablePath), soak);

/** Nobody answers there but the test. */
export const address = 'http://balsa.test/?token=1';

/** Opens a page that ends with its test, and that may not have had an error until then. */
export function pageOfFile(): (
  t: ExecutionContext,
  options?: BrowserContextOptions,
) => Promise<Page> {
  let starting: Promise<Browser> | undefined;
  test.after.always(async () => (await starting)?.close());
  return async (t, options) => {
    starting ??= import('playwright-core').then(({ chromium }) =>
      chromium.launch({ executablePath }),
    );
    const page = await (await starting).newPage(options);
    const errors: string[] = [];
    page.on('pageerror', (error) => errors.push(String(error.stack)));
    t.teardown(async () => {
      await page.close();
      if (errors.length > 0) throw new Error(errors.join('\n'));
    });
    return page;
  };
}

export function htmlOf(recording: Recording, isLive: PageData['isLive'] = false): string {
  const data: PageData = { recording, isLive };
  return webPage('dashboard', { title: recording.title, data: data as unknown as Json });
}

/** Shows a recording without a server. */
export async function showRecording(page: Page, recording: Recording): Promise<void> {
  const body = htmlOf(recording);
  await page.route(address, (route) => route.fulfill({ contentType: 'text/html', body }));
  await page.goto(address);
}

/** Scrubs to a moment of the recording, as a person does. */
export async function scrubTo(page: Page, at: number): Promise<void> {
  // The slider gets its range with the first picture.
  await page.getByRole('slider', { name: 'Timeline' }).and(page.locator('[max]')).fill(String(at));
  // The next picture shows the moment.
  await page.evaluate('new Promise(requestAnimationFrame)');
}
