/**
 * Names for files that belong to a process. Such a name tells whether its process may still live.
 * Nobody can guess a name, and no name is used twice.
 *
 *     WHAT~RANDOM~PID~WHEN IT STARTED~WHERE ITS NUMBER COUNTS~WHICH START OF THE MACHINE~MACHINE
 */

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';

/** What a file is, and which process made it. */
export interface MarkedName {
  readonly what: string;
  readonly mark: string;
}

/** A name for a file of this process. */
export function markedName(what: string): string {
  return `${what}~${randomBytes(8).toString('hex')}~${markOf(process.pid)}`;
}

/** `undefined` for a name that `markedName` did not make. */
export function readMarkedName(name: string): MarkedName | undefined {
  const [, what, mark] = /^(.+)~[0-9a-f]{16}~(\d+~\w+~\w+~[^~]+~.*)$/.exec(name) ?? [];
  return what === undefined || mark === undefined ? undefined : { what, mark };
}

/** The process that has this number here and now. Parts that the system does not tell are 0. */
export function markOf(pid: number): string {
  const host = hostname();
  const boot = attempt(() => fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8'));
  const pidSpace = attempt(() => fs.readlinkSync('/proc/self/ns/pid').replace(/\D/g, ''));
  return [pid, startOf(pid) ?? 0, pidSpace ?? 0, boot?.slice(0, 8) ?? host, host].join('~');
}

/**
 * False only if the process is certainly gone. Machines that share a disk must have different
 * names.
 */
export function mayLive(mark: string): boolean {
  const [pid, started, pidSpace, boot, host] = mark.split('~');
  const [, startedNow, ownSpace, ownBoot, ownHost] = markOf(Number(pid)).split('~');
  // Either this machine has restarted, or it is another machine, which cannot be asked from here.
  if (boot !== ownBoot) return host !== ownHost;
  // In another container the same number belongs to another process.
  if (pidSpace !== ownSpace) return true;
  return isRunning(Number(pid)) && (startedNow === '0' || startedNow === started);
}

/** Removes the unfinished files (`NAME.part`) of processes that were killed. */
export function removeLeftovers(directory: string): void {
  for (const name of fs.readdirSync(directory)) {
    const { what = '', mark = '' } = readMarkedName(name) ?? {};
    if (what.endsWith('.part') && !mayLive(mark)) removeSign(join(directory, name));
  }
}

/**
 * Removes a file that may be a socket, if it is there.
 *
 * Not with `rmSync`, which looks at the file first. If the last file that Node.js has looked at is
 * a socket, it does not follow links in the path of the next module that it loads. A package that
 * pnpm has linked then misses its own packages.
 */
export function removeSign(path: string): void {
  try {
    fs.unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** The start time in ticks: field 22 of `/proc/PID/stat`. The second field may contain anything. */
function startOf(pid: number): string | undefined {
  const line = attempt(() => fs.readFileSync(`/proc/${pid}/stat`, 'utf8'));
  return line?.slice(line.lastIndexOf(')') + 2).split(' ')[19];
}

function attempt(look: () => string): string | undefined {
  try {
    return look();
  } catch {
    return undefined;
  }
}
