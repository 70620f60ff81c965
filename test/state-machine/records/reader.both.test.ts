/** Reads without messages: of the memory of a leader, while it changes. */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import type { SlotConfiguration } from '../../../src/base/memory/member-table.js';
import { viewOf } from '../../../src/protocol/bytes.js';
import { decodeValue } from '../../../src/protocol/value.js';
import { reserveStoreMemory } from '../../../src/state-machine/memory/memory.js';
import {
  publishConfiguration,
  publishPromise,
  publishTerm,
} from '../../../src/state-machine/memory/published.js';
import {
  isAbsent,
  isOutdated,
  isUnreadable,
  StoreReader,
} from '../../../src/state-machine/reader.js';
import { StateMachine } from '../../../src/state-machine/state-machine.js';
import { apply, type Command, del, payloadOf, set } from '../../protocol/batches.js';
import { restore, snapshotOf } from '../../protocol/snapshots.js';
import { trials } from '../../support/seeds.js';
import { soak } from '../../support/soak.js';
import { type ReadsData, stableKeys, valueFor } from '../fixtures/reads.js';
import { TextRecords } from '../text-records.js';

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

test('keys are copied as they were at the beginning, whatever is written in between', (t) => {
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

test('a copy does not count if its revision is forgotten, or its node has started again', (t) => {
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

/** Runs `act`, and lets another thread's step come after each of its atomic loads, by number. */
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

test('a forgotten revision stays forgotten for a copy during which its node starts again', (t) => {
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

test('a copy at any step of the installation of a snapshot is right, or does not count', (t) => {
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

test('history is readable from the oldest revision that a node would serve up to the present', (t) => {
  const nodes = threeNodes();
  const [{ machine }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  const readAll = (): unknown[] => [1, 2, 3, 4, 5, 2 ** 32 + 3].map((at) => read(reader, 'k', at));
  const no = 'unreadable';
  apply(machine, 1, { commands: [set('k', 2), del('k'), set('k', 4)] });
  t.deepEqual(readAll(), [undefined, 2, undefined, 4, no, no]);

  // The versions stay in memory for a snapshot. Readers are refused all the same.
  machine.records.history.pin(machine, 1);
  apply(machine, 2, { commands: [{ kind: 'compact', key: '', args: [3] }] });

  t.deepEqual(readAll(), [no, no, undefined, 4, no, no]);
});

test('a past behind very many versions of its key has to be asked for', (t) => {
  const nodes = threeNodes();
  const reader = new StoreReader(memoriesOf(nodes));

  apply(nodes[0].machine, 1, { commands: Array.from({ length: 20_000 }, (_, at) => set('k', at)) });

  t.is(read(reader, 'k', 2), 'unreadable');
  t.is(read(reader, 'k', 10_002), 10_000);
});

soak('a reader finds what the leader has applied, whatever has grown since', (t) => {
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
});

test('a reader finds its revision behind a version in memory that has grown since', (t) => {
  const nodes = threeNodes();
  const [{ machine }] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(machine, 1, { commands: [set('key1', 'short')] });
  const bytes = Buffer.from('key1');
  const view = viewOf(bytes);
  const long = 'v'.repeat(500_000);
  let looks = 0;
  // The reader looks at the key once for its hash, and then when it has found it.
  view.getInt32 = (...place) => {
    looks += 1;
    if (looks === 2) apply(machine, 2, { commands: [set('large', long), set('key1', long)] });
    return DataView.prototype.getInt32.apply(view, place);
  };

  const length = reader.read({ bytes, view }, 0, bytes.length);

  t.is(decodeValue(reader.bytes, 0, length), 'short');
  t.is(read(reader, 'key1'), long);
});

test('a value that is longer than a reader copies has to be asked for', (t) => {
  const nodes = threeNodes();
  const reader = new StoreReader(memoriesOf(nodes));

  const commands = [set('small', 1), set('huge', new Uint8Array(2 ** 24))];
  const entry = payloadOf([{ commands }], { valueBytesMax: 2 ** 25 });
  nodes[0].machine.apply(entry, { index: 1, term: 1 });

  t.is(read(reader, 'huge'), 'unreadable');
  t.is(read(reader, 'small'), 1);
});

test('a leader is read as long as a majority has promised its term to nobody else', (t) => {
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

test('a reader that began with three nodes does not take two of five for a majority', (t) => {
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

test('a reader counts the voters of the leader: both lists of them, and no learner (§6)', (t) => {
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

test('a leader is not read while it has a member that the reader cannot see', (t) => {
  for (const slot of [3, 15, 16, 32, -1]) {
    const nodes = threeNodes();
    const [{ machine }] = nodes;
    const reader = new StoreReader(memoriesOf(nodes));
    apply(machine, 1, { commands: [set('k', 'old')] });

    machine.configuration = { voters: [0, 1, 2], learners: [slot] };

    t.is(read(reader, 'k'), 'unreadable', `slot ${slot}`);
  }
});

test('a leader is not read while another node is ahead: somebody may have read there', (t) => {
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

test('terms and revisions near 2^31 and 2^32 are read like any other (pitfall 44)', (t) => {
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

test('a promise outlives its node, and is never taken back', (t) => {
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

test('the memory of a node that starts again is not read until it leads', (t) => {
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

test('the newest revision stays the newest when the only node that has applied it starts again', (t) => {
  const nodes = threeNodes();
  const [leader] = nodes;
  const reader = new StoreReader(memoriesOf(nodes));
  apply(leader.machine, 1, { commands: [set('k', 1), set('k', 2)] });
  const { revision } = leader.machine;

  leader.machine = new StateMachine({}, { memory: leader.memory });

  t.is(reader.newestRevision, revision);
});

// This needs a thread: only there can a read meet a write half done.
test('readers see no torn value and nothing old, whatever is written meanwhile @slow', async (t) => {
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
  const thread = new Worker(new URL('../fixtures/reads.js', import.meta.url), { workerData });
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
