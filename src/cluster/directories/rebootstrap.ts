/**
 * Rewrites the directories of a closed cluster as a new cluster with a given log and membership,
 * which may differ from the initial members. `balsa member recover` uses this, as does a backup
 * import into a cluster whose members have changed.
 *
 * - The recorded initial members stay the same, so the application's options still open the
 *   cluster.
 * - Every node gets the same log, ending with a configuration entry in a new term. No election or
 *   commit therefore needs a node outside that configuration.
 * - The cluster id is new, so an old directory can never serve together with a new one.
 *
 * A crash leaves either the old cluster or the new one, as `upgrade.ts` explains.
 */
import { encodeConfiguration } from '../../protocol/configuration-entry.ts';
import type { Configuration, Entry } from '../../raft/index.ts';
import type { StoredMembership } from '../../storage/directory/members-file.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import type { NodeContents } from '../../storage/node-contents.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { type Directories, type Layout, recordedPlaces, signpostsOf } from './layout.ts';
import { putSignpost } from './membership-recorder.ts';
import { membershipRecordOf } from './stored-membership.ts';
import { catchError, type NodeReplacement, replaceNodes } from './upgrade.ts';

export interface RebootstrapPlan {
  readonly layout: Pick<Layout, 'founders' | 'stored'>;
  readonly membershipRecord: MembershipRecord;
  /**
   * One entry per node in the membership record. Each has the new cluster id, with the old one as
   * `formerClusterId`.
   */
  readonly nodes: readonly NodeReplacement[];
}

/**
 * Replaces the files of all nodes with `contents` plus a configuration entry. The caller must hold
 * the directory locks. Throws `RAFT_STORAGE_FAILED`.
 */
export function* rebootstrap(
  fs: FileSystem,
  { layout: { founders: initialMembers, stored }, membershipRecord, nodes }: RebootstrapPlan,
  contents: NodeContents,
): Generator<void> {
  const { clusterId = '', formerClusterId = stored?.clusterId } = nodes[0]?.identity ?? {};
  const earlier = nodes.flatMap(({ former }) => former?.supersedes ?? []);
  const supersedes = [...new Set([...earlier, ...(formerClusterId ? [formerClusterId] : [])])];
  const directories: Directories = Object.fromEntries(
    nodes.map(({ identity, directory }) => [identity.nodeId, directory]),
  );
  const record: StoredMembership = {
    clusterId,
    supersedes,
    version: (stored?.version ?? 0) + 1,
    ...recordedPlaces(initialMembers, directories),
    leaving: [],
    ...membershipRecordOf(membershipRecord),
  };
  const replacements = nodes.map((node) => {
    return {
      ...node,
      record,
      identity: { ...node.identity, nodes: membershipRecord.founders, supersedes },
    };
  });
  const entry = configurationEntry(contents, membershipRecord.configuration);
  yield* replaceNodes(fs, replacements, endingWith(contents, entry));
  // Update the signposts (the record's copies on the paths that the options name). Errors are
  // harmless: the old ones lead to the same directories, and the next start rewrites them.
  for (const signpost of signpostsOf(initialMembers)) {
    yield* catchError(putSignpost(fs, signpost, record));
  }
}

function configurationEntry(
  { last, currentTerm }: NodeContents,
  configuration: Configuration,
): Entry {
  const place = { index: last.index + 1, term: currentTerm + 1 };
  const payload = encodeConfiguration(configuration);
  return { ...place, kind: 'configuration', byteLength: payload.length, payload };
}

/**
 * Returns `contents` with `entry` appended. No node may have seen a later term than the entry's.
 */
export function endingWith(contents: NodeContents, entry: Entry): NodeContents {
  return {
    currentTerm: entry.term,
    last: { index: entry.index, term: entry.term },
    snapshot: contents.snapshot,
    *entries() {
      yield* contents.entries();
      yield entry;
    },
  };
}
