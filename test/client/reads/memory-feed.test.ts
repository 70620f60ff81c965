/**
 * Tests that direct reads from the nodes' shared memory stay linearizable while nodes are added and
 * removed. Each node occupies a slot, and publishes there the highest term that it has seen (its
 * promised term). Only the last test lets the event loop run.
 *
 * A client may read the leader's memory only while a majority of the nodes has seen no later term.
 * Otherwise the leader is unreadable, and the client must send a message instead.
 */
import test, { type ExecutionContext } from 'ava';
import { MemoryFeed } from '../../../src/client/reads/memory-feed.ts';
import { StoreMemories } from '../../../src/cluster/store-memories.ts';
import { viewOf } from '../../../src/protocol/bytes.ts';
import { decodeValue } from '../../../src/protocol/value.ts';
import { reserveStoreMemory } from '../../../src/state-machine/memory/memory.ts';
import { isUnreadable, StoreReader } from '../../../src/state-machine/reader.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, set } from '../../protocol/batches.ts';
import { until } from '../../support/until.ts';

/** Three nodes that have `k: 'old'`. The first one leads term 1. */
function threeNodes(t: ExecutionContext) {
  const stores = new StoreMemories([]);
  const join = (slot: number): StateMachine => {
    const memory = reserveStoreMemory();
    stores.occupy(slot, memory);
    const machine = new StateMachine({}, { memory });
    machine.promisedTerm = 1;
    apply(machine, 1, { commands: [set('k', 'old')] });
    return machine;
  };
  const nodes = [join(0), join(1), join(2)] as const;
  nodes[0].configuration = { voters: [0, 1, 2] };
  nodes[0].readableTerm = 1;
  const feed = new MemoryFeed(stores.subscribe(1));
  t.teardown(() => feed.close());
  const reader = new StoreReader(feed);
  const read = (): unknown => {
    const bytes = Buffer.from('k');
    const length = reader.read({ bytes, view: viewOf(bytes) }, 0, 1);
    return length === isUnreadable ? 'unreadable' : decodeValue(reader.bytes, 0, length);
  };
  t.is(read(), 'old');
  return { stores, join, nodes, feed, reader, read };
}

const writeNew = (machine: StateMachine): unknown =>
  apply(machine, 2, { commands: [set('k', 'new')] });

test('after the cluster grows from three nodes to five, a deposed leader is unreadable even if one follower is still in its term', (t) => {
  const { join, nodes, read } = threeNodes(t);
  const [deposed, , third] = nodes;
  const [fourth, fifth] = [join(3), join(4)];
  deposed.configuration = { voters: [0, 1, 2, 3, 4] };
  t.is(read(), 'old');

  for (const node of [third, fourth, fifth]) node.promisedTerm = 2;
  t.is(read(), 'unreadable');

  writeNew(fifth);
  fifth.configuration = { voters: [0, 1, 2, 3, 4] };
  fifth.readableTerm = 2;
  t.is(read(), 'new');
});

test("a reused slot keeps its previous node's promised term, so a deposed leader stays unreadable", (t) => {
  const { stores, join, nodes, read } = threeNodes(t);
  nodes[1].promisedTerm = 2;
  nodes[2].promisedTerm = 2;

  stores.vacate(2);
  t.is(read(), 'unreadable');
  // The new node first follows the deposed leader, which still counts this slot as a voter.
  join(2);
  t.is(read(), 'unreadable');
});

test('if a removed node had a newer revision, the leader is unreadable until it has caught up', (t) => {
  const { stores, join, nodes, reader, read } = threeNodes(t);
  writeNew(nodes[2]);

  stores.vacate(2);
  t.is(read(), 'unreadable');
  join(2);
  t.is(read(), 'unreadable');
  t.is(reader.newestRevision, nodes[2].revision);

  writeNew(nodes[0]);
  t.is(read(), 'new');
});

test("a removed leader's memory is not read, even though it never stepped down", (t) => {
  const { stores, read } = threeNodes(t);

  stores.vacate(0);

  t.is(read(), 'unreadable');
});

test("the reader's newestRevision includes the writes of a node that joined since the last read", (t) => {
  const { join, reader } = threeNodes(t);
  const fourth = join(3);

  writeNew(fourth);

  t.is(reader.newestRevision, fourth.revision);
});

test("an idle client is notified when a node is removed, and drops its reference to that node's memory", async (t) => {
  const { stores, feed } = threeNodes(t);
  let hasReceived = false;
  feed.onChange = () => {
    hasReceived = true;
  };

  stores.vacate(1);
  await until(() => hasReceived);

  t.true((feed.memories[1]?.byteLength ?? 1_000) < 1_000);
});
