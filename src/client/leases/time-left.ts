/** Asks a node how long a lease lasts. */
import type { LeaseId } from '../../api/store.js';
import { op } from '../../protocol/command.js';
import { firstDeadlineId } from '../../protocol/entry.js';
import type { CommandAnswer } from '../batches/answers.js';
import type { BatchOptions } from '../batches/batch.js';
import type { ClientCore } from '../core.js';

export async function readTimeLeft(
  core: ClientCore,
  given: BatchOptions,
  leaseId: LeaseId,
): Promise<number> {
  const { reads, requests, ttlSlackMs } = core;
  let options = given;
  // A host of 0.2.0 counts from the time of its last write.
  if (requests.hostFormat() < 4 && given.consistency !== 'stale') {
    // Only calls with the same deadline share a batch.
    options = { ...given, sinceMs: given.sinceMs ?? Math.ceil(requests.clock.nowMs()) };
    await writeNothing(core, options);
  }
  const id = Number.parseInt(leaseId, 16);
  const { bytes } = await reads.add<CommandAnswer>(options, op.timeLeft, '', undefined, [id]);
  return Math.max(0, bytes.readDoubleLE() - (id >= firstDeadlineId ? ttlSlackMs() : 0));
}

/** Deletes a key under a condition that never holds. */
async function writeNothing({ writes }: ClientCore, options: BatchOptions): Promise<void> {
  const ifRevision = Number.MAX_SAFE_INTEGER;
  try {
    await writes.add({ ...options, isRead: false }, op.delete, '', undefined, [ifRevision]);
  } catch {
    // The read that follows meets the same trouble, and its error has no unknown outcome.
  }
}
