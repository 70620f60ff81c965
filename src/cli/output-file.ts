/**
 * Files and folders that the user names and a command writes. A command tries them before it runs
 * anything: found out at the end, it would cost the whole run.
 */
import { closeSync, existsSync, fstatSync, openSync } from 'node:fs';
import { access, constants, mkdir, open, rm, stat, writeFile } from 'node:fs/promises';
import { RaftError } from '../errors.js';
import { whenFree } from '../system/held-files.js';

/**
 * How a file begins that a command writes, by the option or argument that names it. A file that
 * begins in another way is not replaced: it may be an input, such as a history after `--html`.
 */
const beginnings = {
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
 * Rejects with `RAFT_INVALID_OPTION` if the file cannot be written, or is not one that this option
 * may replace. Leaves the file as it was.
 */
export async function tryFile(option: Output, file: string): Promise<void> {
  await refuseOther(option, file);
  await writeFor(option, async () => {
    const wasThere = existsSync(file);
    // Without O_NONBLOCK, this would wait until somebody reads a FIFO.
    const { O_APPEND, O_CREAT, O_NONBLOCK, O_WRONLY } = constants;
    const fd = openSync(file, O_APPEND | O_CREAT | O_NONBLOCK | O_WRONLY);
    // If a FIFO is closed, its reader believes that the output has ended.
    if (fstatSync(fd).isFIFO()) return;
    closeSync(fd);
    if (!wasThere) await whenFree(() => rm(file));
  });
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
