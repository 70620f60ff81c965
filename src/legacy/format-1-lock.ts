/**
 * The lock of the release of data format 1, which knows nothing of later locks. The file
 * `holder-N.lock` with the highest number names the process that has the directory, or is empty.
 *
 * An upgrade must not replace files that such a process writes to, or begins to write to.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';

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
  readonly file: string;
  /** Absent: the directory was given back. */
  readonly holder: Format1Holder | undefined;
}

/** The newest lock; `undefined` if that release has never had the directory. */
export function readFormat1Lock(directory: string): Format1Lock | undefined {
  const numbers = fs.readdirSync(directory).map((name) => /^holder-(\d+)\.lock$/.exec(name)?.[1]);
  const number = numbers.reduce((max, found) => Math.max(max, Number(found ?? 0)), 0);
  if (number === 0) return undefined;
  const file = lockPath(directory, number);
  try {
    const holder = JSON.parse(fs.readFileSync(file, 'utf8')) as Format1Holder;
    return { number, file, holder: holder.pid > 0 ? holder : undefined };
  } catch {
    return { number, file, holder: undefined };
  }
}

/** Takes the number after a lock, and returns its file; `undefined` if another was first. */
export function takeFormat1Lock(
  directory: string,
  { number }: Format1Lock,
  holder: Format1Holder,
): string | undefined {
  const file = lockPath(directory, number + 1);
  try {
    fs.writeFileSync(file, JSON.stringify(holder), { flag: 'wx', mode: 0o600 });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST') return undefined;
    // On a full disk that release cannot take the directory either.
    if (code !== 'ENOSPC' && code !== 'EDQUOT') throw error;
  }
  return file;
}

function lockPath(directory: string, number: number): string {
  return join(directory, `holder-${number}.lock`);
}
