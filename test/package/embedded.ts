/** Extracts the files that the build has embedded in the package's scripts. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { embeddedText } from '../../src/built-file.ts';
import { root } from './project.ts';

/** Returns the files embedded in a script under lib/. Gzip data in Base64 starts with `H4sI`. */
export function embeddedIn(script: string): string[] {
  const code = readFileSync(join(root, 'lib', script), 'utf8').replaceAll('\\\n', '');
  return Array.from(code.matchAll(/"(H4sI[^"]*)"/g), ([, base64 = '']) => embeddedText(base64));
}
