/** Decides whether an export may be written although it may lack acknowledged writes. */
import { orNothing, RaftError } from '../base/errors.js';
import { readOnlyFileSystem } from '../storage/file-system/file-system.js';
import { BackupReader } from '../storage/snapshot/backup-file.js';

/** Why an export may lack acknowledged writes, and how to get one that has them. */
export interface Shortfall {
  /** Follows the name of the directory in a sentence. */
  readonly why: string;
  readonly advice: string;
}

export function incomplete(dataDir: string, file: string, { why, advice }: Shortfall): RaftError {
  const found = `${dataDir} ${why}, so an export may lack acknowledged writes`;
  return stale(file, `${found}. ${advice}, or accept an older state with --allow-stale`);
}

/** Throws `RAFT_SNAPSHOT_STALE` if the file is a backup of a later entry than this one. */
export function refuseOlder(file: string, index: number): void {
  const present = orNothing(() => {
    using backup = new BackupReader(readOnlyFileSystem, file);
    return backup.name.index;
  });
  if (present === undefined || present <= index) return;
  const found = `${file} has the state after entry ${present}, and only ${index} can be exported`;
  throw stale(file, `${found}. Keep it, or name another file`);
}

function stale(file: string, message: string): RaftError {
  return new RaftError('RAFT_SNAPSHOT_STALE', message, { details: { outcome: 'rejected', file } });
}
