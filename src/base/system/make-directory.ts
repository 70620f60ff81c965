/**
 * Creates directories that are durable, private to their owner, and usable by that owner even if
 * root creates them.
 */
import * as fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import { tryOrUndefined } from '../errors.ts';
import { syncFolder } from './folder-sync.ts';
import { codeOf } from './system.ts';

/**
 * Creates a directory and its missing parents, and makes them durable with `sync`. The `recursive`
 * option of Node.js is not used, because it retries forever in a directory that exists but accepts
 * no subdirectories, such as /proc or an automount point.
 */
export function makeDirectory(directory: string, sync: (path: string) => void = syncFolder): void {
  const path = resolve(directory);
  if (fs.existsSync(path) && fs.statSync(path).isDirectory()) return;
  const missing = [path];
  for (let above = dirname(path); !fs.existsSync(above); above = dirname(above)) {
    missing.push(above);
    if (above === dirname(above)) break;
  }
  for (const made of missing.toReversed()) {
    try {
      fs.mkdirSync(made, { mode: 0o700 });
    } catch (error) {
      // Another process may be creating the same directory, as the parent of its own store.
      if (codeOf(error) === 'EEXIST' && tryOrUndefined(() => fs.statSync(made).isDirectory()))
        continue;
      throw error;
    }
    tryOrUndefined(() => giveToOwnerOfFolder(made));
  }
  // Each new directory is an entry in its parent, so the parent is what must be synced.
  for (const made of missing) sync(dirname(made));
}

/**
 * When running as root inside another user's directory, returns that user, who should own the new
 * file. Files are accessible only to their owner, so one root-owned file would lock a service out
 * of its own store.
 */
export function ownerToInherit(path: string): fs.Stats | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  const folder = tryOrUndefined(() => fs.statSync(dirname(path)));
  return folder?.uid === 0 ? undefined : folder;
}

/** Gives a new file to the user that `ownerToInherit` returns, if any. */
export function giveToOwnerOfFolder(path: string): void {
  const owner = ownerToInherit(path);
  if (owner) fs.lchownSync(path, owner.uid, owner.gid);
}
