/** Small files of JSON whose last member is the checksum of the others. */
import { dirname } from 'node:path';
import { crc32 } from '../../base/runtime/builtins.js';
import type { FileSystem } from '../file-system/file-system.js';

/** The members of the file, unchecked. */
export function readMembers(
  fs: FileSystem,
  path: string,
  bytesMax: number,
): Record<string, unknown> {
  using file = fs.open(path, 'existing');
  const bytes = Buffer.alloc(Math.min(bytesMax, file.size()));
  return parseMembers(bytes.toString('utf8', 0, file.read(bytes, 0)));
}

/** A text that is not an object has none. */
export function parseMembers(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Replaces the file, completely or not at all; durable on return. */
export function writeChecked(fs: FileSystem, path: string, members: object): void {
  const draft = `${path}.new`;
  const text = JSON.stringify({ ...members, checksum: checksumOf(members) }, undefined, 2);
  {
    using file = fs.open(draft, 'create');
    file.write(Buffer.from(`${text}\n`), 0);
    file.sync();
  }
  fs.rename(draft, path);
  fs.syncDirectory(dirname(path));
}

/** The checksum of the members in their order, whatever the white space in the file. */
export function checksumOf(members: object): string {
  return crc32(JSON.stringify(members)).toString(16);
}
