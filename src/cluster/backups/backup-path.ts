/** What an export must never replace. It gets its name by a rename, which removes what is there. */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import { identityPath } from '../../storage/directory/identity.js';

const nodeFile = /^(?:identity\.json|members\.json|[\d-]+\.(?:wal|snapshot))(?:\.staged)?$/;

/** Throws `RAFT_INVALID_OPTION` for a FIFO, a device, a socket and a file of a node. */
export function checkBackupPath(option: string, path: string): void {
  const found = orNothing(() => statSync(path));
  // Standard output may be a regular file, but this is only a link to it.
  const isStream = /^\/dev\/(?:std(?:in|out|err)|fd\/\d+)$/.test(path);
  if (isStream || (found !== undefined && !found.isFile() && !found.isDirectory())) {
    throw invalidOption(option, `names ${path}, which is no regular file`, 'one, or a new name');
  }
  if (nodeFile.test(basename(path)) && existsSync(identityPath(dirname(path)))) {
    throw invalidOption(option, `names ${path}, which is a file of a node`, 'another name');
  }
}
