/**
 * Compiles and runs the code of a node, which is a single script. Compiling takes about a third of
 * a node's startup, so threads use bytecode where they can (`bytecode.ts` and `shared-bytecode.ts`).
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { builtFile } from '../../built-file.js';
import { readBytecode, saveBytecode } from './bytecode.js';
import type * as node from './node.js';
import { readSharedBytecode, shareBytecode } from './shared-bytecode.js';

const scriptName = 'replica-bundle.js';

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
  const cachedData = readBytecode(filename, source) ?? readSharedBytecode(filename);
  return new Script(source.toString(), { filename, cachedData });
}

/** Returns the path of the new file. It changes a V8 flag, so call it while no worker runs. */
export function writeBytecode(filename: string = scriptPath()): string {
  const source = readScript(filename);
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  // Without this flag, V8 compiles a function only at its first call.
  setFlagsFromString('--no-lazy');
  const script = new Script(source.toString(), { filename });
  setFlagsFromString('--lazy');
  return saveBytecode(filename, source, script.createCachedData());
}

/** Calls `startThreads`, and compiles the script for those threads while they boot. */
export function compileWhile<Result>(
  startThreads: () => Result,
  filename: string = scriptPath(),
): Result {
  // With this flag the threads use no bytecode. They do not inherit `setSourceMapsEnabled`.
  const flags = `${process.execArgv} ${process.env['NODE_OPTIONS']}`;
  if (flags.includes('--enable-source-maps')) return startThreads();
  return shareBytecode(filename, startThreads, () => {
    return new Script(readScript(filename).toString(), { filename }).createCachedData();
  });
}

function readScript(filename: string): Buffer {
  const source = readFileSync(filename);
  const start = source.lastIndexOf(modulePart.start);
  return start === -1 ? source : source.fill(' ', start, source.lastIndexOf(modulePart.end));
}

export function scriptPath(): string {
  return fileURLToPath(builtFile(`workers/${scriptName}`));
}
