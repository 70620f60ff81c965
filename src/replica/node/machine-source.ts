/**
 * Computes checksums of a custom state machine's code and configuration, so that a node can tell
 * whether they have changed since a command was first applied. The code is its module, the query of
 * its URL, and the files that it imports. The configuration is the environment variables and the
 * files that the code names. Paths are left out, so a moved application has the same checksums.
 *
 * The checksums only decide how a replay is checked (`state-machine/receipts.ts`), so the code is
 * scanned with regular expressions instead of being parsed. If it has a dependency that the scan
 * cannot resolve, the result is marked `isPartial`, and replays are always checked.
 */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { tryOrUndefined } from '../../base/errors.js';
import { crc32 } from '../../base/runtime/builtins.js';
import type { MachineSource } from '../../state-machine/receipts.js';

/** Matches an import or a `require`, but not `Buffer.from('x')` or a sentence with "from 'x'". */
const importPattern =
  /(?:(?:[}*]|\b(?:import|as)\s+[\w$]+)\s*from|\bimport\s*\(?|\brequire\s*\()\s*['"]([^'"\n]+)['"]/g;
/**
 * Matches code with inputs that this scan cannot identify, such as a computed import or `argv`.
 */
const hiddenInputPattern =
  /\b(?:argv|readFile\w*|getEnvironmentData|globalThis)\b|\b(?:import\(|require\(|env\[)\s*[^'"\s]/;
const fileNamePattern = /(?<=['"`])[\w./-]+\.\w+(?=['"`])/g;
const packagePattern = /[\\/]node_modules[\\/]/;
/** A larger file is data rather than configuration, and would slow down every start. */
const fileBytesMax = 2 ** 24;

interface Code extends MachineSource {
  /** The words in the code that may be the names of environment variables. */
  readonly words: ReadonlySet<string>;
}

const unreadable: Code = { checksum: 0, configuration: 0, isPartial: true, words: new Set() };
/** The code that this thread has read. Like an imported module, it is read only once. */
const codes = new Map<string, Code>();

export function sourceOf(url: string): MachineSource {
  const code = codes.get(url) ?? tryOrUndefined(() => read(url)) ?? unreadable;
  codes.set(url, code);
  const { checksum, isPartial, words } = code;
  // The module may set variables when it is imported, so their values are not cached.
  const variables = words.size > 0 ? tryOrUndefined(() => Object.entries(process.env)) : undefined;
  const named = (variables ?? []).filter(([name]) => words.has(name)).sort();
  return { checksum, configuration: crc32(JSON.stringify(named), code.configuration), isPartial };
}

function read(url: string): Code {
  const { protocol, search, hash } = new URL(url);
  if (protocol !== 'file:') return { ...unreadable, checksum: crc32(url) };
  const entry = realpathSync(fileURLToPath(url));
  const paths = new Set([entry]);
  const ownTexts: string[] = [];
  let checksum = crc32(search + hash);
  let configuration = 0;
  let isPartial = false;
  // The loop also visits the paths that it adds.
  for (const path of paths) {
    const text = readFileSync(path, 'latin1');
    checksum = crc32(text, checksum);
    const isOwn = path === entry || !packagePattern.test(path);
    for (const [, name = ''] of text.matchAll(importPattern)) {
      // A state machine imports only types from balsa.
      if (isBuiltin(name) || name === 'balsa') continue;
      const imported = resolveImport(name, path);
      for (const one of imported ? [imported] : packageFilesOf(name, path)) paths.add(one);
      isPartial ||= isOwn && imported === undefined;
    }
    if (!isOwn) continue;
    ownTexts.push(text);
    for (const bytes of filesReadBy(text, path)) configuration = crc32(bytes, configuration);
  }
  const own = ownTexts.join('\n');
  isPartial ||= hiddenInputPattern.test(own);
  const words = new Set(/\benv\b/.test(own) ? own.match(/\w{2,}/g) : []);
  return { checksum, configuration, isPartial, words };
}

/** Returns the path of an imported file. TypeScript code imports `x.ts` as `x.js` or as `x`. */
function resolveImport(name: string, parent: string): string | undefined {
  const parentRequire = createRequire(parent);
  for (const one of [name, name.replace(/(?:\.([cm]?)js)?$/, '.$1ts')]) {
    const path = tryOrUndefined(() => parentRequire.resolve(one));
    if (path !== undefined) return path;
  }
  return undefined;
}

/**
 * Returns the files to checksum for a package that `require` cannot resolve, such as an ESM-only
 * one: its manifest, and also its entry points if it is a link to the application's own code.
 */
function packageFilesOf(name: string, parent: string): string[] {
  const [packageName] = /^(?:@[\w.-]+\/)?\w[\w.-]*/.exec(name) ?? [];
  if (packageName === undefined) return [];
  const folders = createRequire(parent).resolve.paths(packageName) ?? [];
  const [manifest] = existing(folders.map((folder) => join(folder, packageName, 'package.json')));
  if (manifest === undefined) return [];
  const text = packagePattern.test(manifest) ? '' : readFileSync(manifest, 'latin1');
  const entries = text.match(/(?<=")\.\/[^"]+\.m?[jt]s(?=")/g) ?? [];
  return [manifest, ...existing(entries.map((one) => join(dirname(manifest), one)))];
}

/** Returns the real paths of those files that exist. */
function existing(paths: readonly string[]): string[] {
  return paths.flatMap((path) => tryOrUndefined(() => realpathSync(path)) ?? []);
}

/** Yields the files that a module names, relative to itself or to the working directory. */
function* filesReadBy(text: string, modulePath: string): Generator<Buffer> {
  if (!text.includes('readFile')) return;
  for (const name of new Set(text.match(fileNamePattern))) {
    const bytes = contentsOf(resolve(dirname(modulePath), name)) ?? contentsOf(name);
    if (bytes?.length) yield bytes;
  }
}

function contentsOf(path: string): Buffer | undefined {
  const stats = tryOrUndefined(() => statSync(path));
  if (!stats?.isFile() || stats.size > fileBytesMax) return undefined;
  return tryOrUndefined(() => readFileSync(path));
}
