/**
 * Reads the memory limit that Linux control groups (cgroup v1 or v2) impose on this process, as in
 * a container. `process-limit.ts` uses it to correct the limit that Node.js reports.
 *
 * `/proc/self/cgroup` names the process's cgroup. `/proc/self/mountinfo` says which part of the
 * cgroup hierarchy is visible and where it is mounted. The limit files are then read from the
 * cgroup's directory and those of its visible ancestors.
 */
import { readFileSync } from 'node:fs';
import { tryOrUndefined } from '../errors.ts';

export interface CgroupLimits {
  /**
   * The lowest limit that the kernel enforces on the cgroup or an ancestor, or Infinity if none is
   * visible.
   */
  readonly bytes: number;
  /** The cgroup v1 soft limit, which a process may exceed, or Infinity if there is none. */
  readonly softBytes: number;
}

interface Cgroup {
  readonly version: 1 | 2;
  readonly path: string;
}

interface Mount {
  /** The path of the cgroup that is mounted at `folder`. */
  readonly path: string;
  readonly folder: string;
}

/** Returns the contents of a file, or `undefined` if it cannot be read. */
type Read = (path: string) => string | undefined;

/**
 * Returns the cgroup memory limits of this process. Never throws: an unreadable file counts as no
 * limit. `root` is prepended to every path.
 */
export function cgroupLimits(root: string = ''): CgroupLimits {
  const read: Read = (path) => tryOrUndefined(() => readFileSync(root + path, 'utf8'));
  const cgroup = cgroupOf(read('/proc/self/cgroup') ?? '');
  const folders = cgroup === undefined ? [] : foldersOf(cgroup, read);
  if (cgroup?.version === 1) return limitsOfVersion1(folders, read);
  // `memory.high` counts as a limit too. Above it, the kernel does not kill a process but throttles
  // it almost to a halt.
  const files = folders.flatMap((folder) => [`${folder}/memory.max`, `${folder}/memory.high`]);
  return { bytes: Math.min(...files.map((file) => bytesOf(read(file)))), softBytes: Infinity };
}

function limitsOfVersion1(folders: readonly string[], read: Read): CgroupLimits {
  const [own] = folders;
  if (own === undefined) return { bytes: Infinity, softBytes: Infinity };
  // Prefer the effective limit that the kernel computes, which includes hidden ancestors and
  // respects `memory.use_hierarchy`.
  const total = /^hierarchical_memory_limit (\d+)$/m.exec(read(`${own}/memory.stat`) ?? '')?.[1];
  const files = folders.map((folder) => `${folder}/memory.limit_in_bytes`);
  return {
    bytes: Math.min(...(total === undefined ? files.map(read) : [total]).map(bytesOf)),
    softBytes: bytesOf(read(`${own}/memory.soft_limit_in_bytes`)),
  };
}

/** Parses a limit file. A file without a limit contains `max` or a number near 2 ** 63. */
function bytesOf(text: string | undefined): number {
  const bytes = Number(text);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : Infinity;
}

/**
 * Finds the memory cgroup in the contents of `/proc/self/cgroup`. On a system with both versions,
 * the memory controller belongs to v1 if a v1 line lists it.
 */
function cgroupOf(lines: string): Cgroup | undefined {
  const first = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(\/.*)$/m.exec(lines)?.[1];
  if (first !== undefined) return { version: 1, path: first };
  const second = /^0::(\/.*)$/m.exec(lines)?.[1];
  return second === undefined ? undefined : { version: 2, path: second };
}

/** Returns the cgroup's directory, followed by the directories of its visible ancestors. */
function foldersOf({ version, path }: Cgroup, read: Read): string[] {
  const names = namesOf(path);
  const mounts = mountsOf(version, read('/proc/self/mountinfo') ?? '');
  // The process is outside the root of its cgroup namespace, so the visible limits do not apply to
  // it.
  if (names.includes('..')) return [];
  for (const mount of mounts) {
    const above = namesOf(mount.path);
    if (above.some((name, at) => name !== names[at])) continue;
    const folders = [mount.folder];
    for (const name of names.slice(above.length)) folders.unshift(`${folders[0]}/${name}`);
    const file = version === 1 ? 'memory.limit_in_bytes' : 'cgroup.controllers';
    if (read(`${folders[0]}/${file}`) !== undefined) return folders;
  }
  // In a container, the cgroup path may be the host's, while the cgroup itself is the root of the
  // mount.
  return mounts.slice(-1).map(({ folder }) => folder);
}

/**
 * Returns the mounts of the cgroup hierarchy, starting with those that expose the most ancestors.
 */
function mountsOf(version: 1 | 2, lines: string): Mount[] {
  const type = version === 1 ? / - cgroup \S* (?:\S*,)?memory(?:,|$)/ : / - cgroup2 /;
  return lines
    .split('\n')
    .filter((line) => type.test(line))
    .map((line) => {
      const [, , , path = '', folder = ''] = line.split(' ').map(unescaped);
      return { path, folder };
    })
    .sort((a, b) => a.path.length - b.path.length);
}

/** Decodes a mountinfo field, in which a space or a backslash is escaped as three octal digits. */
function unescaped(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
}

function namesOf(path: string): string[] {
  return path.split('/').filter((name) => name !== '');
}
