/**
 * The safety checks of `balsa snapshot export` for a stale export, meaning one that may lack
 * acknowledged writes, for example because no majority is available. Such an export requires
 * `--allow-stale`, and must never overwrite a newer backup.
 */
import { RaftError, tryOrUndefined } from '../base/errors.ts';
import { readOnlyFileSystem } from '../storage/file-system/file-system.ts';
import { BackupReader } from '../storage/snapshot/backup-file.ts';

/** Why an export may lack acknowledged writes, and advice on how to get a complete one. */
export interface Shortfall {
  /** The reason, phrased to follow the directory's name in a sentence. */
  readonly why: string;
  /** An instruction that starts with a capital letter and has no full stop. */
  readonly advice: string;
}

/** Builds the `RAFT_SNAPSHOT_STALE` error for a stale export without `--allow-stale`. */
export function incompleteExportError(
  dataDir: string,
  file: string,
  { why, advice }: Shortfall,
): RaftError {
  const found = `${dataDir} ${why}, so an export might be missing acknowledged writes`;
  return staleError(file, `${found}. ${advice}, or use --allow-stale to accept an older state.`);
}

/**
 * Throws `RAFT_SNAPSHOT_STALE` if `file` already holds a backup of a log index later than `index`.
 */
export function rejectIfNewerBackup(file: string, index: number): void {
  const present = tryOrUndefined(() => {
    using backup = new BackupReader(readOnlyFileSystem, file);
    return backup.name.index;
  });
  if (present === undefined || present <= index) return;
  const message =
    `${file} was not overwritten, because it contains a newer backup (up to log index ` +
    `${present}) than can be exported now (up to index ${index}). Keep that backup, or export ` +
    'to another file.';
  throw staleError(file, message);
}

function staleError(file: string, message: string): RaftError {
  return new RaftError('RAFT_SNAPSHOT_STALE', message, { details: { outcome: 'rejected', file } });
}
