/**
 * The store client's query for the time remaining until a lease expires. The TTL of a key counts as
 * a lease too, with an id of at least `firstDeadlineId`.
 */
import type { LeaseId } from '../../api/store.js';
import { op } from '../../protocol/command.js';
import { firstDeadlineId } from '../../protocol/entry.js';
import type { BatchOptions } from '../batches/batch.js';
import type { DecodedResponse } from '../batches/responses.js';
import type { ClientCore } from '../core.js';

/**
 * Resolves to the remaining time in ms, excluding the extra tick that the client adds to a key's
 * TTL for nodes of earlier releases (`ttlSlackMs`).
 */
export async function readTimeLeft(
  core: ClientCore,
  given: BatchOptions,
  leaseId: LeaseId,
): Promise<number> {
  const { reads, requests, ttlSlackMs } = core;
  let options = given;
  // The clock of nodes that run release 0.2.0 advances only with writes, so send a no-op write
  // first.
  if (requests.hostFormat() < 4 && given.consistency !== 'stale') {
    // Round the start time, because only calls with the same deadline can share a batch.
    options = { ...given, sinceMs: given.sinceMs ?? Math.ceil(requests.clock.nowMs()) };
    await writeNothing(core, options);
  }
  const id = Number.parseInt(leaseId, 16);
  const { bytes } = await reads.add<DecodedResponse>(options, op.timeLeft, '', undefined, [id]);
  return Math.max(0, bytes.readDoubleLE() - (id >= firstDeadlineId ? ttlSlackMs() : 0));
}

/** Sends a write that has no effect: a delete with a condition that never holds. */
async function writeNothing({ writes }: ClientCore, options: BatchOptions): Promise<void> {
  const ifRevision = Number.MAX_SAFE_INTEGER;
  try {
    await writes.add({ ...options, isRead: false }, op.delete, '', undefined, [ifRevision]);
  } catch {
    // The read that follows will run into the same problem, and its error is clearer because it has
    // no unknown outcome.
  }
}
