/**
 * Extracts the plain `MembershipRecord` (the nodes and their roles) from its stored form in
 * `members.json`, which also has paths, a version and the cluster id. An on-disk cluster starts
 * with this membership.
 */
import type { MembershipRecord } from '../membership/membership-record.ts';
import type { ResolvedOptions } from '../options.ts';

/**
 * Returns the membership that `resolveStored` read from disk, or `undefined` if no record is
 * stored, in which case the nodes are the initial members.
 */
export function storedMembershipRecord({ layout }: ResolvedOptions): MembershipRecord | undefined {
  return layout?.stored && membershipRecordOf(layout.stored);
}

/**
 * Copies only the `MembershipRecord` fields, in a fixed order so that records can be compared as
 * JSON.
 */
export function membershipRecordOf(record: MembershipRecord): MembershipRecord {
  const { founders: initialMembers, nodes, tentative, former, configuration, isSettled } = record;
  return { founders: initialMembers, nodes, tentative, former, configuration, isSettled };
}
