/** The roster with which a cluster on disk starts. */
import type { MembershipRecord } from '../membership/membership-record.js';
import type { ResolvedOptions } from '../options.js';

/** `undefined` if the members have never changed. `resolveStored` has read it. */
export function storedMembershipRecord({ layout }: ResolvedOptions): MembershipRecord | undefined {
  return layout?.stored && membershipRecordOf(layout.stored);
}

/** Only the members of a roster, in a fixed order. */
export function membershipRecordOf(record: MembershipRecord): MembershipRecord {
  const { founders: initialMembers, nodes, tentative, former, configuration, isSettled } = record;
  return { founders: initialMembers, nodes, tentative, former, configuration, isSettled };
}
