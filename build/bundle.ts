/** Runs esbuild, and writes its output with the licences of the bundled packages. */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import type { BuildOptions } from 'esbuild';
import { build } from 'esbuild';
import { lessCode } from './less-code.ts';
import { noticeComment, type Output, packagesIn } from './notices.ts';

export const common: BuildOptions = {
  bundle: true,
  platform: 'node',
  target: 'node26',
  format: 'esm',
  logLevel: 'warning',
};

export const published: BuildOptions = {
  ...common,
  // Modules before CommonJS: webpack warns of each `require` that it cannot follow.
  mainFields: ['module', 'main'],
  legalComments: 'eof',
  // Node.js prints the line of an uncaught error.
  lineLimit: 400,
  sourcemap: 'external',
  sourcesContent: false,
};

export const commonJs: BuildOptions = {
  format: 'cjs',
  define: { 'import.meta.url': 'fileUrl' },
  banner: {
    // A bundler that makes an ES module of it leaves no `__filename`.
    js:
      "'use strict'; const fileUrl = typeof __filename === 'string' ? " +
      "require('node:url').pathToFileURL(__filename).href : undefined;",
  },
};

/** The folders of all packages that have code in lib/. */
export const bundled: Set<string> = new Set();

/**
 * Runs esbuild and writes its files. A file ends with the licences of the packages in it, so they
 * go with every copy. Resolves to the folders of those packages.
 * @param alsoOf More packages whose licence a file carries.
 */
export async function bundle(
  options: BuildOptions,
  alsoOf: (text: string) => string[] = () => [],
): Promise<string[]> {
  const plugins = [...(options.plugins ?? []), ...lessCode];
  const { metafile, outputFiles } = await build({
    ...options,
    plugins,
    metafile: true,
    write: false,
  });
  for (const { path, text } of outputFiles) {
    const output = metafile.outputs[relative('.', path).replaceAll('\\', '/')];
    const packages = packagesIn([output as Output]);
    for (const folder of packages) bundled.add(folder);
    const notices = [...new Set([...alsoOf(text), ...packages])];
    let content = text;
    if (/\.(?:c?js|css)$/.test(path)) {
      if (notices.length > 0) content += noticeComment(notices);
      if (options.sourcemap) content += `//# sourceMappingURL=${basename(path)}.map\n`;
    }
    mkdirSync(dirname(path), { recursive: true });
    // A thread of another process may be starting from this file.
    const draft = `${path}.${process.pid}`;
    writeFileSync(draft, content, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
    renameSync(draft, path);
  }
  return packagesIn(Object.values(metafile.outputs));
}
