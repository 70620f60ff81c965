/**
 * A thread that does only what no node can avoid: it is woken, passes that on, and syncs a record.
 *
 *     caller ──> leader ──> follower        both sync at the same time
 *     caller <── leader <── follower
 */
import { fdatasyncSync, openSync, writeSync } from 'node:fs';

/** Each counts the writes that have come so far. They lie in different cache lines. */
export const counter = { asked: 0, sent: 32, stored: 64, answered: 96 } as const;

export interface BareNode {
  readonly counters: Int32Array;
  readonly isLeader: boolean;
  /** Absent in memory. */
  readonly file: string | undefined;
}

const recordBytes = 256;
const fileBytes = 2 ** 21;

export function raise(counters: Int32Array, at: number): void {
  Atomics.add(counters, at, 1);
  Atomics.notify(counters, at);
}

/** Ends only with the thread, which also closes the file. */
export function runBareNode({ counters, isLeader, file }: BareNode): never {
  const descriptor = file === undefined ? undefined : openSync(file, 'w');
  const record = Buffer.alloc(recordBytes, 1);
  // As a segment of the log, the file has its blocks before it is used.
  if (descriptor !== undefined) writeSync(descriptor, Buffer.alloc(fileBytes));
  const waitBeyond = (at: number, count: number): void => {
    while (Atomics.load(counters, at) === count) Atomics.wait(counters, at, count);
  };
  for (let done = 0; ; done += 1) {
    waitBeyond(isLeader ? counter.asked : counter.sent, done);
    if (isLeader) raise(counters, counter.sent);
    if (descriptor !== undefined) {
      writeSync(descriptor, record, 0, recordBytes, (done * recordBytes) % fileBytes);
      fdatasyncSync(descriptor);
    }
    if (isLeader) waitBeyond(counter.stored, done);
    raise(counters, isLeader ? counter.answered : counter.stored);
  }
}
