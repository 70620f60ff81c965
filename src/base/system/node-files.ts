/** Names in the folders of this machine. */
import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { orNothing } from '../errors.js';
import { platform } from '../runtime/platform.js';
import { syncFolder } from './folder-sync.js';
import { createWhenFree, isHeldExclusively, whenFreeSync } from './held-files.js';
import { codeOf, type Files } from './system.js';

/** systemd-tmpfiles leaves a file with this bit alone, however old it is. */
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
    // Without a device, two disks may have the same number.
    return `${platform.statTellsDevice ? dev : fs.realpathSync.native(path)}:${ino}`;
  },
  isOfOtherUser,
  read: (path) => whenFreeSync(() => fs.readFileSync(path, 'utf8'), isHeldExclusively),
  create: (path, text = '') =>
    createWhenFree(path, () =>
      fs.writeFileSync(path, text, { flag: 'wx', mode: stickyBit | 0o600 }),
    ),
  rename: (from, to) => whenFreeSync(() => fs.renameSync(from, to)),
  remove,
  makeFolders: (path) => makeFolders(resolve(path)),
  makePrivateFolder,
  removeFolder: (path) => fs.rmdirSync(path),
};

function isOfOtherUser(folder: string): boolean {
  const own = process.geteuid?.() ?? 0;
  const check = (): boolean => fs.lstatSync(folder).uid !== own || hasFileOfOther(folder, own);
  return own !== 0 && orNothing(check) === true;
}

/** Root may come to anybody's folder. */
function hasFileOfOther(folder: string, user: number): boolean {
  return fs.readdirSync(folder).some((name) => {
    const { uid = user } = fs.lstatSync(join(folder, name), { throwIfNoEntry: false }) ?? {};
    return uid !== user && uid !== 0;
  });
}

/**
 * Not with `rmSync`, which looks at the file first. If the last file that Node.js has looked at is
 * a socket, it does not follow links in the path of the next module that it loads. A package that
 * pnpm has linked then misses its own packages.
 */
function remove(path: string): void {
  try {
    whenFreeSync(() => fs.unlinkSync(path));
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}

/** The option `recursive` of Node.js tries for ever in /proc, or under an automounter. */
function makeFolders(path: string): void {
  const parent = dirname(path);
  if (fs.existsSync(`${path}/.`)) return;
  if (parent !== path && !fs.existsSync(parent)) makeFolders(parent);
  try {
    fs.mkdirSync(path, { mode: 0o700 });
    orNothing(() => giveToOwnerOfFolder(path));
  } catch (error) {
    if (codeOf(error) !== 'EEXIST' || !fs.existsSync(`${path}/.`)) throw error;
  }
  syncFolder(parent);
}

function makePrivateFolder(path: string): void {
  try {
    fs.mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    closeToOthers(path);
    return;
  }
  orNothing(() => giveToOwnerOfFolder(path));
}

/**
 * A copy of the directory may have lost the mode, or a group may have been given access. In a
 * sticky directory, the next user of that group can neither replace the folder nor change its mode.
 * Then it is that of the one user who has files in it.
 */
function closeToOthers(folder: string): void {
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

/** What a command of the administrator makes must not lock the owner of the data out. */
export function giveToOwnerOfFolder(path: string): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = fs.statSync(dirname(path));
  if (uid !== 0) fs.lchownSync(path, uid, gid);
}
