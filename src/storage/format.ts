/** The version of what balsa stores. `docs/upgrading.md` describes each one. */
import { RaftError } from '../errors.js';

/** Every identity, segment, snapshot and export that is written says this number. */
export const dataFormat = 3;

/** The numbers that files of balsa have. Those of format 2 say 1. */
const writtenVersions: readonly number[] = [1, dataFormat];

export function isKnownVersion(version: number): boolean {
  return writtenVersions.includes(version);
}

/**
 * Throws `RAFT_STORAGE_NEWER` if a later release wrote a file.
 *
 * A later format may have another checksum, so the number counts without one. The exception is a
 * flipped bit in the number itself, which is damage: `isSoundAs` says whether the checksum fits the
 * file with another number.
 */
export function refuseNewer(
  file: string,
  version: number,
  isSoundAs: (version: number) => boolean,
): void {
  if (!(version > dataFormat)) return;
  const isOneBitFrom = (known: number): boolean =>
    /^10*$/.test(((known ^ version) >>> 0).toString(2));
  if (writtenVersions.some((known) => isOneBitFrom(known) && isSoundAs(known))) return;
  throw new RaftError(
    'RAFT_STORAGE_NEWER',
    `${file} has data format ${version}; this release of balsa reads formats 1 to ${dataFormat}. ` +
      'Open it with the release that wrote it, or a later one',
    { details: { file, version } },
  );
}
