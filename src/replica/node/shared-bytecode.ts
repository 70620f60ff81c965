/**
 * Lets the threads of all nodes share one compilation of their script. The thread that creates the
 * first cluster compiles the script while the other threads boot, and puts the bytecode into shared
 * memory. That bytecode covers only the top level of the script, but it spares each thread from
 * parsing the rest.
 *
 *     | i32 length of the source | i32 length of the bytecode | source | bytecode |
 *
 * The first length is 0 while the script is being compiled, and -1 if that has failed. The source is
 * there because the file may change later, and V8 compares only its length.
 */
import { existsSync, statSync } from 'node:fs';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { orNothing } from '../../errors.js';
import { bytecodePath, mayUseBytecode } from './bytecode.js';

interface Compiled {
  readonly source: Buffer;
  readonly bytecode: Buffer;
}

const headerBytes = 8;
/** A thread compiles the script itself if the bytecode is not ready after this time. */
const waitMs = 2_000;

/**
 * Calls `startThreads`, and then `compile` for those threads and all later ones. Nothing is
 * compiled if the script already has bytecode, in memory or in a file.
 */
export function shareBytecode<Result>(
  filename: string,
  startThreads: () => Result,
  compile: () => Compiled,
): Result {
  const key = bytecodePath(filename);
  const isWanted = () => mayUseBytecode() && !getEnvironmentData(key) && !existsSync(key);
  // Pages that are never written take no memory.
  const memory = orNothing(
    () => isWanted() && new SharedArrayBuffer(2 ** 12 + 2 * statSync(filename).size),
  );
  if (!memory) return startThreads();
  setEnvironmentData(key, memory);
  try {
    return startThreads();
  } finally {
    const lengths = new Int32Array(memory, 0, 2);
    const sourceLength = orNothing(() => {
      const { source, bytecode } = compile();
      const body = new Uint8Array(memory, headerBytes);
      body.set(source);
      body.set(bytecode, source.length);
      lengths[1] = bytecode.length;
      return source.length;
    });
    Atomics.store(lengths, 0, sourceLength || -1);
    Atomics.notify(lengths, 0);
  }
}

/** Returns the shared bytecode for this source, waiting for it if it is being compiled. */
export function readSharedBytecode(filename: string, source: Buffer): Buffer | undefined {
  const memory = getEnvironmentData(bytecodePath(filename)) as SharedArrayBuffer | undefined;
  if (memory === undefined || !mayUseBytecode()) return undefined;
  const lengths = new Int32Array(memory, 0, 2);
  Atomics.wait(lengths, 0, 0, waitMs);
  if (Atomics.load(lengths, 0) !== source.length) return undefined;
  if (!source.equals(new Uint8Array(memory, headerBytes, source.length))) return undefined;
  return Buffer.from(new Uint8Array(memory, headerBytes + source.length, lengths[1]));
}
