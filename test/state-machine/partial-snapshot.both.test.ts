/**
 * Tests partial snapshots, which omit the keys and refer to their versions in the store's shared
 * memory. After a node's thread has exited, a full snapshot is rebuilt from the two.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { bytesOf } from '../../src/protocol/snapshot-format.ts';
import type { StoreOptions } from '../../src/replica/boot.ts';
import { sortKeys } from '../../src/state-machine/keys/key-sort.ts';
import { keysOfTable } from '../../src/state-machine/keys/key-table.ts';
import { wholeSnapshotOf } from '../../src/state-machine/snapshot/partial-snapshot.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, type Command, del, set } from '../protocol/batches.ts';
import { snapshotOf } from '../protocol/snapshots.ts';
import { soak } from '../support/soak.ts';

function store(options: StoreOptions = { historyBytes: 1_000 }) {
  const memory = new SharedArrayBuffer(2 ** 23);
  const machine = new StateMachine({}, { memory, history: options });
  let index = 0;
  const write = (commands: Command[]): void => {
    if (commands.length > 0) apply(machine, ++index, { commands });
  };
  const save = () => {
    const expected = Buffer.from(snapshotOf(machine));
    const snapshot = machine.partialSnapshot();
    const partial = Buffer.from(bytesOf(snapshot));
    const whole = (): Buffer => {
      return Buffer.concat(Array.from(wholeSnapshotOf(partial, memory), (at) => Buffer.from(at)));
    };
    return { snapshot, partial, expected, whole };
  };
  return { machine, write, save };
}

function named(prefix: string, length: number): string[] {
  return Array.from({ length }, (_, at) => `${prefix}${at}`);
}

const key = fc.nat(40).map((at) => `k${at}`);
const commands = fc.array(
  fc.oneof(
    fc.tuple(key, fc.string({ maxLength: 60 })).map(([name, value]) => set(name, value)),
    key.map((name) => del(name)),
  ),
  { size: 'medium' },
);

soak(
  'the full snapshot rebuilt from a partial one is byte-identical to the original, whatever was applied since',
  async (t) => {
    const property = fc.property(commands, commands, commands, (first, second, later) => {
      const { write, save } = store();
      write(first);
      const older = save();
      write(second);
      const { snapshot, partial, expected, whole } = save();
      older.snapshot.release();

      write(later);

      return (
        whole().equals(expected) && expected.length <= partial.length + snapshot.entriesBytesMax
      );
    });

    await t.notThrowsAsync(fc.assert(property, { seed: 1 }));
  },
);

test('the size of a partial snapshot does not depend on the number of keys @slow', (t) => {
  const [few, many] = [100, 10_000].map((count) => {
    const { write, save } = store({ historyBytes: 0 });
    for (const name of named('k', count)) write([set(name, 1)]);
    return save().partial.length;
  });

  t.true((many as number) < (few as number) + 16, `${few} and ${many} bytes`);
});

test('the versions that a partial snapshot refers to are kept until it is released', (t) => {
  const { machine, write, save } = store({ historyBytes: 0 });
  write([set('a', 1)]);
  const { revision } = machine;
  const { snapshot } = save();

  write([set('a', 2), set('a', 3)]);
  const held = machine.records.history.oldest;
  snapshot.release();
  machine.tidy();

  t.deepEqual([held, machine.records.history.oldest], [revision, revision + 2]);
});

/** Calls `look` after every write to the state machine's shared memory. */
function afterEachStore({ records: { memory } }: StateMachine, look: () => void): Disposable {
  const { words, floats } = memory;
  const looking =
    (target: object, method: (...args: unknown[]) => unknown) =>
    (...args: unknown[]): unknown => {
      const result = method.apply(
        target,
        args.map((one) => (one === memory.words ? words : one)),
      );
      look();
      return result;
    };
  const watched = <View extends object>(view: View): View =>
    new Proxy(view, {
      get: (_, name) => {
        const found = Reflect.get(view, name);
        return typeof found === 'function' ? looking(view, found as never) : found;
      },
      set: (_, name, value) => looking(Reflect, Reflect.set as never)(view, name, value) === true,
    });
  Object.assign(memory, { words: watched(words), floats: watched(floats) });
  // `Atomics` accepts no proxy.
  const { add, exchange, load, store: put } = Atomics;
  const plain = { add, exchange, load, store: put };
  for (const [name, method] of Object.entries(plain)) {
    Object.assign(Atomics, { [name]: looking(Atomics, method as never) });
  }
  return { [Symbol.dispose]: () => void Object.assign(Atomics, plain) };
}

test('a partial snapshot stays recoverable if the thread is killed after any memory write, even while the hash table is resized @slow', (t) => {
  const { machine, write, save } = store({ historyBytes: 0 });
  write([...named('k', 120), ...named('gone', 30)].map((name) => set(name, name)));
  const older = save();
  write(named('gone', 30).map((name) => del(name)));
  const { expected, whole } = save();
  older.snapshot.release();
  let kills = 0;

  {
    using _ = afterEachStore(machine, () => {
      kills += 1;
      if (!whole().equals(expected)) throw new Error(`kill ${kills} leaves another state`);
    });
    // The table loses the deleted keys, and some of its parts grow.
    machine.tidy();
    write([del('k1'), set('k2', 0), ...named('new', 60).map((name) => set(name, 0))]);
  }

  t.true(kills > 1_000, `${kills} kills`);
});

test('rebuilding a snapshot throws RAFT_STORAGE_CORRUPT if a key is missing from memory', (t) => {
  const { machine, write, save } = store({ historyBytes: 0 });
  write([set('a', 1), set('b', 2)]);
  const { whole } = save();
  const { records } = machine;

  records.memory.words[2 * records.next(records.all)] = 0;

  t.throws(whole, { code: 'RAFT_STORAGE_CORRUPT', message: /key count is 2, but .* has 1\./ });
});

test("sortKeys() returns keys in the store's order, without duplicates @slow", async (t) => {
  const text = fc.string({ unit: fc.constantFrom('\0', 'a', 'é'), maxLength: 7 });
  const names = fc.array(fc.tuple(fc.constantFrom('', 'same/beginning/'), text), { size: 'large' });
  const property = fc.property(names, (list) => {
    const { machine, write } = store();
    const padded = Array.from({ length: 40 }, (_, at) => `z${'\0'.repeat(at % 4)}`);
    write([...list.map((parts) => parts.join('')), ...padded].map((name) => set(name, 0)));
    const { records } = machine;
    const { all } = records;
    const ordered = Array.from({ length: records.size }, () => records.next(all));
    const found = [...keysOfTable(records.memory, records.table)];
    const repeated = Uint32Array.from([...found, ...found, ...found, ...found, ...found]);

    t.deepEqual([...sortKeys(records, repeated)], ordered);
  });

  await fc.assert(property, { seed: 1, numRuns: 20 });
});
