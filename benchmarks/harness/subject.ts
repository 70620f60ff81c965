/**
 * Creates the clusters that a benchmark measures (its "subject"), in memory or in a temporary data
 * directory. On disk, a benchmark can open several clusters in succession on the same data.
 *
 * A cluster survives disk failures on a minority of its nodes, but its measurements would then be
 * misleading. `Subject` therefore aborts its signal with the storage error as soon as any node's
 * disk fails.
 */

import { RaftError } from '../../src/base/errors.ts';
import { optionError } from '../../src/base/options/options.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { createCluster } from '../../src/cluster/create-cluster.ts';
import type { ClusterOptions } from '../../src/cluster/public-options.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import type { Context } from './benchmark.ts';
import { type DiskFigures, measureDisk } from './disk.ts';
import type { Durability } from './settings.ts';

const diskSeconds = 0.25;

export class Subject implements Disposable {
  /** Aborts when the context's signal does, or when a node's disk fails. */
  readonly signal: AbortSignal;
  /** The data directory. Empty if the data is in memory, where it is lost when a cluster closes. */
  readonly path: string;
  /** The raw performance of the disk, measured before any cluster uses it. */
  readonly disk: DiskFigures | undefined;
  readonly #directory: ScratchDirectory | undefined;
  readonly #failure = new AbortController();
  readonly #options: ClusterOptions;

  /** Throws `RAFT_INVALID_OPTION` for a directory that cannot be used. */
  constructor({ dataDir, syncPolicy }: Partial<Durability>, { seed, signal }: Context) {
    if (dataDir === undefined && syncPolicy !== undefined) {
      throw optionError(
        '--sync-policy',
        `--sync-policy ${syncPolicy} has no effect when the data is in memory. Add --data-dir ` +
          'to run on disk.',
      );
    }
    this.signal = AbortSignal.any([signal, this.#failure.signal]);
    this.#directory = dataDir === undefined ? undefined : new ScratchDirectory(dataDir);
    this.path = this.#directory?.path ?? '';
    this.disk = this.#directory && measureDisk(this.#directory, diskSeconds);
    this.#options = {
      seed,
      ...(syncPolicy && { syncPolicy }),
      ...(this.#directory && { dataDir: this.path }),
    };
  }

  /**
   * Creates a cluster and resolves once it has a leader. Rejects with the same errors as
   * `createCluster`.
   */
  async open(options: ClusterOptions, onCreated?: () => void): Promise<Cluster> {
    const cluster = await createCluster({ ...this.#options, ...options });
    onCreated?.();
    cluster.on('storage-failed', ({ nodeId, code, message }) => {
      const details = { nodeId, code };
      this.#failure.abort(new RaftError('RAFT_STORAGE_FAILED', message, { details }));
    });
    try {
      await cluster.waitForLeader({ signal: this.signal });
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#directory?.[Symbol.dispose]();
  }
}
