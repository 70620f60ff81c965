/** The files that the build has put into the scripts of the package. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { embeddedText } from '../../src/built-file.js';
import { root } from './project.js';

/** The texts in a script, by its path in lib/. In Base64, gzip begins with `H4sI`. */
export function embeddedIn(script: string): string[] {
  const code = readFileSync(join(root, 'lib', script), 'utf8').replaceAll('\\\n', '');
  return Array.from(code.matchAll(/"(H4sI[^"]*)"/g), ([, base64 = '']) => embeddedText(base64));
}
