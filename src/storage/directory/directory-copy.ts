/** A temporary copy of a closed cluster, for whoever must open it without changing it. */

import { existsSync, statSync } from 'node:fs';
import { chmod, copyFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.js';
import { isHeldExclusively, whenFree } from '../../base/system/held-files.js';
import { storageFailure } from '../storage-error.js';
import { isLocked, lockDirectories } from './directory-lock.js';

/** Disposing it removes the copy, and unlocks the originals. */
export interface DirectoryCopy extends AsyncDisposable {
  /** The copy of each directory, by the name of its node. */
  readonly directories: Readonly<Record<string, string>>;
  /** The same error, with the paths of the originals in its message. */
  aboutOriginals(error: unknown): unknown;
}

export interface CopyAtRest extends DirectoryCopy {
  /** Whether a file has changed since. Rejects with `RAFT_STORAGE_LOCKED` while a process runs. */
  isOutdated(): Promise<boolean>;
}

type Originals = Readonly<Record<string, string>>;

/** Whether a file of this name is part of what a node has stored. */
export function isNodeFile(name: string): boolean {
  return /\.(?:wal|snapshot|json)(?:\.staged)?$/.test(name);
}

/**
 * Locks the directories of these nodes and copies them. A missing one is missing in the copy, too.
 * Rejects with `RAFT_STORAGE_LOCKED` and `RAFT_STORAGE_FAILED`.
 */
export async function copyDirectories(originals: Originals): Promise<DirectoryCopy> {
  return await copyUnder(await lockDirectories(existing(originals)), originals);
}

/**
 * The same without a lock, so a program may start at any time. Rejects with `RAFT_STORAGE_LOCKED`
 * if one runs, or has changed a file meanwhile.
 */
export async function copyAtRest(originals: Originals): Promise<CopyAtRest> {
  const before = await stampOf(originals);
  const isOutdated = async (): Promise<boolean> => (await stampOf(originals)) !== before;
  const assertAtRest = async (): Promise<void> => {
    if (await isOutdated()) throw inUse(existing(originals).join(', '));
  };
  const copy = await copyUnder(undefined, originals).catch(async (error: unknown) => {
    await assertAtRest();
    throw error;
  });
  await assertAtRest().catch(async (error: unknown) => {
    await copy[Symbol.asyncDispose]();
    throw error;
  });
  return { ...copy, isOutdated };
}

/** Differs after any write to the files of these nodes. Rejects if a process has one of them. */
async function stampOf(originals: Originals): Promise<string> {
  const stamps: string[] = [];
  for (const directory of existing(originals)) {
    try {
      if (await isLocked(directory)) throw inUse(directory);
      for (const name of (await readdir(directory)).filter(isNodeFile).sort()) {
        const file = statSync(join(directory, name), { bigint: true, throwIfNoEntry: false });
        stamps.push(`${name} ${file?.ino} ${file?.size} ${file?.mtimeNs}`);
      }
    } catch (error) {
      throw storageFailure(error, 'listing its files', directory);
    }
  }
  return stamps.join('\n');
}

function existing(originals: Originals): string[] {
  return Object.values(originals).filter((path) => existsSync(path));
}

function inUse(directory: string): RaftError {
  const message = `${directory} is in use by another process; expected a closed cluster`;
  return new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}

async function copyUnder(
  locks: Disposable | undefined,
  originals: Originals,
): Promise<DirectoryCopy> {
  let root: string | undefined;
  const dispose = async (): Promise<void> => {
    locks?.[Symbol.dispose]();
    if (root !== undefined) await removeFolder(root);
  };
  const nodes: { nodeId: string; from: string; to: string }[] = [];
  try {
    root = await mkdtemp(join(tmpdir(), 'balsa-copy-'));
    for (const [nodeId, from] of Object.entries(originals)) {
      const to = join(root, String(nodes.length));
      nodes.push({ nodeId, from, to });
      if (existsSync(from)) await copyFiles(from, to);
    }
  } catch (error) {
    await dispose();
    throw storageFailure(error, `copying it to ${tmpdir()}`, nodes.at(-1)?.from ?? 'the cluster');
  }
  return {
    directories: Object.fromEntries(nodes.map(({ nodeId, to }) => [nodeId, to])),
    aboutOriginals: (error) => {
      if (!(error instanceof Error)) return error;
      for (const { from, to } of nodes) error.message = error.message.replaceAll(to, () => from);
      return error;
    },
    [Symbol.asyncDispose]: dispose,
  };
}

async function copyFiles(from: string, to: string): Promise<void> {
  await mkdir(to);
  for (const name of (await readdir(from)).filter(isNodeFile)) {
    await whenFree(() => copyFile(join(from, name), join(to, name)), isHeldExclusively);
    // The original may be read-only.
    await chmod(join(to, name), 0o600);
  }
}

function removeFolder(path: string): Promise<void> {
  return whenFree(() => rm(path, { recursive: true, force: true }));
}
