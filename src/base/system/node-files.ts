/**
 * Implements the `Files` interface (`system.ts`) on the real file system: the small file and
 * directory operations that balsa uses to lock and share a data directory.
 *
 * New files and directories are accessible only to their owner. On Windows, operations are retried
 * while another program holds the file open.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { tryOrUndefined } from '../errors.ts';
import { platform } from '../runtime/platform.ts';
import { createWhenFree, isHeldExclusively, whenFreeSync } from './held-files.ts';
import { giveToOwnerOfFolder, makeDirectory } from './make-directory.ts';
import { codeOf, type Files } from './system.ts';

/**
 * The sticky bit on Linux, and 0 elsewhere. systemd-tmpfiles never deletes a file with this bit,
 * however old it is.
 */
export const stickyBit: number = platform.sparesStickyFiles ? 0o1000 : 0;

export const nodeFiles: Files = {
  list: (folder) =>
    fs.readdirSync(folder, { withFileTypes: true }).map((entry) => ({
      name: entry.name,
      kind: entry.isSocket() ? 'socket' : entry.isDirectory() ? 'folder' : 'file',
    })),
  exists: (path) => fs.existsSync(path),
  idOf: (path) => {
    const { dev, ino } = fs.statSync(path, { bigint: true });
    // Inode numbers are unique only per disk, so use the real path where the device number is
    // unreliable.
    return `${platform.statReportsDevice ? dev : fs.realpathSync.native(path)}:${ino}`;
  },
  isOfOtherUser,
  read: (path) => whenFreeSync(() => fs.readFileSync(path, 'utf8'), isHeldExclusively),
  create: (path, text = '') =>
    createWhenFree(path, () =>
      fs.writeFileSync(path, text, { flag: 'wx', mode: stickyBit | 0o600 }),
    ),
  rename: (from, to) => whenFreeSync(() => fs.renameSync(from, to)),
  remove,
  makeDirectory,
  makePrivateFolder,
  removeFolder: (path) => fs.rmdirSync(path),
};

function isOfOtherUser(folder: string): boolean {
  const own = process.geteuid?.() ?? 0;
  const check = (): boolean => fs.lstatSync(folder).uid !== own || hasFileOfOther(folder, own);
  return own !== 0 && tryOrUndefined(check) === true;
}

/**
 * Whether the directory contains a file that belongs to another user. Root's files do not count,
 * because root may use anyone's directory.
 */
function hasFileOfOther(folder: string, user: number): boolean {
  return fs.readdirSync(folder).some((name) => {
    const { uid = user } = fs.lstatSync(join(folder, name), { throwIfNoEntry: false }) ?? {};
    return uid !== user && uid !== 0;
  });
}

/**
 * Deletes a file if it exists. This avoids `rmSync`, which stats the file first. If the last file
 * that Node.js has stat'ed is a socket, it does not resolve symlinks in the path of the next module
 * it loads, and a package linked by pnpm then cannot find its dependencies.
 */
function remove(path: string): void {
  try {
    whenFreeSync(() => fs.unlinkSync(path));
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}

function makePrivateFolder(path: string): void {
  try {
    fs.mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    restrictToOwner(path);
    return;
  }
  tryOrUndefined(() => giveToOwnerOfFolder(path));
}

/**
 * Restricts an existing directory to its owner. Copying the data directory may have lost the mode,
 * or a group may have been granted access.
 *
 * If the parent is sticky, another user in that group can neither replace this directory nor change
 * its mode. A group-accessible directory is therefore treated as belonging to the one user who has
 * files in it, and this throws `EPERM` if that is someone else.
 */
function restrictToOwner(folder: string): void {
  const { mode, uid } = fs.statSync(folder);
  if ((mode & 0o077) === 0) return;
  const user = process.geteuid?.() || uid;
  const isOfGroup = (mode & 0o007) === 0;
  if (isOfGroup && hasFileOfOther(folder, user)) {
    throw Object.assign(new Error(`EPERM: another user has files in '${folder}'`), {
      code: 'EPERM',
    });
  }
  if (user === uid || !isOfGroup) fs.chmodSync(folder, 0o700);
}
