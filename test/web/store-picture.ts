/**
 * Takes the screenshot of the Store view, with the dashboard attached to three processes after two
 * host failovers.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Browser } from 'playwright-core';

export async function takeStorePicture(browser: Browser, path: string): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), 'balsa-picture-'));
  const children: ChildProcess[] = [];
  const start = async (file: string, ...words: string[]): Promise<string> => {
    const script = fileURLToPath(new URL(file, import.meta.url));
    const child = spawn(process.execPath, [script, ...words], { cwd });
    children.push(child);
    return String((await once(child.stdout, 'data'))[0]);
  };
  const kill = (child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL') =>
    child.kill(signal) && once(child, 'exit');
  try {
    // With only one other process, it is certain which one becomes the next host.
    await start('fixtures/shop.ts', 'data');
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      await start('fixtures/shop.ts', 'data');
      await kill(children.shift() as ChildProcess, signal);
      await start('../../src/cli/main.ts', ...'keys --limit 1 --data-dir data'.split(' '));
      await once(children.pop() as ChildProcess, 'exit');
    }
    for (let count = 0; count < 2; count += 1) await start('fixtures/shop.ts', 'data');
    const words = 'dashboard --data-dir data --write'.split(' ');
    const [url = ''] = /http:\S+/.exec(await start('../../src/cli/main.ts', ...words)) ?? [];
    const page = await browser.newPage({ viewport: { width: 1366, height: 1_000 } });
    await page.goto(url);
    await page.getByText(/per second, median/).waitFor();
    await page.getByText('no mailbox ann').waitFor();
    await page.locator('#queues').getByText('≈').first().waitFor();
    await page.screenshot({ path });
  } finally {
    await Promise.all(children.map((child) => kill(child)));
    rmSync(cwd, { recursive: true });
  }
}
