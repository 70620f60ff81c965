/**
 * Tests defragmentation of the store's memory, which moves values so that the space freed by values
 * of one size can be reused for another size. A partial snapshot refers to the keys in the store's
 * memory instead of copying them.
 */
import { Prng } from '../../../src/base/prng.ts';
import { viewOf } from '../../../src/protocol/bytes.ts';
import { bytesOf } from '../../../src/protocol/snapshot-format.ts';
import { decodeValue } from '../../../src/protocol/value.ts';
import { reserveStoreMemory } from '../../../src/state-machine/memory/memory.ts';
import { StoreReader } from '../../../src/state-machine/reader.ts';
import { wholeSnapshotOf } from '../../../src/state-machine/snapshot/partial-snapshot.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, clock, del, set } from '../../protocol/batches.ts';
import { snapshotOf } from '../../protocol/snapshots.ts';
import { soak, test } from '../../support/soak.ts';

const pageBytes = 2 ** 16;
const keys = Array.from({ length: 2_000 }, (_, at) => `key${at}`);
const valueFor = (key: string, length: number): string => key.padEnd(length, '.');

/** A leader with 8 MB of values, and a short history. */
function filled(args?: number[]) {
  const memory = reserveStoreMemory();
  const machine = new StateMachine({}, { memory, history: { historyBytes: 2 ** 16 } });
  machine.promisedTerm = 1;
  machine.configuration = { voters: [0] };
  machine.readableTerm = 1;
  let index = 0;
  const write = (commands, { isTidy = true } = {}): void => {
    for (let at = 0; at < commands.length; at += 20) {
      apply(machine, ++index, { commands: commands.slice(at, at + 20) });
      machine.budget.left = 1;
      if (isTidy) machine.tidy();
      machine.budget.left = Infinity;
    }
  };
  write([clock('run'), ...keys.map((key) => set(key, valueFor(key, 4_000), args))]);
  return { machine, memory, write, pages: machine.records.memory };
}

/** Deletes 90% of the keys and grows the memory, so that the next `tidy()` moves the rest. */
function withGaps(args?: number[]) {
  const store = filled(args);
  store.write(keys.filter((_, at) => at % 10 !== 0).map(del));
  const long = [1, 2, 3, 4].map((at) => set(`long${at}`, 'l'.repeat(400_000)));
  store.write(long, { isTidy: false });
  return store;
}

soak(
  'when all values grow in random order, memory use stays below 1.35 times the data size',
  (t) => {
    const { machine, write, pages } = filled();

    write(new Prng(1).shuffle([...keys]).map((key) => set(key, valueFor(key, 4_400))));

    const times = (pages.touchedCount * pageBytes) / machine.byteLength;
    t.true(times < 1.35, `${times} times the data`);
    t.deepEqual(machine.entries(), new Map(keys.toSorted().map((k) => [k, valueFor(k, 4_400)])));
  },
);

soak(
  'defragmentation frees memory without changing the state or invalidating a partial snapshot',
  (t) => {
    const { machine, memory, pages } = withGaps([-1, 0, 60_000]);
    const [before, usedBytes] = [snapshotOf(machine), pages.usedBytes];
    const partial = Buffer.from(bytesOf(machine.partialSnapshot()));

    while (machine.tidy());

    t.true(pages.usedBytes < usedBytes / 2);
    t.true(machine.nextExpiryMs < Infinity, 'the keys have deadlines');
    t.true(Buffer.from(snapshotOf(machine)).equals(before));
    const pieces = Array.from(wholeSnapshotOf(partial, memory), (piece) => Buffer.from(piece));
    t.true(Buffer.concat(pieces).equals(before));
  },
);

test('a reader gets the right value even if defragmentation moves it in the middle of the read @slow', (t) => {
  const { machine, memory, write } = withGaps();
  const reader = new StoreReader([memory]);
  const bytes = Buffer.from('key1990');
  // The reader checks its buffer's size after it has located the value, so interrupt it there.
  let buffer = reader.bytes;
  let hasMoved = false;
  Object.defineProperty(reader, 'bytes', {
    get() {
      if (hasMoved) return buffer;
      hasMoved = true;
      while (machine.tidy());
      machine.records.history.limits = { historyBytes: 2 ** 28, historyBytesMax: 2 ** 28 };
      write(keys.map((key) => set(`other ${key}`, 'x'.repeat(4_000))));
      return buffer;
    },
    set: (longer) => {
      buffer = longer;
    },
  });

  const length = reader.read({ bytes, view: viewOf(bytes) }, 0, bytes.length);

  t.true(hasMoved);
  t.is(decodeValue(reader.bytes, 0, length), valueFor('key1990', 4_000));
});

soak(
  'with changing value sizes and deletes, values stay intact and memory stays below 1.5 times the peak data size',
  (t) => {
    const { machine, write, pages } = filled();
    const prng = new Prng(2);
    const model = new Map(keys.map((key) => [key, valueFor(key, 4_000)]));
    let peakBytes = machine.byteLength;

    for (let round = 0; round < 30; round += 1) {
      const length = prng.int(2_000, 6_000);
      const commands = prng.shuffle([...keys]).flatMap((key) => {
        if (prng.chance(0.2)) return [];
        if (prng.chance(0.1)) return model.delete(key) ? [del(key)] : [];
        model.set(key, valueFor(key, length));
        return [set(key, model.get(key))];
      });
      write(commands);
      peakBytes = Math.max(peakBytes, machine.byteLength);
    }

    t.deepEqual(new Map([...machine.entries()].sort()), new Map([...model].sort()));
    const times = (pages.touchedCount * pageBytes) / peakBytes;
    t.true(times < 1.5, `${times} times the data`);
  },
);
