/**
 * What the start of a cluster adds to the disk, so that a start that is refused can take it back.
 *
 * Only the nodes can tell whether their machines load and fit. By then a new cluster is founded, or
 * restored from a backup. Its files can go, unless another process may have written to it.
 */

import { existsSync, readdirSync, rmdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { orNothing } from '../../base/errors.js';
import type { Identity } from '../descriptions.js';
import { nodeFileSystem } from '../file-system/file-system.js';
import { readContents } from '../node-contents.js';
import { identityPath, readIdentity, writeIdentity } from './identity.js';

const nodeFile = /\.(?:wal|snapshot|snapshot-part)$/;

export class Footprint {
  readonly #directories: readonly string[];
  readonly #clusterId: string;
  /** Directories that did not exist, each before its parent. */
  readonly #missing: readonly string[];
  /** Whether no directory had a file of a node, and no other process has used them since. */
  #isOwn: boolean;
  #identities: readonly (Identity | undefined)[] = [];
  /** Where the logs of the new cluster end until it has a leader. */
  #lastIndex = 0;

  /** Looks at the disk before the start. `clusterId` is the id that a new cluster gets. */
  constructor(directories: readonly string[], clusterId: string) {
    this.#directories = directories;
    this.#clusterId = clusterId;
    const missing = new Set(directories.flatMap(missingAbove));
    this.#missing = [...missing].sort((one, other) => other.length - one.length);
    this.#isOwn = directories.every((directory) => {
      const isEmpty = (): boolean => filesIn(directory).length === 0;
      return !existsSync(identityPath(directory)) && orNothing(isEmpty) === true;
    });
  }

  /**
   * The start has got the locks. Until then, another process may have run here. `lastIndex` is that
   * of the log which this start has restored, or 0.
   */
  noteLocked(lastIndex: number): void {
    this.#identities = this.#directories.map(identityOf);
    this.#lastIndex = lastIndex;
    this.keepIfUsed();
  }

  /** If a log has grown, `removeFiles` does nothing. The caller holds the locks, and no node runs. */
  keepIfUsed(): void {
    this.#isOwn &&= this.#directories.every((directory) => {
      const identity = identityOf(directory);
      const contents =
        identity && orNothing(() => readContents(nodeFileSystem, directory, identity));
      return (contents?.last.index ?? 0) <= this.#lastIndex;
    });
  }

  /**
   * Removes the files of a cluster that this start has founded. The caller holds the locks, and no
   * node runs. `state` is what the identities said before the cluster counted as founded.
   */
  removeFiles(state: 'founding' | 'restoring'): void {
    if (!this.#isOwn) return;
    orNothing(() => {
      const nodes = this.#directories.flatMap((directory) => {
        const identity = readIdentity(nodeFileSystem, directory);
        return identity === undefined ? [] : [{ directory, identity }];
      });
      if (nodes.some(({ identity }) => identity.clusterId !== this.#clusterId)) return;
      // After a crash, a founded node without its log would count as lost.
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
   * A node records the names of its machines before it restores their state. If that fails, the
   * names must not lock the right machines out. The caller holds the locks, and no node runs.
   */
  restoreIdentities(): void {
    for (const [at, directory] of this.#directories.entries()) {
      const [before, now] = [this.#identities[at], identityOf(directory)];
      if (before === undefined || now === undefined) continue;
      const isSameLog = (['format', 'clusterId', 'state'] as const).every((name) => {
        return before[name] === now[name];
      });
      if (!isSameLog || JSON.stringify(before) === JSON.stringify(now)) continue;
      orNothing(() => writeIdentity(nodeFileSystem, directory, before));
    }
  }

  /** Removes the directories that this start has made, if they are empty. */
  removeDirectories(): void {
    for (const directory of this.#missing) orNothing(() => rmdirSync(directory));
  }
}

function identityOf(directory: string): Identity | undefined {
  return orNothing(() => readIdentity(nodeFileSystem, directory));
}

function missingAbove(path: string): string[] {
  const isThere = orNothing(() => existsSync(path)) ?? true;
  return isThere || dirname(path) === path ? [] : [path, ...missingAbove(dirname(path))];
}

function filesIn(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).filter((name) => nodeFile.test(name)) : [];
}
