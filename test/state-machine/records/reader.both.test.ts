/**
 * Tests `StoreReader`, which reads keys directly from the leader's shared memory while the leader
 * keeps writing. If it cannot guarantee a correct result, it reports 'unreadable' or 'outdated',
 * and the client must read another way. `begin()` chooses a revision, and `copy()` reads a key at
 * that revision.
 *
 * Each node publishes the highest term that it has seen (its promised term), so that a reader can
 * tell whether the leader may have been replaced. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import type { SlotConfiguration } from '../../../src/base/memory/member-table.ts';
import { viewOf } from '../../../src/protocol/bytes.ts';
import { decodeValue } from '../../../src/protocol/value.ts';
import { reserveStoreMemory } from '../../../src/state-machine/memory/memory.ts';
import {
  publishConfiguration,
  publishPromise,
  publishTerm,
} from '../../../src/state-machine/memory/published.ts';
import {
  isAbsent,
  isOutdated,
  isUnreadable,
  StoreReader,
} from '../../../src/state-machine/reader.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, type Command, del, payloadOf, set } from '../../protocol/batches.ts';
import { restore, snapshotOf } from '../../protocol/snapshots.ts';
import { trials } from '../../support/seeds.ts';
import { soak } from '../../support/soak.ts';
import { type ReadsData, stableKeys, valueFor } from '../fixtures/reads.ts';
import { TextRecords } from '../text-records.ts';

interface Node {
  readonly memory: SharedArrayBuffer;
  machine: StateMachine;
}

/** A node that has voted in term 1. */
function createNode(): Node {
  const memory = reserveStoreMemory();
  const machine = new StateMachine({}, { memory });
  machine.promisedTerm = 1;
  machine.configuration = { voters: [0, 1, 2] };
  return { memory, machine };
}

/** Three nodes, of which the first one leads term 1. */
function threeNodes(): [leader: Node, other: Node, third: Node] {
  const leader = createNode();
  leader.machine.readableTerm = 1;
  return [leader, createNode(), createNode()];
}

const memoriesOf = (nodes: readonly Node[]): SharedArrayBuffer[] =>
  nodes.map(({ memory }) => memory);

function read(reader: StoreReader, key: string, past = 0): unknown {
  const bytes = Buffer.from(key);
  const length = reader.read({ bytes, view: viewOf(bytes) }, 0, bytes.length, past);
  if (length === isUnreadable) return 'unreadable';
  return length === isAbsent ? undefined : decodeValue(reader.bytes, 0, length);
}

/** Reads at the revision that `begin` has chosen. */
function copy(reader: StoreReader, key: string): unknown {
  const bytes = Buffer.from(key);
  const length = reader.copy({ bytes, view: viewOf(bytes) }, 0, bytes.length);
  if (length === isOutdated) return 'outdated';
  return length === isAbsent ? undefined : decodeValue(reader.bytes, 0, length);
}

