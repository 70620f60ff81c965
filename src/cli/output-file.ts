/**
 * Files and folders that the user names and a command writes. A command tries them before it runs
 * anything: found out at the end, it would cost the whole run.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  lstatSync,
  openSync,
  readlinkSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { access, constants, mkdir, open, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { RaftError } from '../base/errors.js';
import { whenFree } from '../base/system/held-files.js';
import { codeOf } from '../base/system/system.js';

/**
 * How a file begins that a command writes, by the option or argument that names it. A file that
 * begins in another way is not replaced: it may be an input, such as a history after `--html`.
 */
const beginnings = {
  '--csv': 'nodes,',
  '--history': '{"',
  '--html': '<!doctype html>',
  '--junit': '<?xml',
  '--out': '# Benchmarks',
  '--pdf': '%PDF',
  'a plot': '<svg',
  'the backup': 'balsaBAK',
} as const;

type Output = keyof typeof beginnings;

/** Does what writes. A failure becomes `RAFT_INVALID_OPTION`, which names the option. */
export async function writeFor(option: string, write: () => Promise<unknown>): Promise<void> {
  try {
    await write();
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new RaftError('RAFT_INVALID_OPTION', `${option} cannot be written: ${why}`, {
      cause,
      details: { option },
    });
  }
}

/** Writes a whole file. Rejects as `tryFile` does. */
export async function writeOutput(option: Output, file: string, text: string): Promise<void> {
  await tryFile(option, file);
  await writeFor(option, () => writeFile(file, text));
}

/**
 * As `writeOutput`, but a full disk or a kill leaves the old file, and never half of the new one.
 * A link, a pipe and a file in a read-only folder are written in place.
 */
export async function replaceOutput(option: Output, file: string, text: string): Promise<void> {
  await tryFile(option, file);
  const found = lstatSync(file, { throwIfNoEntry: false });
  const mayRename = await access(dirname(file), constants.W_OK).then(
    () => found?.isFile() ?? true,
    () => false,
  );
  if (!mayRename) return await writeFor(option, () => writeFile(file, text));
  const draft = resolve(dirname(file), `.balsa-${process.pid}.tmp`);
  await writeFor(option, async () => {
    await writeFile(draft, text, { flag: 'wx', mode: found?.mode ?? 0o666 });
    await whenFree(() => rename(draft, file));
  }).finally(() => rm(draft, { force: true }));
}

/**
 * Rejects with `RAFT_INVALID_OPTION` if the file cannot be written, or is not one that this option
 * may replace. Leaves the file as it was.
 */
export async function tryFile(option: Output, file: string): Promise<void> {
  await refuseOther(option, file);
  await writeFor(option, async () => {
    if (!existsSync(file) && (await isNew(file))) return;
    // Without O_NONBLOCK, this would wait until somebody reads a FIFO.
    const fd = openSync(file, constants.O_APPEND | constants.O_NONBLOCK | constants.O_WRONLY);
    // If a FIFO is closed, its reader believes that the output has ended.
    if (!fstatSync(fd).isFIFO()) closeSync(fd);
  });
}

/** Makes the file and removes it again, unless it exists. A link stays, wherever it leads. */
async function isNew(file: string): Promise<boolean> {
  try {
    closeSync(openSync(file, 'wx'));
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    // A loop of links fails here.
    if (statSync(file, { throwIfNoEntry: false }) !== undefined) return false;
    return await isNew(resolve(realpathSync(dirname(file)), readlinkSync(file)));
  }
  await whenFree(() => rm(file));
  return true;
}

/** Rejects with `RAFT_INVALID_OPTION` if there is a file that this option may not replace. */
export async function refuseOther(option: Output, file: string): Promise<void> {
  const found = await stat(file).catch(() => undefined);
  if (!found?.isFile() || found.size === 0) return;
  await writeFor(option, async () => {
    const wanted = beginnings[option];
    const handle = await open(file);
    const { buffer } = await handle.read(Buffer.alloc(wanted.length), 0, wanted.length, 0);
    await handle.close();
    if (buffer.toString() === wanted) return;
    throw new Error(`${file} is another kind of file; name a new one, or remove it`);
  });
}

/** Makes the folder. Rejects with `RAFT_INVALID_OPTION` if nothing can be written there. */
export function tryFolder(option: string, folder: string): Promise<void> {
  return writeFor(option, async () => {
    await mkdir(folder, { recursive: true });
    await access(folder, constants.W_OK);
  });
}
