/** Asks a node how long a lease lasts. */
import type { LeaseId } from '../../api/store.js';
import { op } from '../../protocol/command.js';
import { firstDeadlineId } from '../../protocol/entry.js';
import type { CommandAnswer } from '../batches/answers.js';
import type { BatchOptions } from '../batches/batch.js';
import type { ClientCore } from '../core.js';

export async function readTimeLeft(
  { reads, ttlSlackMs }: ClientCore,
  options: BatchOptions,
  leaseId: LeaseId,
): Promise<number> {
  const id = Number.parseInt(leaseId, 16);
  const { bytes } = await reads.add<CommandAnswer>(options, op.timeLeft, '', undefined, [id]);
  return Math.max(0, bytes.readDoubleLE() - (id >= firstDeadlineId ? ttlSlackMs() : 0));
}
