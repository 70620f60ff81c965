/**
 * Reads and atomically writes the small JSON metadata files in a data directory (`identity.json`
 * and `members.json`). The last property of each file is a CRC-32 of the others, so that damage can
 * be detected.
 */
import { dirname } from 'node:path';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { FileSystem } from '../file-system/file-system.ts';

/** Reads the file's properties. The caller must verify the checksum. */
export function readJsonObject(
  fs: FileSystem,
  path: string,
  bytesMax: number,
): Record<string, unknown> {
  using file = fs.open(path, 'existing');
  const bytes = Buffer.alloc(Math.min(bytesMax, file.size()));
  return parseJsonObject(bytes.toString('utf8', 0, file.read(bytes, 0)));
}

/** Parses a JSON object. Invalid JSON yields an empty object. */
export function parseJsonObject(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Atomically replaces the file and adds the checksum. The file is durable on return. */
export function writeChecked(fs: FileSystem, path: string, properties: object): void {
  const draft = `${path}.new`;
  const text = JSON.stringify({ ...properties, checksum: checksumOf(properties) }, undefined, 2);
  {
    using file = fs.open(draft, 'create');
    file.write(Buffer.from(`${text}\n`), 0);
    file.sync();
  }
  fs.rename(draft, path);
  fs.syncDirectory(dirname(path));
}

/** The checksum of the properties in their order. It does not depend on whitespace in the file. */
export function checksumOf(properties: object): string {
  return crc32(JSON.stringify(properties)).toString(16);
}
