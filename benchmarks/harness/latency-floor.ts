/**
 * Measures the "floor" for the single-write benchmark: the lowest latency that a write could have
 * in a three-node cluster with one thread per node.
 *
 * A write needs a majority, so `LatencyFloor` starts two threads, a leader and a follower. They do
 * nothing but wake each other and sync a record (`bare-node.ts`).
 */
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { moduleFile } from '../../src/built-file.ts';
import { type BareNode, counter, incrementAndNotify } from './bare-node.ts';
import { PeerFailure } from './peer-failure.ts';

export class LatencyFloor implements AsyncDisposable {
  readonly #counters = new Int32Array(new SharedArrayBuffer(512));
  readonly #threads: readonly Worker[];
  #failure: PeerFailure | undefined;

  /**
   * Starts the threads, with their files in `directory`. Pass an empty string to measure without a
   * disk.
   */
  constructor(directory: string) {
    const counters = this.#counters;
    this.#threads = ['leader', 'follower'].map((role) => {
      const file = directory === '' ? undefined : join(directory, role);
      const workerData: BareNode = { counters, isLeader: role === 'leader', file };
      return new Worker(moduleFile('workers/bare-node'), { workerData }).on('error', (cause) => {
        this.#failure = new PeerFailure(
          `A worker thread that measures the minimum write latency failed: ${cause}`,
          { cause },
        );
        incrementAndNotify(counters, counter.acknowledged);
      });
    });
  }

  /**
   * Performs one write. Calls must not overlap. Rejects with a `PeerFailure` if a thread has
   * failed.
   */
  async write(): Promise<void> {
    const counters = this.#counters;
    const done = Atomics.load(counters, counter.requested);
    incrementAndNotify(counters, counter.requested);
    while (Atomics.load(counters, counter.acknowledged) === done) {
      await Atomics.waitAsync(counters, counter.acknowledged, done).value;
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.terminate()));
  }
}
