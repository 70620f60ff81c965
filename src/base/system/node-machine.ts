/**
 * Implements the process, disk and file lock functions of the `System` interface (`system.ts`) on
 * the real operating system.
 *
 * The data directory lock uses them to identify the process that owns a directory, to check whether
 * it is still running, and to decide whether a refused socket connection on this file system proves
 * that the owner has exited.
 */
import * as fs from 'node:fs';
// Nitro 3 fails to trace a file that has both `fs.constants` and an imported `constants`.
import { constants } from 'node:fs';
import { hostname } from 'node:os';
import { tryOrUndefined } from '../errors.ts';
import { platform } from '../runtime/platform.ts';
import { codeOf, type Disk, type ProcessIdentity } from './system.ts';

/**
 * Returns the identity of a process: its pid, plus the details that distinguish it from others with
 * the same pid.
 */
export function markOf(pid: number = process.pid): ProcessIdentity {
  const host = hostname();
  const pidSpace = tryOrUndefined(() => fs.readlinkSync('/proc/self/ns/pid').replace(/\D/g, ''));
  return { pid, started: startOf(pid), pidSpace, boot: bootId(), host };
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return codeOf(error) === 'EPERM';
  }
}

/** Returns eight hexadecimal digits that change when the machine restarts. Linux only. */
export function bootId(): string | undefined {
  return tryOrUndefined(() =>
    fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').slice(0, 8),
  );
}

/**
 * Returns a process's start time in clock ticks, which is field 22 of `/proc/PID/stat`. Fields are
 * counted from the last parenthesis, because the second field (the command name) may contain
 * anything.
 */
function startOf(pid: number): string | undefined {
  const line = tryOrUndefined(() => fs.readFileSync(`/proc/${pid}/stat`, 'utf8'));
  return line?.slice(line.lastIndexOf(')') + 2).split(' ')[19];
}

/**
 * The `statfs` types of the common local Linux file systems: ext, XFS, Btrfs, tmpfs, overlayfs,
 * F2FS, ZFS and ramfs. Earlier releases of balsa use the same list.
 */
const usualTypes: readonly number[] = [
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0xf2f52010, 0x2fc12fc1, 0x858458f6,
];

/**
 * Other file systems that only one kernel mounts at a time: bcachefs, JFS, UBIFS, JFFS2, NILFS,
 * FAT, exFAT and NTFS.
 */
const otherLocalTypes: readonly number[] = [
  0xca451a4e, 0x3153464a, 0x24051905, 0x72b6, 0x3434, 0x4d44, 0x2011bab0, 0x7366746e,
];

/**
 * Classifies the file system that contains a directory. See `Disk` for the meaning of the result.
 */
export function diskOf(directory: string): Disk {
  const { name, detectsLocalDisksBy } = platform;
  const path = fs.realpathSync.native(directory);
  if (detectsLocalDisksBy === 'path') {
    // The real path of a network drive is `\\server\share`. The scope includes the host name
    // because a container has its own named pipes.
    const isLocal = !path.startsWith('\\\\');
    return { path, isLocal, isUsual: false, scope: isLocal ? `${name} ${hostname()}` : undefined };
  }
  const { type } = fs.statfsSync(path);
  if (detectsLocalDisksBy === 'type-of-root') {
    // Type numbers are not fixed on these systems, so compare with the root file system.
    const isLocal = type === fs.statfsSync('/').type;
    return { path, isLocal, isUsual: false, scope: isLocal ? name : undefined };
  }
  const isUsual = usualTypes.includes(type);
  if (isUsual || otherLocalTypes.includes(type))
    return { path, isLocal: true, isUsual, scope: name };
  // A live socket refuses connections made through a second mount of a network file system, so the
  // scope is limited to this boot and this mount.
  const boot = bootId();
  return { path, isLocal: false, isUsual, scope: boot && `${boot} ${fs.statSync(path).dev}` };
}

/** The `open` flags for locking on macOS and the BSDs, for which Node.js has no constants. */
const lockFlags = { shared: 0x10, exclusive: 0x20 } as const;

export function lockFile(path: string, mode: 'shared' | 'exclusive'): Disposable | undefined {
  const none = { [Symbol.dispose]: () => {} };
  if (!platform.locksAtOpen) return none;
  try {
    const file = fs.openSync(path, constants.O_NONBLOCK | lockFlags[mode]);
    return { [Symbol.dispose]: () => fs.closeSync(file) };
  } catch (error) {
    return codeOf(error) === 'EAGAIN' ? undefined : none;
  }
}
