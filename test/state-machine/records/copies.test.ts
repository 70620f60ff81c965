/**
 * Tests the optimized routines that copy values into a store's memory, into a snapshot, and back.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, ask, del, get, set } from '../../protocol/batches.ts';
import { restore, snapshotOf } from '../../protocol/snapshots.ts';

test('bytes that look like a signaling NaN are copied exactly, both into the store and into a snapshot', (t) => {
  const machine = new StateMachine();
  const signalling = [1, 2, 3, 4, 5, 6, 0xf0, 0x7f];
  const values = Array.from({ length: 400 }, (_, length) => {
    return Uint8Array.from({ length }, (_, at) => signalling[(at + length) % 8] ?? 0);
  });
  const expected = new Map(values.map((value, at) => [`key${1000 + at}`, value]));
  apply(machine, 1, { commands: [...expected].map(([key, value]) => set(key, value)) });

  const copy = new StateMachine();
  restore(copy, snapshotOf(machine));

  t.deepEqual(machine.entries(), expected);
  t.deepEqual(copy.entries(), expected);
});

test('the log bytes that follow a value do not leak into the snapshot', (t) => {
  const commands = Array.from({ length: 16 }, (_, at) => set('k'.repeat(at), 'v'.repeat(at)));
  const [together, apart] = [new StateMachine(), new StateMachine()];

  apply(together, 1, { commands });
  apply(apart, 1, ...commands.map((command) => ({ commands: [command] })));

  t.deepEqual(snapshotOf(together), snapshotOf(apart));
});

for (const partBytes of [1_000, 4_097, 10_007, 2 ** 22]) {
  test(`every key is found after a restore in parts of ${partBytes} bytes @slow`, (t) => {
    const machine = new StateMachine({}, { history: { historyBytes: 0 } });
    const keys = Array.from({ length: 9_000 }, (_, at) => `key${(at * 7919) % 9_000}`);
    const valueFor = (key: string): string => key.repeat(key.endsWith('000') ? 2_000 : 1);
    apply(machine, 1, { commands: keys.map((key) => set(key, valueFor(key))) });
    const copies = [new StateMachine(), new StateMachine()];
    const plain = snapshotOf(machine);
    // In a snapshot, changes follow the keys, and may refer to keys that are not in the table yet.
    machine.records.history.held = machine.revision;
    const changes = [set('last', 1), del('last'), ...keys.slice(0, 50).map((key) => set(key, 2))];
    apply(machine, 2, { commands: [...changes, ...keys.map((key) => set(key, valueFor(key)))] });

    for (const [at, bytes] of [plain, snapshotOf(machine)].entries()) {
      const reader = (copies[at] as StateMachine).restore();
      for (let start = 0; start < bytes.length; start += partBytes) {
        const part = Uint8Array.from(bytes.subarray(start, start + partBytes));
        reader.write(part);
        part.fill(0xff);
      }
      reader.finish();
    }

    for (const copy of copies) {
      const found = ask(copy, 2, ...keys.map(get)).map(({ result }) => result);
      assert.deepEqual(found, keys.map(valueFor));
      t.is(copy.size, keys.length);
    }
    t.is(copies[1]?.digest(), machine.digest());
  });
}
