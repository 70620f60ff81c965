/**
 * Copies the data directories of a closed cluster to a temporary location. Starting a cluster
 * writes to its files, so callers that must leave the originals untouched, such as CLI commands
 * that only read, open the copy instead.
 */

import { existsSync, statSync } from 'node:fs';
import { chmod, copyFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { isHeldExclusively, whenFree } from '../../base/system/held-files.ts';
import { storageFailure } from '../storage-error.ts';
import { isLocked, lockDirectories } from './directory-lock.ts';

/** A temporary copy. Disposing it removes the copy and releases any locks on the originals. */
export interface DirectoryCopy extends AsyncDisposable {
  /** The path of each copied directory, keyed by node id. */
  readonly directories: Readonly<Record<string, string>>;
  /** Rewrites an error's message to name the original paths instead of the copies. */
  withOriginalPaths(error: unknown): unknown;
}

export interface CopyAtRest extends DirectoryCopy {
  /**
   * Whether an original file has changed since it was copied. Rejects with `RAFT_STORAGE_LOCKED`
   * while a process is using the originals.
   */
  isOutdated(): Promise<boolean>;
}

type Originals = Readonly<Record<string, string>>;

/** Whether a file with this name is part of a node's stored state. */
export function isNodeFile(name: string): boolean {
  return /\.(?:wal|snapshot|json|receipts|inputs)(?:\.staged)?$/.test(name);
}

/**
 * Locks the directories of these nodes and copies them. A missing directory is also missing in the
 * copy. Rejects with `RAFT_STORAGE_LOCKED` or `RAFT_STORAGE_FAILED`.
 */
export async function copyDirectories(originals: Originals): Promise<DirectoryCopy> {
  return await copyUnder(await lockDirectories(existing(originals)), originals);
}

/**
 * Like `copyDirectories`, but takes no lock, so an application may start at any time. Rejects with
 * `RAFT_STORAGE_LOCKED` if one is running, or if a file changed during the copy.
 */
export async function copyAtRest(originals: Originals): Promise<CopyAtRest> {
  const before = await fingerprintOf(originals);
  const isOutdated = async (): Promise<boolean> => (await fingerprintOf(originals)) !== before;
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

/**
 * Returns a fingerprint that changes with any write to these nodes' files. Rejects if a process has
 * locked one of the directories.
 */
async function fingerprintOf(originals: Originals): Promise<string> {
  const stamps: string[] = [];
  for (const directory of existing(originals)) {
    try {
      if (await isLocked(directory)) throw inUse(directory);
      for (const name of (await readdir(directory)).filter(isNodeFile).sort()) {
        const file = statSync(join(directory, name), { bigint: true, throwIfNoEntry: false });
        stamps.push(`${name} ${file?.ino} ${file?.size} ${file?.mtimeNs}`);
      }
    } catch (error) {
      throw storageFailure(error, 'listing the files', directory);
    }
  }
  return stamps.join('\n');
}

function existing(originals: Originals): string[] {
  return Object.values(originals).filter((path) => existsSync(path));
}

function inUse(directory: string): RaftError {
  const message = `${directory} is in use by another process. Close the cluster first.`;
  return new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}

/** Makes the copy, which takes over `locks` and releases them when it is disposed or fails. */
async function copyUnder(
  locks: Disposable | undefined,
  originals: Originals,
): Promise<DirectoryCopy> {
  let root: string | undefined;
  const dispose = async (): Promise<void> => {
    locks?.[Symbol.dispose]();
    if (root !== undefined) await removeDirectory(root);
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
    throw storageFailure(
      error,
      `copying the files to ${tmpdir()}`,
      nodes.at(-1)?.from ?? 'the cluster',
    );
  }
  return {
    directories: Object.fromEntries(nodes.map(({ nodeId, to }) => [nodeId, to])),
    withOriginalPaths: (error) => {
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

function removeDirectory(path: string): Promise<void> {
  return whenFree(() => rm(path, { recursive: true, force: true }));
}
