/** Edits the compiled tests of a release, as a user would edit an application. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { upgradeSteps } from './exceptions.ts';

/** Applies the changelog's upgrade steps to the built checkout `older`. */
export function upgradeTests(older: string): void {
  for (const files of Object.values(upgradeSteps)) {
    for (const [file, pairs] of Object.entries(files)) replaceTexts(older, file, pairs);
  }
}

/** Replaces every occurrence of each key of `pairs`. `file` is below test/, without an extension. */
export function replaceTexts(older: string, file: string, pairs: Record<string, string>): void {
  const path = join(older, 'dist/test', `${file}.js`);
  let text = readFileSync(path, 'utf8');
  for (const [old, current] of Object.entries(pairs)) {
    if (!text.includes(old)) throw new Error(`${file} does not contain ${old}`);
    text = text.replaceAll(old, current);
  }
  writeFileSync(path, text);
}
