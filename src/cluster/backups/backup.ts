/** Backups of a running cluster: a file with every write that was acknowledged before the call. */
import { resolve } from 'node:path';
import type { Client } from '../../client/client.js';
import { isRaftError, RaftError } from '../../errors.js';
import { checkOption, checkOptions, text, whole } from '../../options/options.js';
import type { NodeId } from '../../raft/index.js';
import type { ExportedSnapshot, ExportJobOptions } from '../../replica/snapshots/export-job.js';
import { nodeFileSystem } from '../../storage/file-system/file-system.js';
import { pathsOfBackup } from '../../storage/snapshot/backup-file.js';
import { limitClock } from '../../time/clock.js';
import { type WaitOptions, waitOptions } from '../../time/waiting.js';
import type { Assembly } from '../assembly.js';
import { checkBackupPath } from './backup-path.js';

export type { ExportedSnapshot };

/** How long an export or an import may take. */
export interface BackupOptions {
  /**
   * Whole ms > 0, default 60,000. The call ends after this time, or up to a second later if the
   * leader stands still.
   */
  readonly timeoutMs?: number;
  /** Ends the call with the signal's reason. A file that already has its name stays. */
  readonly signal?: AbortSignal;
}

/** The parts of a cluster that an export needs. */
export interface BackupParts {
  readonly assembly: Assembly;
  readonly client: Client;
  readonly waitForLeader: (options: WaitOptions) => Promise<NodeId>;
}

const path = text('the path of a file');
export const exportOptions: typeof waitOptions = {
  ...waitOptions,
  timeoutMs: whole({ min: 1, default: 60_000 }),
};
/** The time in which a leader has to confirm that it has given up an export. */
const cancelMsMax = 1_000;

export async function exportSnapshot(
  parts: BackupParts,
  file: string,
  options: BackupOptions,
): Promise<ExportedSnapshot> {
  // The working directory may change while the file is written.
  const target = resolve(checkOption(path, 'path', file));
  const { timeoutMs, signal } = checkOptions(exportOptions, options);
  checkBackupPath('path', target);
  const limit = limitOf(timeoutMs, signal);
  const paths = pathsOfBackup(target);
  for (;;) {
    const minIndex = await parts.client.readIndex(limit());
    const leader = await parts.waitForLeader(limit());
    const { codec } = parts.assembly;
    const job = { ...paths, minIndex, codec, givenUp: new SharedArrayBuffer(4) };
    try {
      return await exportAt(parts, leader, job, limit());
    } catch (error) {
      if (nodeFileSystem.exists(paths.partPath)) nodeFileSystem.remove(paths.partPath);
      signal?.throwIfAborted();
      if (!isDeath(error) || limit().timeoutMs <= 1) throw error;
    }
  }
}

/** The remaining time of a call, at least 1 ms, and its signal. */
interface Limit {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

function limitOf(timeoutMs: number, signal: AbortSignal | undefined): () => Limit {
  const deadlineMs = limitClock.nowMs() + timeoutMs;
  return () => ({
    timeoutMs: Math.max(1, Math.ceil(deadlineMs - limitClock.nowMs())),
    ...(signal === undefined ? {} : { signal }),
  });
}

/** The leader died or stopped: another one can do it. */
function isDeath(error: unknown): boolean {
  const codes = ['RAFT_NODE_DOWN', 'RAFT_CONTROL_FAILED', 'RAFT_UNKNOWN_NODE'] as const;
  return codes.some((code) => isRaftError(error, code));
}

async function exportAt(
  { assembly }: BackupParts,
  nodeId: NodeId,
  job: ExportJobOptions & { readonly givenUp: SharedArrayBuffer },
  { timeoutMs, signal }: Limit,
): Promise<ExportedSnapshot> {
  signal?.throwIfAborted();
  const child = assembly.supervisor.child(nodeId);
  // A leader that stands still cannot even give up, so the call does not wait for it for ever.
  const abandoned = new AbortController();
  let patience: Disposable | undefined;
  const cancel = (): void => {
    Atomics.store(new Int32Array(job.givenUp), 0, 1);
    void child.call('cancelExport', [job.partPath]).catch(() => undefined);
    patience ??= limitClock.setTimer(cancelMsMax, () => abandoned.abort(timedOut(nodeId)));
  };
  using _timer = limitClock.setTimer(timeoutMs, cancel);
  signal?.addEventListener('abort', cancel);
  try {
    const options = { signal: abandoned.signal };
    return (await child.call('exportSnapshot', [job], options)) as ExportedSnapshot;
  } finally {
    patience?.[Symbol.dispose]();
    signal?.removeEventListener('abort', cancel);
  }
}

function timedOut(nodeId: NodeId): RaftError {
  return new RaftError('RAFT_TIMEOUT', `${nodeId} does not answer and cannot give the export up`, {
    details: { nodeId },
  });
}
