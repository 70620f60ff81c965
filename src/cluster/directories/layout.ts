/**
 * Types and path helpers that describe where the files of an on-disk cluster are.
 *
 * Each node has one directory: either `dataDir/NAME` or a path given per node. Members can change,
 * but the application's options keep naming the directories of the initial members (`founders`).
 * Two things are therefore tied to those paths:
 *
 * - The "home" directory, which contains the sockets for other processes. It is the `dataDir` or,
 *   with per-node paths, the directory of the first initial member.
 * - The "signposts": a copy of the membership record (`members.json`) on each path that the options
 *   name. A signpost leads to the current nodes, and keeps a start from bootstrapping a new cluster
 *   there.
 */

import { dirname, join, relative, sep } from 'node:path';
import type { NodeId } from '../../raft/index.ts';
import { socketPlacesOf } from '../../sharing/socket/socket-folder.ts';
import type { KnownDirectory } from '../../storage/descriptions.ts';
import { membersFilePath, type StoredMembership } from '../../storage/directory/members-file.ts';

/** The absolute path of each node's directory, by node name. */
export type Directories = Readonly<Record<NodeId, string>>;

/** The locations of a cluster's nodes. */
export interface NodeLocations {
  /** The directories of the initial members, including those that have since been removed. */
  readonly founders: Directories;
  /** The directories of the current nodes. */
  readonly directories: Directories;
  /**
   * The directories of removed nodes whose files may not have been deleted yet (`stored.leaving`).
   */
  readonly leaving?: Directories | undefined;
  /** The stored membership record. If there is none, the nodes are the initial members. */
  readonly stored?: StoredMembership | undefined;
}

/** What was found on disk when the options were resolved, before the directories were locked. */
export interface Layout extends Omit<NodeLocations, 'directories'> {
  /** Whether the `dataDir` option gives a separate path for each node. */
  readonly isPerNode: boolean;
  /**
   * The highest membership record version that was found. If the directories have a higher one once
   * they are locked, this layout is out of date.
   */
  readonly version?: number;
  /** The identity files found in the directories of the current nodes. */
  readonly known?: readonly KnownDirectory[];
  /**
   * Whether the directories are a temporary copy, whose membership records still point to the
   * originals.
   */
  readonly isTemporary?: boolean;
}

/**
 * Formats node names as a sorted, comma-separated list, for messages and for comparing sets of
 * nodes.
 */
export function formatNodeList(nodes: readonly NodeId[]): string {
  return [...nodes].sort().join(', ');
}

/** Returns the home directory of the cluster with these initial members. */
export function homeOf(initialMembers: Directories): string {
  return dirname(socketPlacesOf(initialMembers)[0]);
}

/**
 * Returns the parent directory if every path has the form `parent/NAME`, and otherwise `undefined`.
 */
export function commonParentOf(directories: Directories): string | undefined {
  const entries = Object.entries(directories);
  const parent = dirname(entries[0]?.[1] ?? '');
  const isOne = entries.every(([id, path]) => path === join(parent, id));
  return isOne && entries.length > 0 ? parent : undefined;
}

/**
 * Looks up a node's path. Checks own properties only, because a node may have a name like
 * `constructor`.
 */
export function pathIn(directories: Directories, id: NodeId): string | undefined {
  return Object.hasOwn(directories, id) ? directories[id] : undefined;
}

/**
 * Returns the location fields of a membership record. Paths inside a single `dataDir` are stored as
 * relative paths, so that the `dataDir` can be moved.
 */
export function recordedPlaces(
  initialMembers: Directories,
  nodes: Directories,
): Pick<StoredMembership, 'home' | 'paths'> {
  const home = homeOf(initialMembers);
  const isOne = commonParentOf(initialMembers) !== undefined;
  const paths = Object.entries({ ...initialMembers, ...nodes })
    .filter(([id, path]) => path !== join(home, id))
    .map(([id, path]) => {
      const inside = relative(home, path);
      return [id, isOne && inside.split(sep)[0] !== '..' ? inside : path];
    });
  return { home, paths: Object.fromEntries(paths) };
}

/**
 * Returns the path of the signpost in a `dataDir`. The file name depends on the initial members,
 * because clusters with different node names can share a `dataDir`.
 */
export function signpostIn(home: string, initialMembers: readonly NodeId[]): string {
  const [first] = initialMembers.toSorted();
  return first === 'n1' ? membersFilePath(home) : join(home, `members-${first}.json`);
}

export function isSignpostName(name: string): boolean {
  return /^members(?:-.+)?\.json$/.test(name);
}

/**
 * Returns the paths of all signposts: one in the `dataDir`, or one in each initial member's
 * directory.
 */
export function signpostsOf(initialMembers: Directories): string[] {
  const parent = commonParentOf(initialMembers);
  if (parent !== undefined) return [signpostIn(parent, Object.keys(initialMembers))];
  return Object.values(initialMembers).map(membersFilePath);
}
