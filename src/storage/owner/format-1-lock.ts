/**
 * Reads and acquires the data directory lock of balsa's oldest release (data format 1).
 *
 * That release does not know about the locks of later releases. Later releases therefore honor the
 * old lock as well, so that an upgrade never replaces files that an old process is writing to or is
 * about to write to.
 *
 * The lock is a series of files named `holder-N.lock`. The file with the highest number describes
 * the process that owns the directory, or is empty if the lock was released.
 */
import { join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { codeOf, type Files, isOutOfSpace } from '../../base/system/system.ts';

/**
 * The owning process, as the old release records it. Fields that the operating system does not
 * provide are absent.
 */
export interface Format1Holder {
  readonly host: string;
  readonly pid: number;
  readonly started?: string | undefined;
  readonly boot?: string;
  readonly pidSpace?: string;
  /** A socket in the directory on which the process listens. */
  readonly socket?: string | undefined;
}

export interface Format1Lock {
  readonly number: number;
  readonly name: string;
  /** The owning process, or `undefined` if the lock was released. */
  readonly holder: Format1Holder | undefined;
}

/** Returns the newest lock, or `undefined` if the old release has never opened the directory. */
export function readFormat1Lock(
  files: Files,
  directory: string,
  entries: readonly { readonly name: string }[] = files.list(directory),
): Format1Lock | undefined {
  const numbers = entries.map(({ name }) => /^holder-(\d+)\.lock$/.exec(name)?.[1]);
  const number = numbers.reduce((max, found) => Math.max(max, Number(found ?? 0)), 0);
  if (number === 0) return undefined;
  const name = nameOf(number);
  const holder = tryOrUndefined(
    () => JSON.parse(files.read(join(directory, name))) as Format1Holder,
  );
  return { number, name, holder: holder && holder.pid > 0 ? holder : undefined };
}

/**
 * Acquires the lock by creating the file with the next number, and returns that file's path.
 * Returns `undefined` if another process created it first. Without a `holder`, the new file is
 * empty, which releases the lock.
 */
export function takeFormat1Lock(
  files: Files,
  directory: string,
  { number }: Format1Lock,
  holder: Format1Holder | undefined,
): string | undefined {
  const file = join(directory, nameOf(number + 1));
  try {
    files.create(file, JSON.stringify(holder));
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return undefined;
    // A full disk is not an error here, because the old release cannot acquire the lock either.
    if (!isOutOfSpace(error)) throw error;
  }
  return file;
}

function nameOf(number: number): string {
  return `holder-${number}.lock`;
}
