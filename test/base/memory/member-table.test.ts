/**
 * Tests the member table, which publishes the cluster's membership to all threads through shared
 * memory. Each member has a node id, an actor number and a slot (its position in the table).
 * Clients read the table to choose a node for each request, and to detect that a majority of the
 * voters is down.
 */
import test from 'ava';
import {
  createMemberTable,
  MemberTable,
  publishMembership,
} from '../../../src/base/memory/member-table.ts';
import { allocateFailures, FailureBoard } from '../../../src/client/routing/failure-board.ts';
import { Routing } from '../../../src/client/routing/routing.ts';

const n1 = { id: 'n1', actor: 11, slot: 0 };
const n2 = { id: 'n2', actor: 12, slot: 1 };
const n3 = { id: 'n3', actor: 13, slot: 2 };
const n4 = { id: 'n4', actor: 14, slot: 3 };

/** The membership after n2 was removed and n4 was added as a learner. */
const changed = {
  members: [n1, n3, n4],
  configuration: { voters: ['n1', 'n3'], learners: ['n4'] },
};

test('all nodes in a new table are voters, and can be looked up by slot, id and actor', (t) => {
  const table = new MemberTable(createMemberTable([n1, n2, n3]).memory);

  t.is(table.version, 1);
  t.deepEqual(table.configuration, { voters: ['n1', 'n2', 'n3'], learners: [] });
  t.deepEqual([table.atSlot(1), table.withId('n2'), table.withActor(12)], [n2, n2, n2]);
  for (const nobody of [table.atSlot(-1), table.atSlot(3), table.withActor(14)]) t.falsy(nobody);
  t.is(table.slotOf('n4'), -1);
});

test('node ids are stored unchanged, even if they are very long or contain unusual characters', (t) => {
  const ids = ['ü"\n', '\ud800', 'n'.repeat(100_000)];

  const table = createMemberTable(ids.map((id, at) => ({ id, actor: at + 1 })));

  t.deepEqual(table.ids, ids);
});

test('an existing view sees a newly published membership, in which the remaining nodes keep their slots', (t) => {
  const { memory } = createMemberTable([n1, n2, n3]);
  const view = new MemberTable(memory);

  publishMembership(memory, changed);

  t.is(view.version, 2);
  t.deepEqual(view.actors, [11, 13, 14]);
  t.deepEqual([view.atSlot(1), view.atSlot(2), view.slotCount], [undefined, n3, 4]);
  t.deepEqual(view.bySlots(view.configuration), { voters: [0, 2], outgoing: [], learners: [3] });
});

test('publishing a membership that does not fit throws RAFT_OVERLOADED and leaves the table unchanged', (t) => {
  const table = createMemberTable([n1]);
  const members = [n1, { ...n2, id: 'n'.repeat(100_000) }];

  t.throws(() => publishMembership(table.memory, { ...changed, members }), {
    code: 'RAFT_OVERLOADED',
  });

  t.deepEqual(new MemberTable(table.memory).all, [n1]);
});

test("a client's routing and its detection of a lost majority use the latest published membership", (t) => {
  const table = createMemberTable([n1, n2, n3]);
  const routing = new Routing(table, { incarnation: () => 1 }, () => true);
  const failures = new FailureBoard(allocateFailures(4), table);
  const failure = { code: 'RAFT_NODE_DOWN', message: 'down' };

  publishMembership(table.memory, changed);

  routing.suspect(n1.id, 0);
  t.is(routing.pick(0), n3.id, 'the slot of n2 is free');
  t.is(routing.idOf(n4.actor), n4.id);
  failures.set({ nodeId: 'n4', ...failure });
  t.is(failures.lostMajority(), undefined, 'a learner does not count');
  failures.set({ nodeId: 'n3', ...failure });
  t.is(failures.lostMajority()?.length, 2);
});
