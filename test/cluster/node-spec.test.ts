/**
 * Tests the settings that are derived from a cluster's options, such as the node names and the size
 * of the ring buffers that carry messages between nodes.
 */
import test from 'ava';
import { allocateLink } from '../../src/actor/mailbox/link.ts';
import { LinkWriter } from '../../src/actor/mailbox/link-writer.ts';
import { allocateSpace, Space } from '../../src/actor/space.ts';
import { createMemberTable } from '../../src/base/memory/member-table.ts';
import { bulkBytesOf } from '../../src/cluster/inflight-window.ts';
import type { ClusterMembers, MemberNode } from '../../src/cluster/members.ts';
import { specOf } from '../../src/cluster/node-spec.ts';
import { resolveOptions } from '../../src/cluster/options.ts';
import type { NodeRecord } from '../../src/replica/node/node-record.ts';
import { encodeMessage } from '../../src/replica/wire.ts';

for (const entryBytesMax of [4096, 5000, 2 ** 15, 2 ** 20, 2 ** 24]) {
  test(`the largest AppendEntries message fits into the ring buffer (entryBytesMax: ${entryBytesMax})`, (t) => {
    const options = resolveOptions({ entryBytesMax, logBytesMax: 16 * entryBytesMax });
    const node = { id: 'n1', actor: 1, slot: 0, memory: {} } as MemberNode;
    const table = createMemberTable([node]);
    const members = { table, list: { initialMembers: table.ids } } as unknown as ClusterMembers;
    const world = { members, data: undefined, hosts: [], worker: new URL('data:,') };
    const { raft } = (specOf(node, world, options).data as () => NodeRecord)();
    const space = new Space(allocateSpace(4));
    space.setIncarnation(2, 1);
    const link = new LinkWriter(
      space,
      allocateLink(1, 2, { bulkBytes: bulkBytesOf(options) }),
      undefined,
      1,
    );
    // The largest possible message: the maximum number of entries, mostly no-ops from different
    // terms.
    const { inflightEntriesMax: count = 1024, appendBytesMax = 0 } = raft;
    const entries = Array.from({ length: count }, (_, at) => ({
      index: at + 1,
      term: at + 1,
      kind: 'noop' as const,
      byteLength: at === 0 ? appendBytesMax : 0,
    }));
    const payload = Buffer.alloc(appendBytesMax);

    const isSent = encodeMessage(
      link,
      {
        kind: 'append-entries',
        from: 'n1',
        to: 'n2',
        term: count + 1,
        prevLogIndex: 0,
        prevLogTerm: 0,
        leaderCommit: 0,
        replicatedByAll: 0,
        entries,
      },
      {
        termAt: (index) => index,
        payload: (index) => ({ bytes: payload, start: 0, end: index === 1 ? appendBytesMax : 0 }),
        snapshotPart: () => undefined,
      },
    );

    t.true(isSent, link.refusal);
  });
}

test('the nodes option accepts a number, and generates that many node names', (t) => {
  t.deepEqual(resolveOptions({ nodes: 2 }).nodes, ['n1', 'n2']);
  t.is(resolveOptions({ nodes: 2 }).size, 2);
});
