/**
 * The compiler deletes nothing. So a file that was moved or removed would stay in dist/, and a test
 * could still import it.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';

rmSync('dist/test', { recursive: true, force: true });
// Its time tells if-changed.js when the build began.
mkdirSync('dist/test', { recursive: true });
writeFileSync('dist/test/began.txt', '');
// The compiler writes a declaration for each source, and the bundler writes none.
for (const path of existsSync('dist') ? readdirSync('dist', { recursive: true }) : []) {
  const stem = /^(.*)\.d\.ts$/.exec(path)?.[1];
  if (stem === undefined || existsSync(`${stem}.ts`)) continue;
  for (const suffix of ['.d.ts', '.js', '.js.map'])
    rmSync(`dist/${stem}${suffix}`, { force: true });
}
