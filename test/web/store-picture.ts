/** The picture of the store: the dashboard is attached to three processes, after a takeover. */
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
  const kill = (child: ChildProcess): Promise<unknown> | boolean =>
    child.kill('SIGKILL') && once(child, 'exit');
  try {
    for (let count = 0; count < 4; count += 1) await start('fixtures/shop.js', 'data');
    await kill(children.shift() as ChildProcess);
    await start('fixtures/shop.js', 'data');
    await kill(children.pop() as ChildProcess);
    const words = 'dashboard --data-dir data --control'.split(' ');
    const [url = ''] = /http:\S+/.exec(await start('../../src/cli/main.js', ...words)) ?? [];
    const page = await browser.newPage({ viewport: { width: 1366, height: 900 } });
    await page.goto(url);
    await page.getByText(/a second, median/).waitFor();
    await page.getByText('no mailbox ann').waitFor();
    await page.screenshot({ path });
  } finally {
    await Promise.all(children.map(kill));
    rmSync(cwd, { recursive: true });
  }
}
