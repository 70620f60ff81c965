/**
 * Records which module imports which on this thread, for as long as a `ModuleGraph` is in use, and
 * computes the checksums of their files.
 */
import { fileURLToPath } from 'node:url';
import { tryOrUndefined } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';

/** Taken before `late-inputs.ts` wraps it. */
const { readFileSync } = process.getBuiltinModule('node:fs');
const moduleChecksums = new Map<string, number>();
/** The imports of each module, by path. A module reveals them only when it is first loaded. */
const imports = new Map<string, Set<string>>();

export class ModuleGraph implements Disposable {
  readonly #module = process.getBuiltinModule('node:module');
  /** Bun has no module hooks. */
  readonly #hooks = this.#module.registerHooks?.({
    resolve: (specifier, context, next) => {
      const found = next(specifier, context);
      if (!this.#module.isBuiltin(found.url)) {
        const known = imports.getOrInsertComputed(pathOf(context.parentURL ?? ''), () => new Set());
        known.add(pathOf(found.url));
      }
      return found;
    },
  });

  /** Returns the given modules, followed by all that they are known to load. */
  filesFrom(roots: readonly string[]): string[] {
    const { cache } = this.#module.createRequire(process.execPath);
    const paths = new Set(roots);
    // The loop also visits the paths that it adds.
    for (const path of paths) {
      for (const one of imports.get(path) ?? []) paths.add(one);
      for (const { filename } of cache[path]?.children ?? []) if (filename) paths.add(filename);
    }
    return [...paths];
  }

  [Symbol.dispose](): void {
    this.#hooks?.deregister();
  }
}

/** Returns the path of a `file:` URL, and any other URL unchanged. */
export function pathOf(url: string): string {
  return url.startsWith('file:') ? fileURLToPath(url) : url;
}

/** Returns the checksum of a file, or 0 if it cannot be read. */
export function checksumOfFile(path: string): number {
  return tryOrUndefined(() => crc32(readFileSync(path))) ?? 0;
}

/** Returns the checksum that a module first had, because a thread never loads it again. */
export function checksumOfModule(path: string): number {
  return moduleChecksums.getOrInsertComputed(path, checksumOfFile);
}
