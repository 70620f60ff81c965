/** Asks a node how long a lease lasts, for a copy of its keys. */
import type { LeaseId } from '../../api/store.js';
import { op } from '../../protocol/command.js';
import type { CommandAnswer } from '../batches/answers.js';
import type { BatchOptions } from '../batches/batch.js';
import type { Batcher } from '../batches/batcher.js';

export async function readTimeLeft(
  reads: Batcher,
  options: BatchOptions,
  leaseId: LeaseId,
): Promise<number> {
  const id = Number.parseInt(leaseId, 16);
  const { bytes } = await reads.add<CommandAnswer>(options, op.timeLeft, '', undefined, [id]);
  return bytes.readDoubleLE();
}
