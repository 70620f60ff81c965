/**
 * Validates the destination path of a snapshot export. The finished file is renamed into place,
 * which would replace whatever is there, so special files and a node's own data files are not
 * allowed.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { identityPath } from '../../storage/directory/identity.ts';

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
    throw optionError(
      option,
      `Cannot write the backup to ${path}, because it is not a regular file. Use the path of a ` +
        'regular file or a new one.',
    );
  }
  if (nodeFile.test(basename(path)) && existsSync(identityPath(dirname(path)))) {
    throw optionError(
      option,
      `Cannot write the backup to ${path}, because a node uses that name for its own data. ` +
        'Choose a different path.',
    );
  }
}
