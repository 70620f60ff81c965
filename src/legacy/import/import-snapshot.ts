/** The client's side of `importSnapshot`: sends a state through the log of a running cluster. */

import { failureOf } from '../../api/write-outcome.js';
import { RaftError } from '../../base/errors.js';
import { limitClock } from '../../base/time/clock.js';
import type { EmbeddedClient } from '../../client/embedded-client.js';
import { op } from '../../protocol/command.js';
import { outcome } from '../../protocol/outcome.js';
import { type ExportedState, payloadOf } from './payload.js';

/** What was imported. */
export interface ImportedSnapshot {
  /** From this entry of the log on, the state is that of the file. */
  readonly index: number;
  /** Bytes of the state. */
  readonly byteLength: number;
}

export interface ImportOptions {
  readonly client: EmbeddedClient;
  readonly snapshotBytesMax: number;
  /** So many bytes of the records of commands need no room in the store. */
  readonly commandCapacityBytes: number;
  readonly valueBytesMax: number;
  /** For the whole import. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

const partBytesMax = 2 ** 18;
const dayMs = 86_400_000;
/** Instead of the length of a complete import: it is given up. */
const givenUp = -1;

let importCount = 0;

/** Resolves to the index of the entry that has replaced the state. */
export async function importState(state: ExportedState, options: ImportOptions): Promise<number> {
  const { client, timeoutMs, signal } = options;
  const deadlineMs = limitClock.nowMs() + timeoutMs;
  importCount += 1;
  const id = `${importCount}`;
  const leftMs = (): number => {
    signal?.throwIfAborted();
    const left = Math.ceil(deadlineMs - limitClock.nowMs());
    if (left <= 0) throw late(timeoutMs);
    return Math.min(left, dayMs);
  };
  const send = async (code: number, args: number[], part?: Uint8Array): Promise<number> => {
    const call = { timeoutMs: leftMs(), signal, node: undefined };
    const answer = await client.importStep({ code, id, part, args }, call);
    if (answer.outcome === outcome.mismatch) throw overtaken();
    return answer.index;
  };
  try {
    const byteLength = await stageAll(state, options, { leftMs, send });
    return await send(op.adopt, [byteLength]);
  } catch (error) {
    // If this gets lost, the nodes drop the parts when their time is over.
    const step = { code: op.adopt, id, part: undefined, args: [givenUp] };
    client.importStep(step, { timeoutMs, signal: undefined, node: undefined }).catch(() => {});
    throw error;
  }
}

interface Steps {
  /** Throws if the import has to end. */
  readonly leftMs: () => number;
  readonly send: (code: number, args: number[], part: Uint8Array) => Promise<number>;
}

/** Sends all parts, and resolves to their length. */
async function stageAll(
  state: ExportedState,
  { snapshotBytesMax, commandCapacityBytes, valueBytesMax }: ImportOptions,
  { leftMs, send }: Steps,
): Promise<number> {
  try {
    const { batches, machineBytes, commandBytes } = await payloadOf(state, leftMs);
    const total = batches.reduce((sum, { length }) => sum + length, 0);
    const counted = total - Math.min(commandBytes, commandCapacityBytes);
    // A snapshot has both states for a while. The nodes do not know the size of their machines.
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
    // A part changes nothing, whatever became of it.
    throw failureOf(error, 'rejected');
  }
}

function late(timeoutMs: number): RaftError {
  return new RaftError('RAFT_TIMEOUT', `the import did not end within ${timeoutMs} ms`, {
    details: { outcome: 'rejected', timeoutMs },
  });
}

function overtaken(): RaftError {
  return new RaftError('RAFT_OVERLOADED', 'another import began; only the last one goes on', {
    details: { outcome: 'rejected' },
  });
}
