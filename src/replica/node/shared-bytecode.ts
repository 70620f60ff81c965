/**
 * Speeds up startup by letting all node threads share one V8 compilation of the script that they
 * run. The thread that creates the first cluster compiles the script while the node threads boot,
 * and puts the bytecode into shared memory. That bytecode covers only the top level of the script,
 * but it saves each thread from parsing the rest.
 *
 *     | i32 length | bytecode |
 *
 * The length is 0 while the script is being compiled, and -1 if compilation failed.
 */
import { existsSync, statSync } from 'node:fs';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { tryOrUndefined } from '../../base/errors.ts';
import { bytecodePath, mayUseBytecode } from './bytecode.ts';

interface Shared {
  /** The file's inode, size and change time before it was compiled. V8 checks only the length. */
  readonly version: string;
  readonly memory: SharedArrayBuffer;
}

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
  const shared = tryOrUndefined(() => isWanted() && reserveFor(filename));
  if (!shared) return startThreads();
  setEnvironmentData(key, shared);
  try {
    return startThreads();
  } finally {
    const byteLength = tryOrUndefined(() => {
      const bytecode = compile();
      new Uint8Array(shared.memory).set(bytecode, lengthBytes);
      return bytecode.length;
    });
    const length = new Int32Array(shared.memory, 0, 1);
    Atomics.store(length, 0, byteLength ?? -1);
    Atomics.notify(length, 0);
  }
}

/**
 * Returns the shared bytecode, waiting for it if it is being compiled. Call it after reading the
 * script: it returns `undefined` if the file has changed since the compilation began.
 */
export function readSharedBytecode(filename: string): Buffer | undefined {
  const shared = getEnvironmentData(bytecodePath(filename)) as Shared | undefined;
  if (shared === undefined || !mayUseBytecode()) return undefined;
  const length = new Int32Array(shared.memory, 0, 1);
  Atomics.wait(length, 0, 0, waitMs);
  const byteLength = Atomics.load(length, 0);
  if (byteLength <= 0 || tryOrUndefined(() => versionOf(filename)) !== shared.version)
    return undefined;
  return Buffer.from(new Uint8Array(shared.memory, lengthBytes, byteLength));
}

function reserveFor(filename: string): Shared {
  // The bytecode is a little over half as long as the script. The process keeps this memory.
  const byteLength = 2 ** 12 + Math.ceil(0.8 * statSync(filename).size);
  return { version: versionOf(filename), memory: new SharedArrayBuffer(byteLength) };
}

/**
 * Identifies the file's current contents. Uses the change time, because tools that copy or unpack
 * files may preserve the modification time.
 */
function versionOf(filename: string): string {
  const { ino, size, ctimeMs } = statSync(filename);
  return `${ino} ${size} ${ctimeMs}`;
}
