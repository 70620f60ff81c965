/**
 * The store client's query for the time remaining until a lease expires. The TTL of a key counts as
 * a lease too.
 */
import type { LeaseId } from '../../api/store.ts';
import { op } from '../../protocol/command.ts';
import type { BatchOptions } from '../batches/batch.ts';
import type { DecodedResponse } from '../batches/responses.ts';
import type { ClientCore } from '../core.ts';

/** Resolves to the remaining time in ms. */
export async function readTimeLeft(
  { reads }: ClientCore,
  options: BatchOptions,
  leaseId: LeaseId,
): Promise<number> {
  const id = Number.parseInt(leaseId, 16);
  const { bytes } = await reads.add<DecodedResponse>(options, op.timeLeft, '', undefined, [id]);
  return Math.max(0, bytes.readDoubleLE());
}
