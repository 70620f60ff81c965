/**
 * Keeps the `prepare` script in the repository's package.json, but out of the archive.
 *
 * Yarn 1 builds a git dependency only if it has a `prepare` script, and otherwise installs it
 * without any code. But npm 11 and later warn whoever installs an archive that has one. So `prepack`
 * removes the script, and `postpack` puts it back.
 */
import { readFileSync, writeFileSync } from 'node:fs';

const path = new URL('../package.json', import.meta.url);
const without = readFileSync(path, 'utf8').replace(/^ *"prepare": .*\r?\n/m, '');
const restored = without.replace(/^( *)"prepack": .*(\r?\n)/m, '$1"prepare": "node build.js",$2$&');

writeFileSync(path, process.argv[2] === 'restore' ? restored : without);
