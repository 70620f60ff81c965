/** Writes the entries into the files that cannot import them. With `--check`, it only compares. */
import { readFileSync, writeFileSync } from 'node:fs';
import { type Entry, entries } from './entries.ts';

function exportOf({ name, specifier }: Entry): [string, object] {
  const files = (types: string, code: string): object => ({
    types: `./lib/src/${name}.${types}`,
    default: `./lib/src/${name}.${code}`,
  });
  return [
    specifier.replace('balsa', '.'),
    { require: files('d.cts', 'cjs'), ...files('d.ts', 'js') },
  ];
}

function update<Json>(path: string, change: (json: Json) => void): void {
  const json = JSON.parse(readFileSync(path, 'utf8').trim());
  const before = JSON.stringify(json);
  change(json);
  if (JSON.stringify(json) === before) return;
  if (process.argv.includes('--check')) {
    console.error(`${path} differs from build/entries.ts; run \`npm run entries\``);
    process.exitCode = 1;
  } else {
    writeFileSync(path, `${JSON.stringify(json, undefined, 2)}\n`);
  }
}

update<{ exports: object }>('package.json', (manifest) => {
  // Such as `balsa/worker`, at which a program only points.
  const plainFiles = Object.entries(manifest.exports).filter(([, to]) => typeof to === 'string');
  manifest.exports = Object.fromEntries([...entries.map(exportOf), ...plainFiles]);
});

update<{ compilerOptions: { paths: object } }>('tsconfig.json', ({ compilerOptions }) => {
  const paths = entries.map(({ specifier, module }) => [specifier, [`./src/${module}.ts`]]);
  compilerOptions.paths = Object.fromEntries(paths);
});
