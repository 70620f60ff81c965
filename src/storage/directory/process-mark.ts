/**
 * Names for files that belong to a process. Nobody can guess a name, and no name is used twice.
 *
 *     WHAT~RANDOM~PID~WHEN IT STARTED~WHERE ITS NUMBER COUNTS~WHICH START OF THE MACHINE~MACHINE
 */

import { join } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { nodeSystem } from '../../base/system/node-system.js';
import type { ProcessMark, System } from '../../base/system/system.js';

/** What a file is, and which process made it. */
export interface MarkedName {
  readonly what: string;
  readonly id: string;
  readonly mark: string;
}

/** A name for a file of this process. */
export function markedName(what: string): string {
  return `${what}~${nodeSystem.randomHex(8)}~${markOf(process.pid)}`;
}

/** `undefined` for a name that `markedName` did not make. */
export function readMarkedName(name: string): MarkedName | undefined {
  const [, what, id = '', mark] = /^(.+)~([0-9a-f]{16})~(\d+~\w+~\w+~[^~]+~.*)$/.exec(name) ?? [];
  return what === undefined || mark === undefined ? undefined : { what, id, mark };
}

/** The process that has this number here and now. */
export function markOf(pid: number): string {
  return textOfMark(nodeSystem.markOf(pid));
}

export function textOfMark({ pid, started, pidSpace, boot, host }: ProcessMark): string {
  return [pid, started ?? 0, pidSpace ?? 0, boot ?? host, host].join('~');
}

export function readMark(text: string): ProcessMark {
  const [pid, started, pidSpace, boot, host = ''] = text.split('~');
  return {
    pid: Number(pid),
    started: started === '0' ? undefined : started,
    pidSpace: pidSpace === '0' ? undefined : pidSpace,
    // Without a boot id the name stands twice. The second may be cut off, or have a suffix.
    boot: /^[0-9a-f]{8}$/.test(boot ?? '') && boot !== host ? boot : undefined,
    host,
  };
}

export type Verdict = 'alive' | 'dead' | 'unknown';

/**
 * What the table of processes says. Where the kernel has no boot id, only the host name ties a
 * number to this machine, so the caller must know that no other machine made the mark.
 */
export function lookUp(system: System, mark: ProcessMark): Verdict {
  const now = system.markOf(mark.pid);
  const isHere = mark.boot === now.boot && (mark.boot !== undefined || mark.host === now.host);
  // In another container the same number belongs to another process.
  if (!isHere || mark.pidSpace !== now.pidSpace) return 'unknown';
  if (!system.isRunning(mark.pid)) return 'dead';
  if (mark.started === undefined || now.started === undefined) return 'unknown';
  return mark.started === now.started ? 'alive' : 'dead';
}

/**
 * Whether the temporary files of a process may still be needed. It takes another boot id under the
 * same host name for a restart. That is a guess, so it never decides who owns a directory.
 */
export function mayLive(text: string): boolean {
  const [mark, own] = [readMark(text), nodeSystem.markOf()];
  if (mark.boot !== own.boot && mark.boot && own.boot) return mark.host !== own.host;
  return lookUp(nodeSystem, mark) !== 'dead';
}

/** Removes the unfinished files (`NAME.part`) of processes that were killed. */
export function removeLeftovers(directory: string): void {
  for (const { name } of nodeSystem.files.list(directory)) {
    const { what = '', mark = '' } = readMarkedName(name) ?? {};
    if (!what.endsWith('.part') || mayLive(mark)) continue;
    // In a sticky directory, such as /tmp, that of another user has to stay.
    orNothing(() => nodeSystem.files.remove(join(directory, name)));
  }
}
