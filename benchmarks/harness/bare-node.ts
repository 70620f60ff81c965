/**
 * A minimal substitute for a Raft node, with which `latency-floor.ts` measures the lowest possible
 * latency of a replicated write. The thread does only the work that no real node can avoid: it
 * wakes up, signals the next thread, and syncs one record to disk.
 *
 *     caller ──> leader ──> follower        both sync at the same time
 *     caller <── leader <── follower
 *
 * Each arrow is a counter in shared memory, which one thread increments and the next waits on.
 */
import { fdatasyncSync, openSync, writeSync } from 'node:fs';

/**
 * The indexes of the four counters, in the order of a write's stages. Each counts the writes that
 * have reached its stage. They are spaced apart so that they are in different cache lines.
 */
export const counter = { requested: 0, sent: 32, stored: 64, acknowledged: 96 } as const;

export interface BareNode {
  readonly counters: Int32Array;
  readonly isLeader: boolean;
  /** The file to sync records to, or `undefined` to measure without a disk. */
  readonly file: string | undefined;
}

const recordBytes = 256;
const fileBytes = 2 ** 21;

export function incrementAndNotify(counters: Int32Array, at: number): void {
  Atomics.add(counters, at, 1);
  Atomics.notify(counters, at);
}

/** Runs the node's loop until the thread is terminated, which also closes the file. */
export function runBareNode({ counters, isLeader, file }: BareNode): never {
  const descriptor = file === undefined ? undefined : openSync(file, 'w');
  const record = Buffer.alloc(recordBytes, 1);
  // Preallocate the file's blocks, as a real log segment does.
  if (descriptor !== undefined) writeSync(descriptor, Buffer.alloc(fileBytes));
  const waitBeyond = (at: number, count: number): void => {
    while (Atomics.load(counters, at) === count) Atomics.wait(counters, at, count);
  };
  for (let done = 0; ; done += 1) {
    waitBeyond(isLeader ? counter.requested : counter.sent, done);
    if (isLeader) incrementAndNotify(counters, counter.sent);
    if (descriptor !== undefined) {
      writeSync(descriptor, record, 0, recordBytes, (done * recordBytes) % fileBytes);
      fdatasyncSync(descriptor);
    }
    if (isLeader) waitBeyond(counter.stored, done);
    incrementAndNotify(counters, isLeader ? counter.acknowledged : counter.stored);
  }
}
