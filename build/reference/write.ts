/** `npm run reference`: writes docs/reference, and prints what the source lacks. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { makeReference } from './reference.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const { pages, problems } = await makeReference(root);
for (const [path, text] of pages) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
