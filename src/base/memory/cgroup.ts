/**
 * The memory limits in the cgroup files of Linux.
 *
 * `/proc/self/cgroup` names the cgroup of the process. `/proc/self/mountinfo` says which part of the
 * hierarchy can be seen, and in which folder.
 */
import { readFileSync } from 'node:fs';
import { orNothing } from '../errors.js';

export interface CgroupLimits {
  /** The lowest limit that the kernel enforces on the cgroup or an ancestor. Infinity: none is seen. */
  readonly bytes: number;
  /** The soft limit of cgroup v1, which a process may exceed. Infinity: there is none. */
  readonly softBytes: number;
}

interface Cgroup {
  readonly version: 1 | 2;
  readonly path: string;
}

interface Mount {
  /** The cgroup that the folder shows. */
  readonly path: string;
  readonly folder: string;
}

/** The text of a file, or `undefined` if it cannot be read. */
type Read = (path: string) => string | undefined;

/** Never throws: a file that cannot be read has no limit. `root` is put before every path. */
export function cgroupLimits(root: string = ''): CgroupLimits {
  const read: Read = (path) => orNothing(() => readFileSync(root + path, 'utf8'));
  const cgroup = cgroupOf(read('/proc/self/cgroup') ?? '');
  const folders = cgroup === undefined ? [] : foldersOf(cgroup, read);
  if (cgroup?.version === 1) return limitsOfVersion1(folders, read);
  // Above `memory.high` the kernel does not kill a process, but slows it almost to a stop.
  const files = folders.flatMap((folder) => [`${folder}/memory.max`, `${folder}/memory.high`]);
  return { bytes: Math.min(...files.map((file) => bytesOf(read(file)))), softBytes: Infinity };
}

function limitsOfVersion1(folders: readonly string[], read: Read): CgroupLimits {
  const [own] = folders;
  if (own === undefined) return { bytes: Infinity, softBytes: Infinity };
  // The kernel's own result. It includes hidden ancestors, and respects `memory.use_hierarchy`.
  const total = /^hierarchical_memory_limit (\d+)$/m.exec(read(`${own}/memory.stat`) ?? '')?.[1];
  const files = folders.map((folder) => `${folder}/memory.limit_in_bytes`);
  return {
    bytes: Math.min(...(total === undefined ? files.map(read) : [total]).map(bytesOf)),
    softBytes: bytesOf(read(`${own}/memory.soft_limit_in_bytes`)),
  };
}

/** Without a limit, a file has `max`, or a number near 2 ** 63. */
function bytesOf(text: string | undefined): number {
  const bytes = Number(text);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : Infinity;
}

/** On a system with both versions, the memory controller belongs to version 1 if that lists it. */
function cgroupOf(lines: string): Cgroup | undefined {
  const first = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(\/.*)$/m.exec(lines)?.[1];
  if (first !== undefined) return { version: 1, path: first };
  const second = /^0::(\/.*)$/m.exec(lines)?.[1];
  return second === undefined ? undefined : { version: 2, path: second };
}

/** The folder of the cgroup, and then those of its visible ancestors. */
function foldersOf({ version, path }: Cgroup, read: Read): string[] {
  const names = namesOf(path);
  const mounts = mountsOf(version, read('/proc/self/mountinfo') ?? '');
  // A process can be outside the root of its cgroup namespace. The limits there are not its own.
  if (names.includes('..')) return [];
  for (const mount of mounts) {
    const above = namesOf(mount.path);
    if (above.some((name, at) => name !== names[at])) continue;
    const folders = [mount.folder];
    for (const name of names.slice(above.length)) folders.unshift(`${folders[0]}/${name}`);
    const file = version === 1 ? 'memory.limit_in_bytes' : 'cgroup.controllers';
    if (read(`${folders[0]}/${file}`) !== undefined) return folders;
  }
  // A container may know its cgroup by the host's path, and have it as the root of the mount.
  return mounts.slice(-1).map(({ folder }) => folder);
}

/** The mounts of a hierarchy. Those that show more ancestors come first. */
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

/** mountinfo writes a space or a backslash as three octal digits. */
function unescaped(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
}

function namesOf(path: string): string[] {
  return path.split('/').filter((name) => name !== '');
}
