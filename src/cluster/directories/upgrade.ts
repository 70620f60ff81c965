/**
 * Replaces the files of all nodes of a closed cluster in a crash-safe way (`replaceNodes`), and
 * uses that to upgrade a cluster from data format 1 (`upgradeNodes`). Backup imports and recoveries
 * use the same replacement.
 *
 *     every node: stage ──> every node: mark ──> every node: commit
 *
 * 1. Stage: write the new files next to the old ones. The earlier release can still open the
 *    cluster.
 * 2. Mark: rewrite the node's old identity file in the current format. The earlier release never
 *    runs a marked node, so the staged files cannot become outdated.
 * 3. Commit: switch to the staged files. The first commit decides the outcome: after a crash, the
 *    other nodes follow it (`resumeAll`).
 *
 * `storage/directory/replacement.ts` implements the steps for one node. The generators yield
 * wherever earlier writes must be durable, and are run by `inSteps` (`in-steps.ts`).
 */

import { type ConversionOptions, convertFormat1 } from '../../old-formats/format-1-log.ts';
import type { Machine } from '../../protocol/custom-machine.ts';
import { majorityOf } from '../../raft/quorum.ts';
import type { Identity, KnownDirectory } from '../../storage/descriptions.ts';
import { checkMachines, writeIdentity } from '../../storage/directory/identity.ts';
import {
  commit,
  discardStaged,
  finish,
  type Replacement,
  stage,
} from '../../storage/directory/replacement.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { dataFormat, sharedFormat } from '../../storage/format.ts';
import { mostUpToDate, type NodeContents, readContents } from '../../storage/node-contents.ts';
import { storageFailure, withRepairAdvice } from '../../storage/storage-error.ts';
import type { Directories } from './layout.ts';
import { type Finding, findingIn, surveyOf } from './survey.ts';

export interface UpgradeOptions extends Omit<ConversionOptions, 'isStore' | 'isMixed'> {
  readonly segmentBytes?: number | undefined;
}

/** The replacement for one node. `former` is the node's current identity, if it could be read. */
export type NodeReplacement = Replacement & { readonly former: Identity | undefined };

/**
 * Gives every node the same `contents`. Throws `RAFT_STORAGE_FAILED`. An error during staging
 * leaves all directories as they were.
 */
export function* replaceNodes(
  fs: FileSystem,
  nodes: readonly NodeReplacement[],
  contents: NodeContents,
): Generator<void> {
  try {
    for (const node of nodes) yield* at(node.directory, stage(fs, node, contents));
  } catch (error) {
    for (const { directory } of nodes) yield* catchError(discardStaged(fs, directory));
    throw error;
  }
  for (const { directory, former } of nodes) {
    if (former !== undefined && former.format < dataFormat) {
      yield* at(directory, mark(fs, directory, former));
    }
  }
  for (const { directory } of nodes) yield* at(directory, commit(fs, directory));
}

/**
 * Finishes replacements that were interrupted after one node had committed. Returns an entry for
 * each directory that needed this, with the error if it failed.
 */
export function* resumeAll(
  fs: FileSystem,
  nodes: readonly Finding[],
  all: readonly Finding[] = nodes,
): Generator<void, Map<string, unknown>> {
  const results = new Map<string, unknown>();
  for (const node of nodes) {
    const { directory, identity } = node;
    if (!isInterrupted(node, all)) continue;
    const steps = identity?.state === 'replacing' ? finish(fs, directory) : commit(fs, directory);
    results.set(directory, yield* catchError(at(directory, steps)));
  }
  return results;
}

/**
 * Whether a node is partway through its commit, or has staged files that another node has already
 * committed.
 */
export function isInterrupted({ identity, staged }: Finding, all: readonly Finding[]): boolean {
  if (identity?.state === 'replacing') return true;
  if (staged === undefined || staged.clusterId === identity?.clusterId) return false;
  return all.some((other) => other.identity?.clusterId === staged.clusterId);
}

/** Like `resumeAll`, but for a CLI command: throws the first error. */
export function* finishReplacement(fs: FileSystem, directories: Directories): Generator<void> {
  const survey = surveyOf(fs, directories);
  const nodes = Object.values(directories).map((path) => findingIn(survey, path));
  for (const failure of (yield* resumeAll(fs, nodes)).values()) if (failure) throw failure;
}

