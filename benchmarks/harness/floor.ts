/** The floor of a single write to three nodes with their own threads: see `bare-node.ts`. */
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { builtFile } from '../../src/built-file.js';
import { type BareNode, counter, raise } from './bare-node.js';
import { PeerFailure } from './peer-failure.js';

export class Floor implements AsyncDisposable {
  readonly #counters = new Int32Array(new SharedArrayBuffer(512));
  readonly #threads: readonly Worker[];
  #failure: PeerFailure | undefined;

  /** `directory` is empty for data in memory. */
  constructor(directory: string) {
    const counters = this.#counters;
    this.#threads = ['leader', 'follower'].map((role) => {
      const file = directory === '' ? undefined : join(directory, role);
      const workerData: BareNode = { counters, isLeader: role === 'leader', file };
      return new Worker(builtFile('workers/bare-node.js'), { workerData }).on('error', (cause) => {
        this.#failure = new PeerFailure(`a bare thread has failed: ${cause}`, { cause });
        raise(counters, counter.answered);
      });
    });
  }

  /** One at a time. Rejects with a `PeerFailure`. */
  async write(): Promise<void> {
    const counters = this.#counters;
    const done = Atomics.load(counters, counter.asked);
    raise(counters, counter.asked);
    while (Atomics.load(counters, counter.answered) === done) {
      await Atomics.waitAsync(counters, counter.answered, done).value;
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.terminate()));
  }
}
