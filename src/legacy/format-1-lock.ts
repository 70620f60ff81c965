/**
 * The lock of the release of data format 1, which knows nothing of later locks. The file
 * `holder-N.lock` with the highest number names the process that has the directory, or is empty.
 *
 * An upgrade must not replace files that such a process writes to, or begins to write to.
 */
import { join } from 'node:path';
import { orNothing } from '../base/errors.js';
import { codeOf, type Files, isOutOfSpace } from '../base/system/system.js';

/** A process as that release describes it. What the system does not tell is absent. */
export interface Format1Holder {
  readonly host: string;
  readonly pid: number;
  readonly started?: string | undefined;
  readonly boot?: string;
  readonly pidSpace?: string;
  /** A socket in the directory that the process listens on. */
  readonly socket?: string | undefined;
}

export interface Format1Lock {
  readonly number: number;
  readonly name: string;
  /** Absent: the directory was given back. */
  readonly holder: Format1Holder | undefined;
}

/** The newest lock; `undefined` if that release has never had the directory. */
export function readFormat1Lock(
  files: Files,
  directory: string,
  entries: readonly { readonly name: string }[] = files.list(directory),
): Format1Lock | undefined {
  const numbers = entries.map(({ name }) => /^holder-(\d+)\.lock$/.exec(name)?.[1]);
  const number = numbers.reduce((max, found) => Math.max(max, Number(found ?? 0)), 0);
  if (number === 0) return undefined;
  const name = nameOf(number);
  const holder = orNothing(() => JSON.parse(files.read(join(directory, name))) as Format1Holder);
  return { number, name, holder: holder && holder.pid > 0 ? holder : undefined };
}

/**
 * Takes the number after a lock, and returns its file; `undefined` if another was first. Without a
 * holder it gives the directory back.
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
    // On a full disk that release cannot take the directory either.
    if (!isOutOfSpace(error)) throw error;
  }
  return file;
}

function nameOf(number: number): string {
  return `holder-${number}.lock`;
}
