/**
 * Implements `exportSnapshot`, which backs up a running cluster or a shared store to a file.
 *
 * The export first gets a read index (ReadIndex), so that the file contains every write
 * acknowledged before the call. It then asks the leader for a snapshot that covers that index, and
 * streams it to the file part by part (`export-file.ts`). If the leader fails or is busy, the
 * export starts over, possibly with a new leader, until the timeout.
 *
 * The other files of this directory stream the parts of a shared store (`gateway-export.ts`),
 * validate the destination (`backup-path.ts`), and load a backup into nodes that are not running
 * (`restore.ts`).
 */
import { resolve } from 'node:path';
import { refuseInTransaction } from '../../api/call-context.ts';
import { infoOf } from '../../api/write-limits.ts';
import { isRaftError } from '../../base/errors.ts';
import { checkOption, checkOptions, integer, text } from '../../base/options/options.ts';
import { ExponentialBackoff } from '../../base/time/backoff.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { sleep, timeoutClock } from '../../base/time/clock.ts';
import { timedOut, type WaitOptions, waitOptions } from '../../base/time/waiting.ts';
import type { Client } from '../../client/client.ts';
import type { NodeId } from '../../raft/index.ts';
import type { NodeCall, NodeCallResult, NodeCalls } from '../../replica/node/node-calls.ts';
import type { Assembly } from '../assembly.ts';
import { checkBackupPath } from './backup-path.ts';
import { type ExportedSnapshot, type ExportRequest, writeExport } from './export-file.ts';

export type { ExportedSnapshot };

/** The timeout and abort signal of a snapshot export. */
export interface BackupOptions {
  /** The timeout of the export, in ms. An integer > 0, default 60,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * A signal that aborts the export, which then rejects with the signal's reason. A
   * backup file that is already complete is kept.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The parts of a store that an export needs. */
export interface BackupParts {
  readonly client: Client;
  /** Resolves to the leader, or to `undefined` if the export should ask again later. */
  findLeader(options: WaitOptions): Promise<NodeId | undefined>;
  /** Makes one attempt to stream a node's snapshot to the file. */
  exportFrom(request: ExportRequest, signal: AbortSignal): Promise<ExportedSnapshot>;
  /** Why nodes have stopped, if this process runs them. */
  readonly failures?: Assembly['failures'];
}

const path = text('a file path');
export const exportOptions: typeof waitOptions = {
  ...waitOptions,
  timeoutMs: integer({ min: 1, default: 60_000 }),
};
/** The size of each part fetched from the leader, which equals the size of a piece in the file. */
const partBytesMax = 2 ** 20;
const pauseMs = { min: 1, max: 100 } as const;
/** Retryable errors: the leader died, stopped or is busy with other exports. */
const retryableCodes = [
  'RAFT_NODE_DOWN',
  'RAFT_CONTROL_FAILED',
  'RAFT_UNKNOWN_NODE',
  'RAFT_OVERLOADED',
] as const;

/** The number of exports that this thread has started, used to give each one a unique id. */
let exportsCount = 0;

/** Writes a backup of the cluster to `file`, retrying through leader failures. */
export async function exportSnapshot(
  parts: BackupParts,
  file: string,
  options: BackupOptions,
): Promise<ExportedSnapshot> {
  // Resolve the path now, because the working directory may change while the file is written.
  const target = resolve(checkOption(path, 'path', file));
  const { timeoutMs, signal } = checkOptions(exportOptions, options);
  checkBackupPath('path', target);
  refuseInTransaction(infoOf(parts.client)?.client ?? parts.client, 'store.exportSnapshot');
  const late = (): Error => timedOut('the snapshot export to finish', timeoutMs);
  using deadline = new CallDeadline({ clock: timeoutClock, signals: [signal], timeoutMs, late });
  const endMs = timeoutClock.nowMs() + timeoutMs;
  // These waits get the remaining time instead of the deadline's signal, so that their own timeout
  // errors explain the cause.
  const left = (): WaitOptions => ({
    timeoutMs: Math.max(1, Math.ceil(endMs - timeoutClock.nowMs())),
    ...(signal && { signal }),
  });
  const minIndex = await parts.client.readIndex(left());
  for (const backoff = new ExponentialBackoff(pauseMs); ; deadline.throwIfReached()) {
    const nodeId = await parts.findLeader(left());
    try {
      if (nodeId) return await parts.exportFrom({ nodeId, minIndex, target }, deadline.signal);
    } catch (error) {
      deadline.throwIfReached();
      if (!retryableCodes.some((code) => isRaftError(error, code))) throw error;
    }
    const failure = nodeId ? parts.failures?.get(nodeId) : undefined;
    if (failure?.code === 'RAFT_MACHINE_FAILED') {
      // That node has stopped. Probe with a read, which unlike the wait for a leader fails fast if
      // too few nodes are left.
      await parts.client.readIndex(left()).catch(() => {
        signal?.throwIfAborted();
        throw failure.error;
      });
    }
    await sleep(timeoutClock, backoff.next(), { signal: deadline.signal });
  }
}

/** Makes one attempt to stream a snapshot from a node of this process to the target file. */
export async function exportFromNode(
  { supervisor, codec }: Assembly,
  { nodeId, minIndex, target }: ExportRequest,
  signal: AbortSignal,
): Promise<ExportedSnapshot> {
  const child = supervisor.child(nodeId);
  const call = <Name extends keyof NodeCalls>([name, ...args]: NodeCall<Name>) =>
    child.call(name, args, { signal }) as Promise<NodeCallResult<Name>>;
  exportsCount += 1;
  const id = `program ${exportsCount}`;
  try {
    const machines = await call(['beginExport', { id, minIndex }, partBytesMax]);
    const read = () => call(['readExport', id]);
    return await writeExport(target, { description: { machines, codec }, read, signal });
  } finally {
    // Do not await this: a stalled leader handles the call when it resumes.
    child.call('endExport', [id]).catch(() => undefined);
  }
}
