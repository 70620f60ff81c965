/**
 * Implements the client side of the deprecated `importSnapshot`, which replaces the state of a
 * running cluster with the contents of a backup file.
 *
 * The state is converted to command batches (`payload.ts`) and replicated through the Raft log in
 * chunks (`op.stage`), which the nodes set aside. A final `op.adopt` command then replaces the
 * state atomically. If the import fails, the client tells the nodes to discard the chunks.
 */

import { failureOf } from '../../api/write-outcome.js';
import { RaftError } from '../../base/errors.js';
import { timeoutClock } from '../../base/time/clock.js';
import type { EmbeddedClient } from '../../client/embedded-client.js';
import { op } from '../../protocol/command.js';
import { outcome } from '../../protocol/outcome.js';
import { type ExportedState, payloadOf } from './payload.js';

/**
 * The result of `cluster.importSnapshot()`, which replaces the state with that of a backup file.
 */
export interface ImportedSnapshot {
  /** The index of the log entry at which the imported snapshot replaced the cluster's state. */
  readonly index: number;
  /** The size of the imported state in bytes. */
  readonly byteLength: number;
}

export interface ImportOptions {
  readonly client: EmbeddedClient;
  readonly snapshotBytesMax: number;
  /**
   * How many bytes of idempotency records for custom commands are exempt from the store's size
   * limit.
   */
  readonly commandCapacityBytes: number;
  readonly valueBytesMax: number;
  /** The timeout for the entire import. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

const partBytesMax = 2 ** 18;
const dayMs = 86_400_000;
/** Sent with `op.adopt` in place of the total length, to cancel the import. */
const cancelledLength = -1;

let importCount = 0;

/** Imports a state, and resolves to the index of the log entry that replaced the old state. */
export async function importState(state: ExportedState, options: ImportOptions): Promise<number> {
  const { client, timeoutMs, signal } = options;
  const deadlineMs = timeoutClock.nowMs() + timeoutMs;
  importCount += 1;
  const id = `${importCount}`;
  const leftMs = (): number => {
    signal?.throwIfAborted();
    const left = Math.ceil(deadlineMs - timeoutClock.nowMs());
    if (left <= 0) throw importTimedOut(timeoutMs);
    return Math.min(left, dayMs);
  };
  const send = async (code: number, args: number[], part?: Uint8Array): Promise<number> => {
    const call = { timeoutMs: leftMs(), signal, node: undefined };
    const response = await client.importStep({ code, id, part, args }, call);
    if (response.outcome === outcome.mismatch) throw importSuperseded();
    return response.index;
  };
  try {
    const byteLength = await stageAll(state, options, { leftMs, send });
    return await send(op.adopt, [byteLength]);
  } catch (error) {
    // Cancel on a best-effort basis. If this request is lost, the nodes discard the chunks when the
    // import expires.
    const step = { code: op.adopt, id, part: undefined, args: [cancelledLength] };
    client.importStep(step, { timeoutMs, signal: undefined, node: undefined }).catch(() => {});
    throw error;
  }
}

interface Steps {
  /** Returns the remaining time. Throws if the import has timed out or was aborted. */
  readonly leftMs: () => number;
  readonly send: (code: number, args: number[], part: Uint8Array) => Promise<number>;
}

/** Sends all chunks, and resolves to their total length. */
async function stageAll(
  state: ExportedState,
  { snapshotBytesMax, commandCapacityBytes, valueBytesMax }: ImportOptions,
  { leftMs, send }: Steps,
): Promise<number> {
  try {
    const { batches, machineBytes, commandBytes } = await payloadOf(state, leftMs);
    const total = batches.reduce((sum, { length }) => sum + length, 0);
    const counted = total - Math.min(commandBytes, commandCapacityBytes);
    // For a while, a snapshot must hold both the old and the new state. The nodes do not know the
    // size of their custom state machines, so the client subtracts it from the limit.
    const bytesMax = snapshotBytesMax - machineBytes;
    const partBytes = Math.min(partBytesMax, valueBytesMax);
    let offset = 0;
    for (const batch of batches) {
      for (let at = 0; at < batch.length; at += partBytes) {
        const part = batch.subarray(at, at + partBytes);
        await send(op.stage, [offset, counted, bytesMax, leftMs()], part);
        offset += part.length;
      }
    }
    return total;
  } catch (error) {
    // Staging does not change the state, so the import counts as rejected even if a chunk's outcome
    // is unknown.
    throw failureOf(error, 'rejected');
  }
}

function importTimedOut(timeoutMs: number): RaftError {
  return new RaftError(
    'RAFT_TIMEOUT',
    `The import timed out after ${timeoutMs} ms and was not applied. Try again with a larger ` +
      "'timeoutMs'.",
    {
      details: { outcome: 'rejected', timeoutMs },
    },
  );
}

function importSuperseded(): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    'The import was cancelled because another import started. Run only one import at a time.',
    {
      details: { outcome: 'rejected' },
    },
  );
}
