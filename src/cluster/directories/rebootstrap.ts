/**
 * Makes a new cluster in the directories of a closed one, with members that are not its founders.
 *
 * The founders stay, so the options of the program still open it. Every node gets the same log,
 * which ends with a configuration entry in a new term: no election or commit needs a node outside
 * of that. The id of the cluster is new, so an old directory never serves together with a new one.
 *
 * `upgrade.ts` says why a crash leaves the old cluster or the new one.
 */
import { encodeConfiguration } from '../../protocol/configuration-entry.js';
import type { Configuration, Entry } from '../../raft/index.js';
import type { StoredMembership } from '../../storage/directory/members-file.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import type { NodeContents } from '../../storage/node-contents.js';
import type { MembershipRecord } from '../membership/membership-record.js';
import { type Directories, type Layout, recordedPlaces, signpostsOf } from './layout.js';
import { putSignpost } from './membership-recorder.js';
import { membershipRecordOf } from './stored-membership.js';
import { failureOf, type NodeReplacement, replaceNodes } from './upgrade.js';

export interface Refounding {
  readonly layout: Pick<Layout, 'founders' | 'stored'>;
  readonly membershipRecord: MembershipRecord;
  /** One for each node of the roster. All have the new id, and the old one as the former. */
  readonly nodes: readonly NodeReplacement[];
}

/** The caller locks the directories. Throws `RAFT_STORAGE_FAILED`. */
export function* refound(
  fs: FileSystem,
  { layout: { founders: initialMembers, stored }, membershipRecord, nodes }: Refounding,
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
  // The old signposts lead to the same directories, and the next start writes these again.
  for (const signpost of signpostsOf(initialMembers)) {
    yield* failureOf(putSignpost(fs, signpost, record));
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

/** No node may know a later term than that of the entry. */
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
