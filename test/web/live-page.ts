/** Opens the dashboard of a live cluster in a browser, and operates it. */
import type { ExecutionContext } from 'ava';
import type { BrowserContextOptions, Page } from 'playwright-core';
import type { Cluster, ClusterOptions } from '../../src/index.ts';
import { dashboard } from '../../src/lab/live/index.ts';
import { steadyCluster } from '../lab/live/steady-cluster.ts';
import type { pageOfFile } from './browser.ts';

/** Returns a cluster with a leader, five nodes by default, and its page. */
export async function openLive(
  t: ExecutionContext,
  open: ReturnType<typeof pageOfFile>,
  options: { cluster?: ClusterOptions; browser?: BrowserContextOptions } = {},
): Promise<{ cluster: Cluster; page: Page }> {
  const cluster = await steadyCluster(options.cluster ?? { size: 5 });
  t.teardown(() => cluster.close());
  const { url } = await dashboard(cluster);
  const page = await open(t, options.browser);
  await page.goto(url);
  await page.getByRole('heading', { name: /^n\d is the leader in term \d+\.$/ }).waitFor();
  return { cluster, page };
}

export function press(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name, exact: true }).click();
}

/** Types a line into the console, and does not wait for its result. */
export async function run(page: Page, line: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Command' }).fill(line);
  await page.keyboard.press('Enter');
}
