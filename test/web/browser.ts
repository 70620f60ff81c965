/**
 * Provides a Chromium browser that the tests of one file share, and helpers that show a recording
 * in the dashboard.
 */
import { existsSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import type { Json } from '../../src/lab/check/json.ts';
import { webPage } from '../../src/lab/check/page/web-page.ts';
import type { PageData } from '../../src/lab/recording/live.ts';
import type { Recording } from '../../src/lab/recording/recording.ts';
import { needing } from '../support/slow.ts';
import { soak } from '../support/soak.ts';
import { executablePath } from './executable.ts';

/** Declares a browser test, which is skipped if Chromium is not installed. */
export const withBrowser: typeof test.serial.skip = needing(existsSync(executablePath));

/** Like `withBrowser`, for a test that only soak runs include (see test/support/soak.ts). */
export const soakWithBrowser: typeof soak = needing(existsSync(executablePath), soak);

/** A fake URL whose requests the test intercepts. */
export const address = 'http://balsa.test/?token=1';

/**
 * Returns a function that opens a page. The page closes with its test, and an error on it fails the
 * test.
 */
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

/** Moves the timeline slider to a moment of the recording. */
export async function scrubTo(page: Page, at: number): Promise<void> {
  // The slider gets its range when the first frame is rendered.
  await page.getByRole('slider', { name: 'Timeline' }).and(page.locator('[max]')).fill(String(at));
  // The next animation frame shows that moment.
  await page.evaluate('new Promise(requestAnimationFrame)');
}
