/**
 * Tells a key's lease from its TTL. In an embedded cluster, the entry of a key with a TTL has a
 * `leaseId` too, which encodes the deadline (`protocol/entry.ts`).
 */
import { firstDeadlineId } from '../../protocol/entry.js';

/** Whether an entry's `leaseId` names a lease, rather than a deadline or nothing. */
export function isLease(leaseId: string | undefined): boolean {
  return leaseId !== undefined && Number.parseInt(leaseId, 16) < firstDeadlineId;
}
