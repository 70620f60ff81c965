/** Provides a checksum of the source code. It is used only to choose new seeds for each commit. */
import { readdirSync, readFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';

/** Returns the checksum of the TypeScript files in a folder, ignoring line endings. */
export function checksumOf(folder: URL): number {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => name.endsWith('.ts'))
    .map((name) => name.replaceAll('\\', '/'))
    .sort()
    .map((name) => readFileSync(new URL(name, folder), 'utf8').replaceAll('\r', ''))
    .reduce((sum, text) => crc32(text, sum), 0);
}

let checksum: number | undefined;

/** The checksum of `src/`. `BALSA_ROTATION` replaces it, to repeat the choice of another commit. */
export function rotation(): number {
  const given = process.env['BALSA_ROTATION'];
  if (given === undefined) {
    checksum ??= checksumOf(new URL('../../src/', import.meta.url));
    return checksum;
  }
  if (/^\d+$/.test(given) && Number(given) < 2 ** 32) return Number(given);
  throw new RangeError(`BALSA_ROTATION is '${given}'; expected an integer below 2^32`);
}
