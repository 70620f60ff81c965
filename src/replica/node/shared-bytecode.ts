/**
 * Lets the threads of all nodes share one compilation of their script. The thread that creates the
 * first cluster compiles the script while the other threads boot, and puts the bytecode into shared
 * memory. That bytecode covers only the top level of the script, but it spares each thread from
 * parsing the rest.
 *
 *     | i32 length | checksum and bytecode, as in `bytecode.ts` |
 *
 * The length is 0 while the script is being compiled, and -1 if that has failed.
 */
import { existsSync, statSync } from 'node:fs';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { orNothing } from '../../errors.js';
import { bytecodePath, mayUseBytecode, unpackBytecode } from './bytecode.js';

const lengthBytes = 4;
/** A thread compiles the script itself if the bytecode is not ready after this time. */
const waitMs = 2_000;

/**
 * Calls `startThreads`, and then `compile` for those threads and all later ones. Nothing is
 * compiled if the script already has bytecode, in memory or in a file.
 */
export function shareBytecode<Result>(
  filename: string,
  startThreads: () => Result,
  compile: () => Buffer,
): Result {
  const key = bytecodePath(filename);
  const isWanted = () => mayUseBytecode() && !getEnvironmentData(key) && !existsSync(key);
  // Pages that are never written take no memory.
  const memory = orNothing(
    () => isWanted() && new SharedArrayBuffer(2 ** 12 + statSync(filename).size),
  );
  if (!memory) return startThreads();
  setEnvironmentData(key, memory);
  try {
    return startThreads();
  } finally {
    const byteLength = orNothing(() => {
      const packed = compile();
      new Uint8Array(memory).set(packed, lengthBytes);
      return packed.length;
    });
    const length = new Int32Array(memory, 0, 1);
    Atomics.store(length, 0, byteLength ?? -1);
    Atomics.notify(length, 0);
  }
}

/** Returns the shared bytecode for this source, waiting for it if it is being compiled. */
export function readSharedBytecode(filename: string, source: Buffer): Buffer | undefined {
  const memory = getEnvironmentData(bytecodePath(filename)) as SharedArrayBuffer | undefined;
  if (memory === undefined || !mayUseBytecode()) return undefined;
  const length = new Int32Array(memory, 0, 1);
  Atomics.wait(length, 0, 0, waitMs);
  const byteLength = Math.max(0, Atomics.load(length, 0));
  return unpackBytecode(Buffer.from(new Uint8Array(memory, lengthBytes, byteLength)), source);
}
