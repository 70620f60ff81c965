/**
 * Validates the destination path of a snapshot export. The finished file is renamed into place,
 * which would replace whatever is there, so special files and a node's own data files are not
 * allowed.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { tryOrUndefined } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import { identityPath } from '../../storage/directory/identity.js';

const nodeFile = /^(?:identity\.json|members\.json|[\d-]+\.(?:wal|snapshot))(?:\.staged)?$/;

/**
 * Throws `RAFT_INVALID_OPTION` if `path` is a FIFO, a device, a socket, a standard stream or one of
 * a node's files. `option` is the name to use in the error.
 */
export function checkBackupPath(option: string, path: string): void {
  const found = tryOrUndefined(() => statSync(path));
  // Standard output may be redirected to a regular file, but such a path is only a link to it.
  const isStream = /^\/dev\/(?:std(?:in|out|err)|fd\/\d+)$/.test(path);
  if (isStream || (found !== undefined && !found.isFile() && !found.isDirectory())) {
    throw invalidOption(option, `names ${path}, which is no regular file`, 'one, or a new name');
  }
  if (nodeFile.test(basename(path)) && existsSync(identityPath(dirname(path)))) {
    throw invalidOption(option, `names ${path}, which is a file of a node`, 'another name');
  }
}
