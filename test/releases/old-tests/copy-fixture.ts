/** Copies a fixture into an old release as JavaScript, which also runs inside node_modules. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';

export function copyFixture(name: string, folder: string): void {
  const source = readFileSync(new URL(`fixtures/${name}.ts`, import.meta.url), 'utf8');
  writeFileSync(join(folder, `${name}.js`), transformSync(source, { loader: 'ts' }).code);
}
