/**
 * Distinguishes a key that is attached to a lease from one that only has a TTL. In an embedded
 * cluster, both have a `leaseId`, but for a TTL that id encodes the expiry time
 * (`protocol/entry.ts`).
 */
import { firstDeadlineId } from '../../protocol/entry.ts';

/** Whether an entry's `leaseId` names a lease, rather than a deadline or nothing. */
export function isLease(leaseId: string | undefined): boolean {
  return leaseId !== undefined && Number.parseInt(leaseId, 16) < firstDeadlineId;
}
