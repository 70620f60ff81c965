/**
 * Computes a checksum of a custom state machine's source code: its module, the query of its URL,
 * and the files that it imports. File paths are left out, so a moved application has the same
 * checksum.
 *
 * The checksum only decides whether a replay is checked (`state-machine/receipts.ts`). Unchanged
 * code is not checked, because equal states need not give equal snapshots. Imports are therefore
 * found by a simple pattern, and whatever it cannot follow makes the checksum partial.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { fileURLToPath } from 'node:url';
import { tryOrUndefined } from '../../base/errors.js';
import { crc32 } from '../../base/runtime/builtins.js';
import type { MachineSource } from '../../state-machine/receipts.js';

const importPattern = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\n]+)['"]/g;
/** Matches code that reads the environment or a file, or that imports a computed name. */
const inputPattern =
  /\b(?:env|argv|readFile\w*|getEnvironmentData|globalThis)\b|(?:import|require)\(\s*[^'"\s]/;
const packagePattern = /[\\/]node_modules[\\/]/;

/** The sources that this thread has read. Like an imported module, a source is read only once. */
const sources = new Map<string, MachineSource>();

export function sourceOf(url: string): MachineSource {
  const source = sources.get(url) ?? tryOrUndefined(() => read(url));
  sources.set(url, source ?? { checksum: 0, isPartial: true });
  return sources.get(url) as MachineSource;
}

function read(url: string): MachineSource {
  const { protocol, search, hash } = new URL(url);
  if (protocol !== 'file:') return { checksum: crc32(url), isPartial: true };
  const entry = realpathSync(fileURLToPath(url));
  const paths = new Set([entry]);
  let checksum = crc32(search + hash);
  let isPartial = false;
  // The loop also visits the paths that it adds.
  for (const path of paths) {
    const text = readFileSync(path, 'latin1');
    checksum = crc32(text, checksum);
    const isInPackage = path !== entry && packagePattern.test(path);
    isPartial ||= !isInPackage && inputPattern.test(text);
    for (const [, name = ''] of text.matchAll(importPattern)) {
      // A state machine imports only types from balsa.
      if (isBuiltin(name) || name === 'balsa') continue;
      const imported = resolveImport(name, path);
      if (imported !== undefined) paths.add(imported);
      else isPartial ||= !isInPackage;
    }
  }
  return { checksum, isPartial };
}

/** Returns the path of an imported file. TypeScript code imports `x.ts` as `x.js` or as `x`. */
function resolveImport(name: string, parent: string): string | undefined {
  const { resolve } = createRequire(parent);
  for (const one of [name, name.replace(/(?:\.([cm]?)js)?$/, '.$1ts')]) {
    const path = tryOrUndefined(() => resolve(one));
    if (path !== undefined) return path;
  }
  return undefined;
}
