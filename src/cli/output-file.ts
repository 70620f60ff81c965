/**
 * Checks and writes the output files and directories that a user passes to a CLI command.
 *
 * A command checks its outputs (`checkOutputFile`, `prepareOutputDirectory`) before it does any
 * work, because a bad path discovered at the end would waste the whole run. An existing file is
 * overwritten only if it is empty or looks like the same kind of output. Every failure is reported
 * as `RAFT_INVALID_OPTION`.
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
import { RaftError } from '../base/errors.ts';
import { whenFree } from '../base/system/held-files.ts';
import { codeOf } from '../base/system/system.ts';

/**
 * The first bytes of each kind of output, keyed by the flag or argument that names the file. An
 * existing file that starts differently is never overwritten, since it may be an input, such as a
 * history accidentally placed after `--html`.
 */
const signatures = {
  '--csv': 'nodes,',
  '--history': '{"',
  '--html': '<!doctype html>',
  '--junit': '<?xml',
  '--out': '# Benchmarks',
  '--pdf': '%PDF',
  'a plot': '<svg',
  'the backup': 'balsaBAK',
} as const;

type Output = keyof typeof signatures;

/**
 * Runs `write`, and converts any failure into a `RAFT_INVALID_OPTION` error that names `option`.
 */
export async function writeFor(option: string, write: () => Promise<unknown>): Promise<void> {
  try {
    await write();
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const output = option.startsWith('--') ? `the ${option} output` : option;
    throw new RaftError('RAFT_INVALID_OPTION', `Cannot write ${output}: ${why}`, {
      cause,
      details: { option },
    });
  }
}

/** Writes a whole file. `mode` applies if the file is new. Rejects as `checkOutputFile` does. */
export async function writeOutput(
  option: Output,
  file: string,
  text: string,
  { mode = 0o666 }: { readonly mode?: number } = {},
): Promise<void> {
  await checkOutputFile(option, file);
  await writeFor(option, () => writeFile(file, text, { mode }));
}

/**
 * Like `writeOutput`, but replaces the file atomically, so a full disk or a killed process leaves
 * the old file rather than half of the new one. A symbolic link, a pipe or a file in a read-only
 * directory is written in place instead.
 */
export async function replaceOutput(option: Output, file: string, text: string): Promise<void> {
  await checkOutputFile(option, file);
  const found = lstatSync(file, { throwIfNoEntry: false });
  const mayRename = await access(dirname(file), constants.W_OK).then(
    () => found?.isFile() ?? true,
    () => false,
  );
  if (!mayRename) return await writeFor(option, () => writeFile(file, text));
  const temporary = resolve(dirname(file), `.balsa-${process.pid}.tmp`);
  await writeFor(option, async () => {
    await writeFile(temporary, text, { flag: 'wx', mode: found?.mode ?? 0o666 });
    await whenFree(() => rename(temporary, file));
  }).finally(() => rm(temporary, { force: true }));
}

/**
 * Checks that `file` can be written, without modifying it. Rejects with `RAFT_INVALID_OPTION` if it
 * cannot, or if it holds a different kind of content than this option produces.
 */
export async function checkOutputFile(option: Output, file: string): Promise<void> {
  await rejectUnrelatedFile(option, file);
  await writeFor(option, async () => {
    if (!existsSync(file) && (await isNew(file))) return;
    // Without O_NONBLOCK, opening a FIFO would block until it has a reader.
    const fd = openSync(file, constants.O_APPEND | constants.O_NONBLOCK | constants.O_WRONLY);
    // Leave a FIFO open, because closing it would signal end of file to its reader.
    if (!fstatSync(fd).isFIFO()) closeSync(fd);
  });
}

/**
 * Tests whether `file` can be created, by creating and then removing it. Returns false if it
 * already exists. For a dangling symbolic link, the target is tested and the link is left in place.
 */
async function isNew(file: string): Promise<boolean> {
  try {
    closeSync(openSync(file, 'wx'));
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    // A cycle of symbolic links makes this call throw, which stops the recursion.
    if (statSync(file, { throwIfNoEntry: false }) !== undefined) return false;
    return await isNew(resolve(realpathSync(dirname(file)), readlinkSync(file)));
  }
  await whenFree(() => rm(file));
  return true;
}

/**
 * Rejects with `RAFT_INVALID_OPTION` if `file` is a non-empty regular file that does not start like
 * this option's output.
 */
export async function rejectUnrelatedFile(option: Output, file: string): Promise<void> {
  const found = await stat(file).catch(() => undefined);
  if (!found?.isFile() || found.size === 0) return;
  await writeFor(option, async () => {
    const wanted = signatures[option];
    const handle = await open(file);
    const { buffer } = await handle.read(Buffer.alloc(wanted.length), 0, wanted.length, 0);
    await handle.close();
    if (buffer.toString() === wanted) return;
    throw new Error(
      `${file} already exists and contains a different kind of data. Choose another path, ` +
        'or delete the file.',
    );
  });
}

/** Creates the directory if necessary. Rejects with `RAFT_INVALID_OPTION` if it is not writable. */
export function prepareOutputDirectory(option: string, folder: string): Promise<void> {
  return writeFor(option, async () => {
    await mkdir(folder, { recursive: true });
    await access(folder, constants.W_OK);
  });
}
