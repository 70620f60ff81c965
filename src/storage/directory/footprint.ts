/**
 * Tracks what starting a cluster adds to the disk, so that a failed startup can be rolled back.
 *
 * Some problems show only once the nodes run, such as a state machine that does not load or does
 * not match the data. By then a new cluster has already been bootstrapped or restored from a
 * backup. The files and directories that the start created (its _footprint_) can be removed again,
 * unless another process may have written to them.
 */

import { existsSync, readdirSync, rmdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import type { Identity } from '../descriptions.ts';
import { nodeFileSystem } from '../file-system/file-system.ts';
import { readContents } from '../node-contents.ts';
import { identityPath, readIdentity, writeIdentity } from './identity.ts';

const nodeFile = /\.(?:wal|snapshot|snapshot-part)$/;

export class StartupFootprint {
  readonly #directories: readonly string[];
  readonly #clusterId: string;
  /** The directories that did not exist before startup, each listed before its parent. */
  readonly #missing: readonly string[];
  /**
   * Whether no directory contained node files before startup, and no other process has used them
   * since.
   */
  #isOwn: boolean;
  /** The contents of each directory's `identity.json` when the locks were acquired. */
  #identities: readonly (Identity | undefined)[] = [];
  /** The last log index of the new cluster before it has elected a leader. */
  #lastIndex = 0;

  /** Inspects the disk before startup. `clusterId` is the id that a new cluster would get. */
  constructor(directories: readonly string[], clusterId: string) {
    this.#directories = directories;
    this.#clusterId = clusterId;
    const missing = new Set(directories.flatMap(missingAbove));
    this.#missing = [...missing].sort((one, other) => other.length - one.length);
    this.#isOwn = directories.every((directory) => {
      const isEmpty = (): boolean => filesIn(directory).length === 0;
      return !existsSync(identityPath(directory)) && tryOrUndefined(isEmpty) === true;
    });
  }

  /**
   * Call this once startup holds the directory locks. Until then, another process may have run a
   * cluster here. `lastIndex` is the last index of the log that this startup restored, or 0.
   */
  recordLocked(lastIndex: number): void {
    this.#identities = this.#directories.map(identityOf);
    this.#lastIndex = lastIndex;
    this.keepIfUsed();
  }

  /**
   * Disables `removeFiles` if any log has grown. The caller must hold the locks, and no node may be
   * running.
   */
  keepIfUsed(): void {
    this.#isOwn &&= this.#directories.every((directory) => {
      const identity = identityOf(directory);
      const contents =
        identity && tryOrUndefined(() => readContents(nodeFileSystem, directory, identity));
      return (contents?.last.index ?? 0) <= this.#lastIndex;
    });
  }

  /**
   * Removes the files of a cluster that this startup bootstrapped. The caller must hold the locks,
   * and no node may be running. `state` is the state that the identity files had before `founded`,
   * which marks a cluster that may have run.
   */
  removeFiles(state: 'founding' | 'restoring'): void {
    if (!this.#isOwn) return;
    tryOrUndefined(() => {
      const nodes = this.#directories.flatMap((directory) => {
        const identity = readIdentity(nodeFileSystem, directory);
        return identity === undefined ? [] : [{ directory, identity }];
      });
      if (nodes.some(({ identity }) => identity.clusterId !== this.#clusterId)) return;
      // Reset the state first. After a crash, a `founded` node without a log would be considered
      // lost.
      for (const { directory, identity } of nodes) {
        writeIdentity(nodeFileSystem, directory, { ...identity, state });
      }
      for (const { directory } of nodes) {
        for (const name of filesIn(directory)) nodeFileSystem.remove(join(directory, name));
        nodeFileSystem.syncDirectory(directory);
        nodeFileSystem.remove(identityPath(directory));
      }
    });
  }

  /**
   * Restores the identity files to what they were when the locks were acquired. A node records the
   * names of its state machines before it restores their state, and if that fails, the recorded
   * names must not lock out the correct state machines. The caller must hold the locks, and no node
   * may be running.
   */
  restoreIdentities(): void {
    for (const [at, directory] of this.#directories.entries()) {
      const [before, now] = [this.#identities[at], identityOf(directory)];
      if (before === undefined || now === undefined) continue;
      const isSameLog = (['format', 'clusterId', 'state'] as const).every((name) => {
        return before[name] === now[name];
      });
      if (!isSameLog || JSON.stringify(before) === JSON.stringify(now)) continue;
      tryOrUndefined(() => writeIdentity(nodeFileSystem, directory, before));
    }
  }

  /** Removes the directories that this startup created, if they are empty. */
  removeDirectories(): void {
    for (const directory of this.#missing) tryOrUndefined(() => rmdirSync(directory));
  }
}

function identityOf(directory: string): Identity | undefined {
  return tryOrUndefined(() => readIdentity(nodeFileSystem, directory));
}

function missingAbove(path: string): string[] {
  const isThere = tryOrUndefined(() => existsSync(path)) ?? true;
  return isThere || dirname(path) === path ? [] : [path, ...missingAbove(dirname(path))];
}

function filesIn(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).filter((name) => nodeFile.test(name)) : [];
}
