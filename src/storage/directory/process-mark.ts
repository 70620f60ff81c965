/**
 * Encodes the identity of a process (its *mark*) into file names, and checks whether that process
 * is still alive. Directory locks and temporary files use such names, so that other processes can
 * recognize what a dead process left behind. A random part makes each name unique and unguessable.
 *
 *     PURPOSE~RANDOM~PID~START TIME~PID NAMESPACE~BOOT ID~HOST NAME
 *
 * The mark is everything from PID onward.
 */

import { join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { nodeSystem } from '../../base/system/node-system.ts';
import type { ProcessIdentity, System } from '../../base/system/system.ts';

/** The parts of a marked file name: its purpose, its random id, and the mark of its process. */
export interface MarkedName {
  readonly what: string;
  readonly id: string;
  readonly mark: string;
}

/** Returns a new, unique name for a file that belongs to this process. */
export function markedName(what: string): string {
  return `${what}~${nodeSystem.randomHex(8)}~${markOf(process.pid)}`;
}

/** Parses a name from `markedName`. Returns `undefined` for any other name. */
export function readMarkedName(name: string): MarkedName | undefined {
  const [, what, id = '', mark] = /^(.+)~([0-9a-f]{16})~(\d+~\w+~\w+~[^~]+~.*)$/.exec(name) ?? [];
  return what === undefined || mark === undefined ? undefined : { what, id, mark };
}

/** The mark of the process that currently has this pid on this machine. */
export function markOf(pid: number): string {
  return textOfMark(nodeSystem.markOf(pid));
}

/**
 * Encodes a mark. An unknown start time or pid namespace is written as 0, and an unknown boot id as
 * the host name.
 */
export function textOfMark({ pid, started, pidSpace, boot, host }: ProcessIdentity): string {
  return [pid, started ?? 0, pidSpace ?? 0, boot ?? host, host].join('~');
}

export function readMark(text: string): ProcessIdentity {
  const [pid, started, pidSpace, boot, host = ''] = text.split('~');
  return {
    pid: Number(pid),
    started: started === '0' ? undefined : started,
    pidSpace: pidSpace === '0' ? undefined : pidSpace,
    // Without a boot id, the host name appears twice. The second may be truncated or have a suffix.
    boot: /^[0-9a-f]{8}$/.test(boot ?? '') && boot !== host ? boot : undefined,
    host,
  };
}

export type Verdict = 'alive' | 'dead' | 'unknown';

/**
 * Looks up a process in the operating system's process table. If the kernel has no boot id, only
 * the host name ties a pid to this machine, so the caller must know that the mark did not come from
 * another machine.
 */
export function lookUpProcess(system: System, mark: ProcessIdentity): Verdict {
  const now = system.markOf(mark.pid);
  const isHere = mark.boot === now.boot && (mark.boot !== undefined || mark.host === now.host);
  // On another machine or in another container, the same pid belongs to a different process.
  if (!isHere || mark.pidSpace !== now.pidSpace) return 'unknown';
  if (!system.isRunning(mark.pid)) return 'dead';
  if (mark.started === undefined || now.started === undefined) return 'unknown';
  return mark.started === now.started ? 'alive' : 'dead';
}

/**
 * Whether the process with this mark may still be alive and need its temporary files. A different
 * boot id with the same host name is taken to mean a reboot. That is only a guess, so this function
 * is never used to decide who owns a directory.
 */
export function mayBeAlive(text: string): boolean {
  const [mark, own] = [readMark(text), nodeSystem.markOf()];
  if (mark.boot !== own.boot && mark.boot && own.boot) return mark.host !== own.host;
  return lookUpProcess(nodeSystem, mark) !== 'dead';
}

/** Removes the unfinished files (`NAME.part`) left behind by processes that were killed. */
export function removeLeftovers(directory: string): void {
  for (const { name } of nodeSystem.files.list(directory)) {
    const { what = '', mark = '' } = readMarkedName(name) ?? {};
    if (!what.endsWith('.part') || mayBeAlive(mark)) continue;
    // In a sticky directory such as /tmp, another user's file cannot be removed.
    tryOrUndefined(() => nodeSystem.files.remove(join(directory, name)));
  }
}
