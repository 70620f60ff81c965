/**
 * What is measured: clusters that are made for it, one after the other on the same data.
 *
 * A minority whose disk fails does not stop a cluster, but figures of it would be about something
 * else: the measurement ends with what the disk said.
 */

import { RaftError } from '../../src/base/errors.js';
import { invalidOption } from '../../src/base/options/options.js';
import type { Cluster } from '../../src/cluster/cluster.js';
import { createCluster } from '../../src/cluster/create-cluster.js';
import type { ClusterOptions } from '../../src/cluster/options.js';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.js';
import type { Context } from './benchmark.js';
import { type DiskFigures, measureDisk } from './disk.js';
import type { Durability } from './settings.js';

const diskSeconds = 0.25;

export class Subject implements Disposable {
  /** That of the context, or aborted when the disk of a node fails. */
  readonly signal: AbortSignal;
  /** Where the data is. Empty: in memory, where it goes with each cluster. */
  readonly path: string;
  /** Of that disk, before a cluster uses it. */
  readonly disk: DiskFigures | undefined;
  readonly #directory: ScratchDirectory | undefined;
  readonly #failure = new AbortController();
  readonly #options: ClusterOptions;

  /** Throws `RAFT_INVALID_OPTION` for a directory that cannot be used. */
  constructor({ dataDir, syncPolicy }: Partial<Durability>, { seed, signal }: Context) {
    if (dataDir === undefined && syncPolicy !== undefined) {
      const found = `is '${syncPolicy}', for data in memory`;
      throw invalidOption('--sync-policy', found, '--data-dir beside it');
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

  /** Resolves when the cluster has a leader. Rejects as `createCluster` does. */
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