function* mark(fs: FileSystem, directory: string, identity: Identity): Generator<void> {
  writeIdentity(fs, directory, identity);
  yield;
}

/**
 * Upgrades the readable nodes of a cluster in data format 1, the oldest on-disk format. `size` is
 * the total number of nodes. Without a readable majority, it changes nothing and throws the first
 * read error, if there is one.
 *
 * A majority contains every committed entry, so its most up-to-date log has all of them (§5.4.1).
 * Every node gets that log, as if its owner had been elected. A single source is needed because
 * format 1 has no revisions: nodes with different snapshots would number them differently.
 */
export function* upgradeNodes(
  fs: FileSystem,
  nodes: readonly KnownDirectory[],
  { size, ...options }: UpgradeOptions & { readonly size: number },
): Generator<unknown> {
  const readable: (KnownDirectory & { readonly contents: NodeContents })[] = [];
  let damage: unknown;
  for (const node of nodes) {
    try {
      readable.push({ ...node, contents: readContents(fs, node.directory, node.identity) });
    } catch (error) {
      damage ??= withRepairAdvice(error, node.directory);
    }
    yield;
  }
  if (readable.length < majorityOf(size)) {
    if (damage !== undefined) throw damage;
    return;
  }
  const source = mostUpToDate(readable);
  const { format1Log = { isStore: true, isMixed: true }, ...kept } = source.identity;
  const loadMachine = async (): Promise<Machine> => {
    const machine = await options.loadMachine();
    checkMachines({ '': kept.machines?.[''] ?? '' }, { '': machine.name ?? '' }, source.directory);
    return machine;
  };
  const conversion = convertFormat1(source.contents, { ...options, ...format1Log, loadMachine });
  const converted = yield* at(source.directory, conversion);
  const { last, snapshot } = source.contents;
  // Derive the id from the log, so that equal ids mean equal files and two attempts that started
  // from the same log are compatible.
  const clusterId = [kept.clusterId, snapshot?.name.index ?? 0, last.index, last.term].join('-');
  const replacements = readable.map(({ directory, identity: former }) => ({
    directory,
    former,
    identity: { ...kept, clusterId, nodeId: former.nodeId, formerClusterId: kept.clusterId },
    segmentBytes: options.segmentBytes,
  }));
  const currentTerm = Math.max(...readable.map(({ contents }) => contents.currentTerm));
  yield* replaceNodes(fs, replacements, { ...converted, currentTerm });
}

/** Whether a node was missing or damaged while the cluster of `upgraded` was upgraded. */
export function hasMissedUpgrade(identity: Identity, upgraded: Identity): boolean {
  const isOld = identity.format < sharedFormat || identity.format1Log !== undefined;
  return isOld && identity.clusterId === upgraded.formerClusterId;
}

/**
 * Gives a node that missed the upgrade a copy of the log of an upgraded node, which may be running.
 * This is safe because every upgraded node has all that was committed in format 1, and this node
 * has never voted in the upgraded cluster.
 */
export function* upgradeLateNode(
  fs: FileSystem,
  { directory, identity: former }: KnownDirectory,
  upgraded: readonly KnownDirectory[],
  { segmentBytes }: Pick<UpgradeOptions, 'segmentBytes'>,
): Generator<void> {
  function* copy(source: KnownDirectory): Generator<void> {
    const contents = readContents(fs, source.directory, source.identity);
    const identity = { ...source.identity, nodeId: former.nodeId };
    yield* at(directory, stage(fs, { directory, identity, segmentBytes }, contents));
  }
  let failure: unknown;
  for (const source of upgraded) {
    failure = yield* catchError(copy(source));
    if (failure === undefined) return yield* at(directory, commit(fs, directory));
  }
  yield* catchError(discardStaged(fs, directory));
  throw failure;
}

/** Runs a generator to completion, and returns its error instead of throwing it. */
export function* catchError(steps: Generator<void>): Generator<void, unknown> {
  try {
    yield* steps;
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Runs a generator, and converts any error into a storage error for this directory. */
function* at<Y, T>(directory: string, steps: Generator<Y, T>): Generator<Y, T> {
  try {
    return yield* steps;
  } catch (error) {
    throw storageFailure(error, 'upgrading the files', directory);
  }
}
