/** Prints a page as PDF with the Chromium or Chrome that is installed. */
import { execFile } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { whenFree } from '../../base/system/held-files.js';
import { ScratchDirectory } from '../../lab/measure/scratch-directory.js';
import { exitCode } from '../command.js';
import { writeFor } from '../output-file.js';
import type { Terminal } from '../terminal/terminal.js';

const names = [
  ...['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable', 'chrome'],
  ...['microsoft-edge', 'chrome.exe', 'msedge.exe'],
];

/** Where browsers are that are not on the path. */
const usualPaths = [
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
  '/Applications/Chromium.app/Contents/MacOS/Chromium',
  'C:\\Program Files\\Google\\Chrome\\Application\\chrome.exe',
  'C:\\Program Files (x86)\\Microsoft\\Edge\\Application\\msedge.exe',
];

export interface PdfOptions {
  /** Where the PDF is to be. */
  readonly pdf: string;
  /** The folders in which programs are, as in `PATH`. */
  readonly path: string;
}

/**
 * Writes the PDF of a page, or says that there is no browser. Rejects with `RAFT_INVALID_OPTION` if
 * the browser fails. The file appears at once and whole, or not at all.
 */
export async function writePdf(
  page: string,
  { pdf, path }: PdfOptions,
  { stdout, stderr, signal }: Terminal,
): Promise<number> {
  const browser = findBrowser(path);
  if (browser === undefined) {
    stderr.write('There is no PDF: install Chromium or Chrome, or print the page yourself.\n');
    return exitCode.ok;
  }
  await writeFor('--pdf', async () => {
    // On the same disk as the PDF, or it could not be moved.
    using directory = new ScratchDirectory(dirname(pdf));
    const [source, printed] = ['report.html', 'report.pdf'].map((file) =>
      resolve(directory.path, file),
    ) as [string, string];
    await writeFile(source, page);
    await print(browser, { source, printed, folder: dirname(source), signal });
    await whenFree(() => rename(printed, pdf));
  });
  stdout.write(`${pdf} is written\n`);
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
  /** Where the browser may write what it likes. */
  readonly folder: string;
  readonly signal: AbortSignal;
}

/** A browser needs some seconds. */
const limitMs = 120_000;

async function print(
  browser: string,
  { source, printed, folder, signal }: PrintJob,
): Promise<void> {
  const words = [
    ...['--headless', '--disable-gpu', '--no-first-run', '--no-pdf-header-footer'],
    '--generate-pdf-document-outline',
    // With the usual profile, a browser that is open already would take over.
    `--user-data-dir=${folder}`,
    `--print-to-pdf=${printed}`,
    // Root cannot have the sandbox, and the page is our own.
    ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
    pathToFileURL(source).href,
  ];
  signal.throwIfAborted();
  await new Promise<void>((done, fail) => {
    const end = (): boolean => child.kill('SIGKILL');
    const child = execFile(browser, words, { timeout: limitMs }, (error, _stdout, stderr) => {
      signal.removeEventListener('abort', end);
      if (error === null) done();
      else fail(new Error(stderr.trim().split('\n').at(-1) || error.message));
    });
    // The option `signal` of `execFile` would not wait until the browser has ended.
    signal.addEventListener('abort', end);
  });
}
