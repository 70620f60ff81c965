/** Where the nodes of the clusters in a directory are, if their members have changed. */
import { basename, join, resolve } from 'node:path';
import {
  type ChangedCluster,
  changedClustersIn,
} from '../../../cluster/directories/changed-cluster.js';
import { listOf } from '../../../cluster/directories/given-directory.js';
import { pathIn } from '../../../cluster/directories/layout.js';
import { orNothing } from '../../../cluster/directories/stored-codec.js';
import { readIdentity } from '../../../storage/directory/identity.js';
import { readOnlyFileSystem as fs } from '../../../storage/file-system/file-system.js';

export class NodePlaces {
  readonly #dataDir: string;
  readonly #changed: readonly ChangedCluster[];

  /** Throws as `changedClustersIn` does. */
  constructor(dataDir: string) {
    this.#dataDir = dataDir;
    this.#changed = changedClustersIn(fs, dataDir);
  }

  /** The directories of all nodes that the rosters have, also of the lost ones. */
  get directories(): string[] {
    return this.#changed.flatMap(({ stored }) => stored.nodes.map((id) => this.directoryOf(id)));
  }

  /** It begins as the `dataDir` was given, if it is in there. */
  directoryOf(nodeId: string): string {
    const atHome = join(this.#dataDir, nodeId);
    const [own] = this.#changed.flatMap(({ directories }) => pathIn(directories, nodeId) ?? []);
    return own === undefined || own === resolve(atHome) ? atHome : own;
  }

  nameOf(directory: string): string {
    const nodes = this.#changed.flatMap(({ stored }) => stored.nodes);
    return nodes.find((id) => this.directoryOf(id) === directory) ?? basename(directory);
  }

  /** The nodes that the cluster of these founders needs. A start removes the tentative ones. */
  nodesOf(founders: readonly string[]): readonly string[] {
    const { stored } = this.#clusterOf(founders) ?? {};
    return stored?.nodes.filter((id) => !stored.tentative.includes(id)) ?? founders;
  }

  /** Whether a directory in the `dataDir` is left over from a node that is no member. */
  isLeftOver(directory: string): boolean {
    const name = this.nameOf(directory);
    const identity = orNothing(() => readIdentity(fs, directory));
    if (identity === undefined)
      return this.#changed.some(({ stored }) => stored.former.includes(name));
    const { stored } = this.#clusterOf(identity.nodes) ?? {};
    if (stored === undefined) return false;
    return !this.nodesOf(identity.nodes).includes(name) || this.directoryOf(name) !== directory;
  }

  #clusterOf(founders: readonly string[]): ChangedCluster | undefined {
    return this.#changed.find(({ stored }) => listOf(stored.founders) === listOf(founders));
  }
}