test('after begin(), copy() returns each key as it was at that time, despite later writes', (t) => {
  const nodes = threeNodes();
  const [{ machine }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(machine, 1, { commands: [set('changed', 1), set('deleted', 1), set('back', 1)] });
  apply(machine, 2, { commands: [del('back')] });
  t.true(reader.begin());

  const many = Array.from({ length: 20_000 }, (_, at) => set(`${at}`, at));
  apply(machine, 3, { commands: [set('changed', 2), del('deleted'), set('back', 2), ...many] });
  apply(machine, 4, { commands: [set('changed', 3), set('new', 3)] });

  t.deepEqual(
    ['changed', 'deleted', 'back', 'new', '7'].map((key) => copy(reader, key)),
    [1, 1, undefined, undefined, undefined],
  );
});

test("copy() reports 'outdated' if its revision was compacted or its node has restarted", (t) => {
  const nodes = threeNodes();
  const [{ machine, memory }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(machine, 1, { commands: [set('k', 1)] });

  t.true(reader.begin());
  apply(machine, 2, { commands: [set('k', 2), { kind: 'compact', key: '', args: [3] }] });
  t.is(copy(reader, 'k'), 'outdated');

  t.true(reader.begin());
  apply(new StateMachine({}, { memory }), 1, { commands: [set('k', 'again')] });
  t.is(copy(reader, 'k'), 'outdated');
});

/** Runs `act`, and calls `step` after each of its atomic loads to simulate another thread. */
function interleaved<T>(act: () => T, step: (loads: number) => void): T {
  const { load } = Atomics;
  let loads = 0;
  const interrupted = (words: Int32Array, at: number): number => {
    const word = load(words, at);
    Atomics.load = load;
    loads += 1;
    step(loads);
    Atomics.load = interrupted as typeof load;
    return word;
  };
  Atomics.load = interrupted as typeof load;
  try {
    return act();
  } finally {
    Atomics.load = load;
  }
}

test("copy() reports 'outdated' for a compacted revision, even if the node restarts at any point during the copy", (t) => {
  const copies = [];

  for (let at = 1, hasRestarted = true; hasRestarted; at += 1) {
    const nodes = threeNodes();
    const [{ machine, memory }] = nodes;
    const reader = new StoreReader(memoriesOf(nodes));
    apply(machine, 1, { commands: [set('k', 1)] });
    t.true(reader.begin());
    apply(machine, 2, { commands: [set('k', 2), { kind: 'compact', key: '', args: [3] }] });
    apply(machine, 3, { commands: [set('other', 3)] });
    hasRestarted = false;
    const restart = (loads: number): void => {
      if (loads !== at) return;
      hasRestarted = true;
      void new StateMachine({}, { memory });
    };
    copies.push(interleaved(() => copy(reader, 'k'), restart));
  }

  t.true(copies.length > 3);
  t.deepEqual(new Set(copies), new Set(['outdated']));
});

test("copy() returns either the right value or 'outdated' at any step of a snapshot install", (t) => {
  const nodes = threeNodes();
  const [{ machine }, { machine: successor }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(machine, 1, { commands: [set('k', 1)] });
  t.true(reader.begin());
  apply(machine, 2, { commands: [del('k')] });
  const compact = { kind: 'compact', key: '', args: [3] } as const;
  apply(successor, 1, { commands: [set('k', 1), del('k'), compact] });
  const snapshot = snapshotOf(successor);
  const copies = [copy(reader, 'k')];

  interleaved(
    () => restore(machine, snapshot),
    () => copies.push(copy(reader, 'k')),
  );

  t.deepEqual(new Set(copies), new Set([1, 'outdated']));
});

test('past revisions are readable from the last compaction up to the current revision', (t) => {
  const nodes = threeNodes();
  const [{ machine }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  const readAll = (): unknown[] => [1, 2, 3, 4, 5, 2 ** 32 + 3].map((at) => read(reader, 'k', at));
  const no = 'unreadable';
  apply(machine, 1, { commands: [set('k', 2), del('k'), set('k', 4)] });
  t.deepEqual(readAll(), [undefined, 2, undefined, 4, no, no]);

  // The versions stay in memory for a snapshot, but readers still cannot read them.
  machine.records.history.pin(machine, 1);
  apply(machine, 2, { commands: [{ kind: 'compact', key: '', args: [3] }] });

  t.deepEqual(readAll(), [no, no, undefined, 4, no, no]);
});

test('a past revision of a key is unreadable if the reader would have to skip very many newer versions to reach it', (t) => {
  const nodes = threeNodes();
  const reader = new StoreReader(memoriesOf(nodes));

  apply(nodes[0].machine, 1, { commands: Array.from({ length: 20_000 }, (_, at) => set('k', at)) });

  t.is(read(reader, 'k', 2), 'unreadable');
  t.is(read(reader, 'k', 10_002), 10_000);
});

soak(
  'a reader sees everything that the leader has applied, even as the memory and tables grow',
  (t) => {
    const nodes = threeNodes();
    const [{ machine }] = nodes;
    const reader = new StoreReader(memoriesOf(nodes));
    t.is(read(reader, 'key1'), undefined);

    for (let index = 1; index <= 100; index += 1) {
      const at = 1000 * index;
      const commands = Array.from({ length: 1000 }, (_, i) => set(`key${at + i}`, `${at + i}`));
      apply(machine, index, { commands });
      t.is(read(reader, `key${at + 7}`), `${at + 7}`);
    }
    apply(machine, 101, { commands: [del('key1000'), set('large', 'v'.repeat(500_000))] });

    t.is(read(reader, 'key1000'), undefined);
    t.is(read(reader, 'key1001'), '1001');
    t.is(String(read(reader, 'large')).length, 500_000);
    t.is(reader.newestRevision, machine.revision);
  },
);

test('a read returns the value at its own revision if the key is overwritten and memory grows mid-read', (t) => {
  const nodes = threeNodes();
  const [{ machine }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(machine, 1, { commands: [set('key1', 'short')] });
  const bytes = Buffer.from('key1');
  const view = viewOf(bytes);
  const long = 'v'.repeat(500_000);
  let looks = 0;
  // The reader reads the key once to hash it, and again once it has found the key's record.
  view.getInt32 = (...place) => {
    looks += 1;
    if (looks === 2) apply(machine, 2, { commands: [set('large', long), set('key1', long)] });
    return DataView.prototype.getInt32.apply(view, place);
  };

  const length = reader.read({ bytes, view }, 0, bytes.length);

  t.is(decodeValue(reader.bytes, 0, length), 'short');
  t.is(read(reader, 'key1'), long);
});

test("a value that exceeds the reader's size limit is unreadable", (t) => {
  const nodes = threeNodes();
  const reader = new StoreReader(memoriesOf(nodes));

  const commands = [set('small', 1), set('huge', new Uint8Array(2 ** 24))];
  const entry = payloadOf([{ commands }], { valueBytesMax: 2 ** 25 });
  nodes[0].machine.apply(entry, { index: 1, term: 1 });

  t.is(read(reader, 'huge'), 'unreadable');
  t.is(read(reader, 'small'), 1);
});

test("a leader's memory is readable only until a majority of nodes has moved to a later term", (t) => {
  const nodes = threeNodes();
  const [leader, other, third] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(leader.machine, 1, { commands: [set('k', 'old')] });

  third.machine.promisedTerm = 2;
  t.is(read(reader, 'k'), 'old', 'one node alone elects nobody');
  other.machine.promisedTerm = 2;
  t.is(read(reader, 'k'), 'unreadable');

  apply(other.machine, 1, { commands: [set('k', 'old')] });
  apply(other.machine, 2, { commands: [set('k', 'new')] });
  t.is(read(reader, 'k'), 'unreadable', 'the new leader has not said that it can be read');
  other.machine.readableTerm = 2;
  t.is(read(reader, 'k'), 'new');
  other.machine.readableTerm = undefined;
  t.is(read(reader, 'k'), 'unreadable');
});

test('after the cluster grows from three to five nodes, a reader does not treat two nodes as a majority', (t) => {
  const nodes = threeNodes();
  const [leader, , third] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(leader.machine, 1, { commands: [set('k', 'old')] });
  t.is(read(reader, 'k'), 'old');

  leader.machine.configuration = { voters: [0, 1, 2, 3, 4] };
  // With the two new nodes, this one may have elected another leader.
  third.machine.promisedTerm = 2;

  t.is(read(reader, 'k'), 'unreadable');
});

test('a reader requires a majority of both the old and the new voters, and ignores learners (§6)', (t) => {
  const cases: [SlotConfiguration, votedAgain: number[], string][] = [
    [{ voters: [0, 1, 2, 3, 4] }, [1, 2], 'old'],
    [{ voters: [0, 1, 2, 3, 4] }, [2, 3, 4], 'unreadable'],
    [{ voters: [0, 1, 2], learners: [3, 4] }, [1, 2], 'unreadable'],
    [{ voters: [0, 1, 2], learners: [3, 4] }, [2, 3, 4], 'old'],
    [{ voters: [0, 3, 4], outgoing: [0, 1, 2] }, [1, 3], 'old'],
    [{ voters: [0, 3, 4], outgoing: [0, 1, 2] }, [1, 2], 'unreadable'],
    [{ voters: [0, 3, 4], outgoing: [0, 1, 2] }, [3, 4], 'unreadable'],
  ];
  for (const [configuration, votedAgain, expected] of cases) {
    const [leader, ...others] = threeNodes();
    const nodes = [leader, ...others, createNode(), createNode()];
    const reader = new StoreReader(memoriesOf(nodes));
    apply(leader.machine, 1, { commands: [set('k', 'old')] });

    leader.machine.configuration = configuration;
    for (const slot of votedAgain) (nodes[slot] as Node).machine.promisedTerm = 2;

    t.is(read(reader, 'k'), expected, JSON.stringify({ configuration, votedAgain }));
  }
});

test('a leader is unreadable while it has a member whose memory the reader cannot see', (t) => {
  for (const slot of [3, 15, 16, 32, -1]) {
    const nodes = threeNodes();
    const [{ machine }] = nodes;
    const reader = new StoreReader(memoriesOf(nodes));
    apply(machine, 1, { commands: [set('k', 'old')] });

    machine.configuration = { voters: [0, 1, 2], learners: [slot] };

    t.is(read(reader, 'k'), 'unreadable', `slot ${slot}`);
  }
});

test('a leader is unreadable while another node has applied more, because a client may have read from that node', (t) => {
  const nodes = threeNodes();
  const [leader, other] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  for (const { machine } of [leader, other]) apply(machine, 1, { commands: [set('k', 'old')] });

  // The leader has committed the next entry, and told the other one, but has not applied it yet.
  apply(other.machine, 2, { commands: [set('k', 'new')] });

  t.is(read(reader, 'k'), 'unreadable');
  other.machine = new StateMachine({}, { memory: other.memory });
  t.is(read(reader, 'k'), 'unreadable', 'it starts again, and has forgotten what it has told');
  apply(leader.machine, 2, { commands: [set('k', 'new')] });
  t.is(read(reader, 'k'), 'new');
});

test('terms and revisions near 2^31, 2^32 and 2^40 are read correctly (pitfall 44)', (t) => {
  const bytes = Buffer.from('k');
  const k = { bytes, view: viewOf(bytes) };
  for (const start of [2 ** 31 - 3, 2 ** 32 - 3, 2 ** 40]) {
    const texts = new TextRecords();
    const { memory, records } = texts;
    records.revision = start;
    records.history.oldest = start;
    publishConfiguration(memory, { voters: [0] });
    const reader = new StoreReader([memory.shared]);
    for (let later = 1; later < 6; later += 1) {
      texts.set('k', `<${later}>`);
      records.publishAll();
      publishPromise(memory, start + later);
      t.is(reader.read(k, 0, 1), isUnreadable);
      publishTerm(memory, start + later);

      t.is(reader.read(k, 0, 1), 3);
      t.is(reader.bytes.toString('utf8', 0, 3), `<${later}>`);
      t.is(reader.newestRevision, start + later);
    }
  }
});

test("a node's promised term survives a restart, and never decreases", (t) => {
  const nodes = threeNodes();
  const [leader, other, third] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  for (const node of [other, third]) {
    node.machine.promisedTerm = 2;
    // The next incarnation has read an older term from its disk.
    node.machine = new StateMachine({}, { memory: node.memory });
    node.machine.promisedTerm = 1;
  }

  apply(leader.machine, 1, { commands: [set('k', 'lost')] });

  t.is(read(reader, 'k'), 'unreadable');
});

test("a restarted node's memory is unreadable until it is the leader again", (t) => {
  const nodes = threeNodes();
  const [leader] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(leader.machine, 1, { commands: [set('k', 'before')] });
  t.is(read(reader, 'k'), 'before');

  const machine = new StateMachine({}, { memory: leader.memory });
  t.is(read(reader, 'k'), 'unreadable');

  apply(machine, 1, { commands: [set('k', 'after')] });
  for (const each of [machine, nodes[1].machine]) each.promisedTerm = 2;
  machine.readableTerm = 2;
  t.is(read(reader, 'k'), 'after');
});

test('newestRevision does not decrease when the only node that has applied it restarts', (t) => {
  const nodes = threeNodes();
  const [leader] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(leader.machine, 1, { commands: [set('k', 1), set('k', 2)] });
  const { revision } = leader.machine;

  leader.machine = new StateMachine({}, { memory: leader.memory });

  t.is(reader.newestRevision, revision);
});

// This test needs a real thread, so that a read can overlap a write in progress.
test('a reader in another thread never sees a torn or stale value during concurrent writes @slow', async (t) => {
  const nodes = threeNodes();
  const [{ machine }] = nodes;
  const progress = new SharedArrayBuffer(8);
  const words = new Int32Array(progress);
  const together = (number: number): Command[] => [
    { kind: 'atomic', key: '' },
    set('ann', valueFor(number)),
    set('bob', valueFor(number)),
  ];
  const stable = stableKeys.map((key) => set(key, key));
  apply(machine, 1, { commands: together(1) }, { commands: stable });
  const reads = trials(5_000, 1_000_000);
  const workerData: ReadsData = { memories: memoriesOf(nodes), progress, reads };
  const thread = new Worker(new URL('../fixtures/reads.ts', import.meta.url), { workerData });
  const verdict = once(thread, 'message');
  let isOver = false;
  void verdict.finally(() => {
    isOver = true;
  });

  for (let index = 2; !isOver; index += 1) {
    // Keys come and go, so that tables grow, keys move in them, and memory is used again.
    const others = Array.from({ length: 50 }, (_, i) => {
      const key = `${(index * 50 + i) % 20_011}`;
      return index % 1000 < 500 ? set(key, key.repeat(index % 60)) : del(key);
    });
    const compact: Command = { kind: 'compact', key: '', args: [machine.revision - 100] };
    apply(machine, index, { commands: together(index) }, { commands: [...others, compact] });
    Atomics.store(words, 0, index);
    if (index % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
  }

  t.deepEqual(await verdict, ['all is well']);
});
