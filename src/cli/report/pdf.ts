/**
 * Converts the HTML page of `balsa report` to PDF, using an installed Chromium, Chrome or Edge in
 * headless mode.
 */
import { execFile } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { whenFree } from '../../base/system/held-files.ts';
import { ScratchDirectory } from '../../lab/measure/scratch-directory.ts';
import { exitCode } from '../command.ts';
import { writeFor } from '../output-file.ts';
import type { Terminal } from '../terminal/terminal.ts';

const names = [
  ...['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable', 'chrome'],
  ...['microsoft-edge', 'chrome.exe', 'msedge.exe'],
];

/** Standard install locations of browsers that are not on `PATH`. */
const usualPaths = [
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
  '/Applications/Chromium.app/Contents/MacOS/Chromium',
  'C:\\Program Files\\Google\\Chrome\\Application\\chrome.exe',
  'C:\\Program Files (x86)\\Microsoft\\Edge\\Application\\msedge.exe',
];

export interface PdfOptions {
  /** The path of the PDF to write. */
  readonly pdf: string;
  /** The directories to search for a browser, in the format of `PATH`. */
  readonly path: string;
}

/**
 * Prints the HTML in `page` to a PDF, which appears atomically. If no browser is installed, this
 * prints a notice and still succeeds. Rejects with `RAFT_INVALID_OPTION` if the browser fails.
 */
export async function writePdf(
  page: string,
  { pdf, path }: PdfOptions,
  { stdout, stderr, signal }: Terminal,
): Promise<number> {
  const browser = findBrowser(path);
  if (browser === undefined) {
    stderr.write(
      'No PDF was written, because no browser was found. Install Chromium or Chrome, or print ' +
        'the HTML page yourself.\n',
    );
    return exitCode.ok;
  }
  await writeFor('--pdf', async () => {
    // Work on the same file system as the PDF, so that the result can be renamed into place.
    using directory = new ScratchDirectory(dirname(pdf), '--pdf');
    const [source, printed] = ['report.html', 'report.pdf'].map((file) =>
      resolve(directory.path, file),
    ) as [string, string];
    await writeFile(source, page);
    await print(browser, { source, printed, folder: dirname(source), signal });
    await whenFree(() => rename(printed, pdf));
  });
  stdout.write(`Wrote ${pdf}\n`);
  return exitCode.ok;
}

function findBrowser(path: string): string | undefined {
  const onPath = path.split(delimiter).flatMap((folder) => names.map((name) => join(folder, name)));
  return [...onPath, ...usualPaths].find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

interface PrintJob {
  readonly source: string;
  readonly printed: string;
  /** A scratch directory for the browser's profile. */
  readonly folder: string;
  readonly signal: AbortSignal;
}

/** The timeout for the browser, which normally needs a few seconds. */
const limitMs = 120_000;

async function print(
  browser: string,
  { source, printed, folder, signal }: PrintJob,
): Promise<void> {
  const words = [
    ...['--headless', '--disable-gpu', '--no-first-run', '--no-pdf-header-footer'],
    '--generate-pdf-document-outline',
    // Use a separate profile, or an already open browser would take over the request.
    `--user-data-dir=${folder}`,
    `--print-to-pdf=${printed}`,
    // Chromium's sandbox does not work as root. The page is our own, so it is trusted.
    ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
    pathToFileURL(source).href,
  ];
  signal.throwIfAborted();
  await new Promise<void>((done, fail) => {
    const end = (): boolean => child.kill('SIGKILL');
    const child = execFile(browser, words, { timeout: limitMs }, (error, _stdout, stderr) => {
      signal.removeEventListener('abort', end);
      if (error === null) done();
      else {
        const why = stderr.trim().split('\n').at(-1) || error.message;
        fail(new Error(`The browser ${browser} failed to print the page: ${why}`));
      }
    });
    // Kill the browser ourselves: with its `signal` option, `execFile` would not wait for the exit.
    signal.addEventListener('abort', end);
  });
}
