/**
 * Checks the location of a new store before anything is created there. This file only reads.
 *
 * The location must not be inside build output (`build-output.ts`). It is also rejected if the
 * options look like a mistaken attempt to open an existing store, because they have different node
 * names or a path that is one level too high or too low. The application would then see an empty
 * store instead of its data.
 */
import { basename, dirname, join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import type { Identity } from '../../storage/descriptions.ts';
import { isLocked } from '../../storage/directory/directory-lock.ts';
import { readIdentity } from '../../storage/directory/identity.ts';
import { readOnlyFileSystem as fs } from '../../storage/file-system/file-system.ts';
import type { ResolvedOptions } from '../options.ts';
import { rejectBuildOutput } from './build-output.ts';
import { decide, nodeMismatchError } from './decision.ts';
import { type Directories, formatNodeList, homeOf } from './layout.ts';
import { lookUp, surveyAt } from './lookup.ts';

/** The directory of an existing node. */
interface Found {
  readonly directory: string;
  readonly identity: Identity;
}

/** Rejects with `RAFT_INVALID_OPTION` if the options would create a store in an unsafe place. */
export async function checkNewStore({
  dataDir: directories,
  layout,
}: Pick<ResolvedOptions, 'dataDir' | 'layout'>): Promise<void> {
  if (directories === undefined || layout === undefined || layout.known?.length) return;
  // Only a new store is checked. For an existing one, `decide` runs again once the locks are held.
  const decision = decide(surveyAt(fs, layout, directories), { ...layout, directories });
  if (decision.kind !== 'bootstrap') return;
  rejectBuildOutput(Object.values(directories));
  const found = layout.isPerNode ? nearPaths(directories) : await nearDataDir(directories);
  if (found === undefined) return;
  const { directory, identity } = found;
  const own = basename(directory) === identity.nodeId ? ` (${dirname(directory)})` : '';
  throw optionError(
    'dataDir',
    `The options would create an empty store, but ${directory} contains node ${identity.nodeId} ` +
      `of an existing one. To open that store, pass its 'dataDir'${own}. To create another ` +
      'store, use a directory that contains no store.',
  );
}

/**
 * Looks for another store's nodes in a single `dataDir`, and one level below it. Throws if the
 * `dataDir` contains a cluster with different node names.
 */
async function nearDataDir(directories: Directories): Promise<Found | undefined> {
  const home = homeOf(directories);
  const ids = Object.keys(directories);
  // Another process may be creating this very store, so a cluster of the same nodes is no conflict.
  const other = lookUp(fs, home).clusters.find(({ names }) => {
    return formatNodeList(names) !== formatNodeList(ids);
  });
  if (other !== undefined) throw nodeMismatchError(ids, home, Object.keys(other.directories));
  const entries = entriesOf(home).filter((path) => !Object.values(directories).includes(path));
  // Consider only initial members, because a node that was added later may belong to a cluster with
  // a different `dataDir`.
  const founder = nodesAt(entries).find(({ identity }) => identity.nodes.includes(identity.nodeId));
  if (founder !== undefined) return founder;
  // An application that has the inner store open is nesting its stores on purpose.
  for (const node of nodesAt(entries.flatMap(entriesOf))) {
    if (!(await isLocked(node.directory).catch(() => false))) return node;
  }
  return undefined;
}

/**
 * For a `dataDir` with one path per node, looks for another store's nodes in the parent, the
 * children and the siblings of each path.
 */
function nearPaths(directories: Directories): Found | undefined {
  const paths = Object.values(directories);
  const nested = nodesAt(paths.flatMap((path) => [dirname(path), ...entriesOf(path)]));
  // Paths such as /disk/orders and /disk/cache are separate stores, but /disk/a and /disk/b, if
  // they are named after their nodes, suggest a renamed node.
  const siblings = Object.entries(directories)
    .filter(([id, path]) => basename(path) === id)
    .flatMap(([, path]) => nodesAt(entriesOf(dirname(path))))
    .filter(({ directory, identity }) => basename(directory) === identity.nodeId);
  return [...nested, ...siblings].find(({ directory }) => !paths.includes(directory));
}

function entriesOf(directory: string): string[] {
  return (tryOrUndefined(() => fs.list(directory)) ?? []).map((name) => join(directory, name));
}

function nodesAt(paths: readonly string[]): Found[] {
  return paths.flatMap((directory) => {
    const identity = tryOrUndefined(() => readIdentity(fs, directory));
    return identity === undefined ? [] : [{ directory, identity }];
  });
}
