/**
 * Compiles and runs the code of a cluster node, which is bundled into a single script. Compiling
 * takes about a third of a node's startup time, so threads reuse V8 bytecode where they can, either
 * from a file (`bytecode.ts`) or from shared memory (`shared-bytecode.ts`).
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { bundleFile } from '../../built-file.ts';
import { readBytecode, saveBytecode } from './bytecode.ts';
import type * as node from './node.ts';
import { readSharedBytecode, shareBytecode } from './shared-bytecode.ts';

const scriptName = 'replica-bundle.js';

/**
 * The bundle is also the ES module `balsa/worker`. These markers enclose its module-only syntax,
 * which is blanked out when the file is compiled as a script.
 */
export const modulePart = { start: '// Start of the module.', end: '// End of the module.' };

/**
 * Runs the script in this thread and returns its exports. Code loaded from bytecode cannot use
 * `import()`, so the caller supplies `importModule`.
 */
export function loadNode(importModule: (url: string) => Promise<unknown>): typeof node {
  const module = { exports: {} as typeof node };
  const script = process.sourceMapsEnabled ? openMappedScript() : openScript();
  script.runInThisContext()(module, process.getBuiltinModule, importModule);
  return module.exports;
}

/**
 * Compiles the script so that stack traces are mapped to the original sources.
 *
 * Node.js looks up source maps for modules and evaluated code, but not for a `Script`, so an empty
 * evaluated function registers the script's URL and map. Bytecode is not used, because its stack
 * traces contain the path at which it was created, and Node.js finds no map for that.
 */
function openMappedScript(): Script {
  const filename = scriptPath();
  const { href } = pathToFileURL(filename);
  try {
    // Built from pieces, so that no tool mistakes the string for this file's own source map
    // comment.
    new Function(['', `sourceURL=${href}`, `sourceMappingURL=${scriptName}.map`].join('\n//# '));
  } catch {
    // The process disallows code generation from strings. Stack traces then refer to lines of the
    // bundle.
  }
  return new Script(readScript(filename).toString(), { filename });
}

/**
 * Compiles the script, using bytecode if available. The result's `cachedDataRejected` is false if
 * V8 used it.
 */
export function openScript(filename: string = scriptPath()): Script {
  const source = readScript(filename);
  const cachedData = readBytecode(filename, source) ?? readSharedBytecode(filename);
  return new Script(source.toString(), { filename, cachedData });
}

/**
 * Compiles the whole script, saves its bytecode, and returns the path of the new file. This
 * temporarily changes a V8 flag, so call it only while no worker is running.
 */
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
  // With this flag, the threads do not use bytecode. Check the flag itself, because they do not
  // inherit `setSourceMapsEnabled`.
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
  return fileURLToPath(bundleFile(`workers/${scriptName}`));
}
