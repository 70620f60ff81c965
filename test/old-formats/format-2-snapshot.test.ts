/**
 * Tests converting a snapshot in an old data format to the current one, when the snapshot is large
 * and is read in parts that split it at arbitrary bytes.
 */
import test from 'ava';
import { convertedSnapshot } from '../../src/old-formats/format-2-snapshot.ts';
import { bytesOf } from '../../src/protocol/snapshot-format.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';

const entries = new Map(
  Array.from({ length: 300 }, (_, at) => [`key ${at}`, 'v'.repeat(at === 7 ? 400_000 : 10 * at)]),
);

function padded(text: string): Buffer {
  return Buffer.concat([Buffer.from(text)], 4 * Math.ceil(text.length / 4));
}

/** Builds an old snapshot with no sessions and no import. Each value starts with the ASCII tag. */
function imageOf(records: ReadonlyMap<string, string>): Buffer {
  const words = (...numbers: number[]): Uint8Array =>
    new Uint8Array(Uint32Array.from(numbers).buffer);
  const body = [...records].flatMap(([key, value]) => {
    return [words(key.length, 1 + value.length), padded(key), padded(`\u0001${value}`)];
  });
  return Buffer.concat([
    Buffer.from('blsa'),
    words(3, records.size, 0, 0, 0),
    ...body,
    Buffer.alloc(16),
  ]);
}

function restored(snapshot: Buffer): StateMachine {
  function* parts(): Generator<Buffer> {
    for (let at = 0; at < snapshot.length; at += 9_973) yield snapshot.subarray(at, at + 9_973);
  }
  const machine = new StateMachine();
  const reader = machine.restore();
  for (const bytes of convertedSnapshot({ parts }).parts()) reader.write(bytes);
  reader.finish();
  return machine;
}

test('a large snapshot is converted completely, with its keys in the same order as in a new snapshot', (t) => {
  const snapshot = imageOf(entries);
  const converted = Buffer.concat([...convertedSnapshot({ parts: () => [snapshot] }).parts()]);

  const machine = restored(snapshot);

  const found = machine.entries();
  t.true([...entries].every(([key, value]) => found.get(key) === value));
  t.is(machine.size, entries.size);
  const tail = -(2 ** 19);
  t.true(converted.subarray(tail).equals(bytesOf(machine.snapshot()).subarray(tail)));
});

test('a truncated snapshot is rejected with RAFT_STORAGE_CORRUPT', (t) => {
  t.throws(() => restored(imageOf(entries).subarray(0, -1)), { code: 'RAFT_STORAGE_CORRUPT' });
});
