/**
 * Where the files of a cluster are, apart from the directories of its present nodes.
 *
 * The options of a program name the directories of the founders for ever. So the folder of sockets
 * follows from those. A copy of the roster on each path that the options name leads to the present
 * nodes: a signpost. It also keeps a start from founding a new cluster there.
 */

import { dirname, join, relative, sep } from 'node:path';
import type { NodeId } from '../../raft/index.js';
import { socketPlacesOf } from '../../sharing/socket/socket-folder.js';
import { membersFilePath, type StoredMembership } from '../../storage/directory/members-file.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';

/** The absolute path of a directory, by the name of its node. */
export type Directories = Readonly<Record<NodeId, string>>;

/** Where the nodes of a cluster are. */
export interface Places {
  /** The directories of the founders, also of those that are gone. */
  readonly founders: Directories;
  /** Those of the present nodes. */
  readonly directories: Directories;
  /** Those of `stored.leaving`. */
  readonly leaving?: Directories | undefined;
  /** Absent: the nodes are the founders. */
  readonly stored?: StoredMembership | undefined;
}

/** What the options of a cluster keep of the survey that came before them. */
export interface Layout extends Omit<Places, 'directories'> {
  /** Whether the option `dataDir` has a path for each node. */
  readonly isPerNode: boolean;
  /** The highest version of a roster. If the locked directories have another, it is out of date. */
  readonly version?: number;
  /** The identities in the directories of the present nodes. */
  readonly known?: readonly KnownDirectory[];
  /** Whether the directories are a temporary copy. Their rosters lead to the originals. */
  readonly isTemporary?: boolean;
}

export function listOf(nodes: readonly NodeId[]): string {
  return [...nodes].sort().join(', ');
}

/** The `dataDir` of these founders. With a path for each, the directory of the first. */
export function homeOf(initialMembers: Directories): string {
  return dirname(socketPlacesOf(initialMembers)[0]);
}

/** The directory in which each of these has the name of its node, if there is one. */
export function commonParentOf(directories: Directories): string | undefined {
  const entries = Object.entries(directories);
  const parent = dirname(entries[0]?.[1] ?? '');
  const isOne = entries.every(([id, path]) => path === join(parent, id));
  return isOne && entries.length > 0 ? parent : undefined;
}

/** A node may have a name that every object inherits. */
export function pathIn(directories: Directories, id: NodeId): string | undefined {
  return Object.hasOwn(directories, id) ? directories[id] : undefined;
}

/** What a roster records of these nodes. Paths inside one `dataDir` move with it. */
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

/** The signpost in a `dataDir`. Clusters whose nodes have different names can share that. */
export function signpostIn(home: string, initialMembers: readonly NodeId[]): string {
  const [first] = initialMembers.toSorted();
  return first === 'n1' ? membersFilePath(home) : join(home, `members-${first}.json`);
}

export function isSignpostName(name: string): boolean {
  return /^members(?:-.+)?\.json$/.test(name);
}

/** The files that lead from the options of the founding to the nodes: one on each of their paths. */
export function signpostsOf(initialMembers: Directories): string[] {
  const parent = commonParentOf(initialMembers);
  if (parent !== undefined) return [signpostIn(parent, Object.keys(initialMembers))];
  return Object.values(initialMembers).map(membersFilePath);
}
