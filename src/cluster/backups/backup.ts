/** Backups of a running cluster: a file with every write that was acknowledged before the call. */
import { resolve } from 'node:path';
import { isRaftError } from '../../base/errors.js';
import { checkOption, checkOptions, text, whole } from '../../base/options/options.js';
import { ExponentialBackoff } from '../../base/time/backoff.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import { limitClock, sleep } from '../../base/time/clock.js';
import { timedOut, type WaitOptions, waitOptions } from '../../base/time/waiting.js';
import type { Client } from '../../client/client.js';
import type { NodeId } from '../../raft/index.js';
import type { NodeAnswer, NodeCall, NodeCalls } from '../../replica/node/node-calls.js';
import type { Assembly } from '../assembly.js';
import { checkBackupPath } from './backup-path.js';
import { type ExportedSnapshot, writeExport } from './export-file.js';

export type { ExportedSnapshot };

/** How long an export or an import may take. */
export interface BackupOptions {
  /** Whole ms > 0, default 60,000. The timeout of the call. */
  readonly timeoutMs?: number;
  /** Aborts the call with the signal's reason. A file that is already complete stays. */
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
/** As long as a piece of the file. */
const partBytesMax = 2 ** 20;
const pauseMs = { min: 1, max: 100 } as const;
/** The leader died, stopped or is busy with other exports: it or another one can do it later. */
const passing = [
  'RAFT_NODE_DOWN',
  'RAFT_CONTROL_FAILED',
  'RAFT_UNKNOWN_NODE',
  'RAFT_OVERLOADED',
] as const;

/** The exports of this thread so far. */
let exportsCount = 0;

export async function exportSnapshot(
  parts: BackupParts,
  file: string,
  options: BackupOptions,
): Promise<ExportedSnapshot> {
  // The working directory may change while the file is written.
  const target = resolve(checkOption(path, 'path', file));
  const { timeoutMs, signal } = checkOptions(exportOptions, options);
  checkBackupPath('path', target);
  const late = (): Error => timedOut('the export', timeoutMs);
  using deadline = new CallDeadline({ clock: limitClock, signals: [signal], timeoutMs, late });
  const endMs = limitClock.nowMs() + timeoutMs;
  // These waits say themselves why their time was over.
  const left = (): WaitOptions => ({
    timeoutMs: Math.max(1, Math.ceil(endMs - limitClock.nowMs())),
    ...(signal && { signal }),
  });
  const minIndex = await parts.client.readIndex(left());
  for (const backoff = new ExponentialBackoff(pauseMs); ; deadline.throwIfReached()) {
    const nodeId = await parts.waitForLeader(left());
    try {
      return await exportAt(parts.assembly, { nodeId, minIndex, target }, deadline.signal);
    } catch (error) {
      deadline.throwIfReached();
      if (!passing.some((code) => isRaftError(error, code))) throw error;
    }
    const failure = parts.assembly.failures.get(nodeId);
    if (failure?.code === 'RAFT_MACHINE_FAILED') {
      // That node has stopped. Unlike the wait for a leader, a read fails fast if too few are left.
      await parts.client.readIndex(left()).catch(() => {
        signal?.throwIfAborted();
        throw failure.error;
      });
    }
    await sleep(limitClock, backoff.next(), { signal: deadline.signal });
  }
}

async function exportAt(
  { supervisor, codec }: Assembly,
  { nodeId, minIndex, target }: { nodeId: NodeId; minIndex: number; target: string },
  signal: AbortSignal,
): Promise<ExportedSnapshot> {
  const child = supervisor.child(nodeId);
  const call = <Name extends keyof NodeCalls>([name, ...args]: NodeCall<Name>) =>
    child.call(name, args, { signal }) as Promise<NodeAnswer<Name>>;
  exportsCount += 1;
  const id = `program ${exportsCount}`;
  try {
    const machines = await call(['beginExport', { id, minIndex }, partBytesMax]);
    const read = () => call(['readExport', id]);
    return await writeExport(target, { description: { machines, codec }, read, signal });
  } finally {
    // A leader that stands still hears of it later.
    child.call('endExport', [id]).catch(() => undefined);
  }
}
