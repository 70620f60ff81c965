/** A temporary copy of a closed cluster, for whoever must open it without changing it. */
import { existsSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { storageFailure } from '../storage-error.js';
import { lockDirectories } from './directory-lock.js';

/** Disposing it removes the copy, and unlocks the originals. */
export interface DirectoryCopy extends AsyncDisposable {
  /** The copy of each directory, by the name of its node. */
  readonly directories: Readonly<Record<string, string>>;
  /** The same error, with the paths of the originals in its message. */
  aboutOriginals(error: unknown): unknown;
}

const nodeFile = /\.(?:wal|snapshot|json)(?:\.staged)?$/;

/**
 * Locks the directories of these nodes and copies them. A missing one is missing in the copy, too.
 * Rejects with `RAFT_STORAGE_LOCKED` and `RAFT_STORAGE_FAILED`.
 */
export async function copyDirectories(
  originals: Readonly<Record<string, string>>,
): Promise<DirectoryCopy> {
  const locks = await lockDirectories(Object.values(originals).filter((path) => existsSync(path)));
  let root: string | undefined;
  const dispose = async (): Promise<void> => {
    locks[Symbol.dispose]();
    if (root !== undefined) await rm(root, { recursive: true, force: true });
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
  for (const name of await readdir(from)) {
    if (nodeFile.test(name)) await copyFile(join(from, name), join(to, name));
  }
}
