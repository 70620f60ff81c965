/** Reads balsa's version from its `package.json`, for `balsa --version` and reports. */

import { readFileSync } from 'node:fs';
import { packageFile } from '../built-file.ts';

export function version(): string {
  const manifest = JSON.parse(readFileSync(packageFile('package.json'), 'utf8'));
  return (manifest as { version: string }).version;
}
