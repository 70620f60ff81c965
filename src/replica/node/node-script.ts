/**
 * The code of a node as one script, and the bytecode that V8 makes of it.
 *
 * Each thread has to compile what it runs, and that takes a third of the start of a node. So
 * `balsa compile` leaves the bytecode in a file beside the script:
 *
 *     | u32 checksum of script and bytecode | bytecode |
 *
 * Bytecode fits only one version of Node.js, so the package has none. A thread that finds none
 * compiles the script itself.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { builtFile } from '../../built-file.js';
import { isNodeJs } from '../../runtime/engine.js';
import { platform } from '../../runtime/platform.js';
import { whenFreeSync } from '../../system/held-files.js';
import type * as node from './node.js';

const scriptName = 'replica-bundle.js';
const checksumBytes = 4;

/** The file is `balsa/worker`, too. These lines enclose what only an ES module may have. */
export const modulePart = { start: '// Start of the module.', end: '// End of the module.' };

/** Runs the script in this thread. Bytecode cannot use `import()`, so the caller lends its own. */
export function loadNode(importModule: (url: string) => Promise<unknown>): typeof node {
  const module = { exports: {} as typeof node };
  const script = process.sourceMapsEnabled ? openMappedScript() : openScript();
  script.runInThisContext()(module, process.getBuiltinModule, importModule);
  return module.exports;
}

/**
 * Compiles the script so that stack traces lead to its sources.
 *
 * Node.js looks for the source map of a module and of evaluated code, but not of a `Script`. So an
 * empty function names the script and its map. Bytecode is not used: its stack traces have the path
 * at which it was made, and Node.js finds no map for that.
 */
function openMappedScript(): Script {
  const filename = scriptPath();
  const { href } = pathToFileURL(filename);
  try {
    // In parts, so that no tool takes this text for the comment of this file.
    new Function(['', `sourceURL=${href}`, `sourceMappingURL=${scriptName}.map`].join('\n//# '));
  } catch {
    // The process forbids code from strings. Then stack traces name lines of the script.
  }
  return new Script(readScript(filename).toString(), { filename });
}

/** Compiles the script. `cachedDataRejected` of the result is false if V8 used the bytecode. */
export function openScript(filename: string = scriptPath()): Script {
  const source = readScript(filename);
  return new Script(source.toString(), { filename, cachedData: readBytecode(filename, source) });
}

/** Returns the path of the new file. It changes a V8 flag, so call it while no worker runs. */
export function writeBytecode(filename: string = scriptPath()): string {
  const source = readScript(filename);
  // Without this flag, V8 compiles a function only at its first call.
  setFlagsFromString('--no-lazy');
  const script = new Script(source.toString(), { filename });
  setFlagsFromString('--lazy');
  const bytecode = script.createCachedData();
  const checksum = Buffer.alloc(checksumBytes);
  checksum.writeUInt32LE(crc32(bytecode, crc32(source)));
  const path = bytecodePath(filename);
  const partPath = `${path}.${process.pid}`;
  try {
    writeFileSync(partPath, Buffer.concat([checksum, bytecode]));
    whenFreeSync(() => renameSync(partPath, path));
  } finally {
    rmSync(partPath, { force: true });
  }
  return path;
}

function readScript(filename: string): Buffer {
  const source = readFileSync(filename);
  const start = source.lastIndexOf(modulePart.start);
  return start === -1 ? source : source.fill(' ', start, source.lastIndexOf(modulePart.end));
}

/** V8 compares only the length of the script, and damaged bytecode can crash the process. */
function readBytecode(filename: string, source: Buffer): Buffer | undefined {
  // Bun and Deno give themselves the version of a Node.js, whose bytecode does not fit them.
  if (!isNodeJs || process.env['BALSA_NO_BYTECODE']) return undefined;
  try {
    const file = readFileSync(bytecodePath(filename));
    const bytecode = file.subarray(checksumBytes);
    return file.readUInt32LE() === crc32(bytecode, crc32(source)) ? bytecode : undefined;
  } catch {
    // Without the file, the start only takes longer.
    return undefined;
  }
}

export function scriptPath(): string {
  return fileURLToPath(builtFile(`workers/${scriptName}`));
}

function bytecodePath(filename: string): string {
  return `${filename}.${process.version}-${platform.name}-${process.arch}.bytecode`;
}
