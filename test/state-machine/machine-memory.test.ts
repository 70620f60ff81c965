/**
 * Tests that a custom state machine and its node never share memory that either of them may still
 * modify.
 */
import test from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { MachineHost } from '../../src/state-machine/machine-host.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, ask } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';

const storeWith = (machine) =>
  new StateMachine({}, { machines: new Map([['', new MachineHost(machine)]]) });
const batchOf = (...values) => ({
  commands: values.map((value) => ({ kind: 'command', key: '', value })),
});

/** Counts votes in a typed array, and makes as few copies as the contract allows. */
class Votes {
  counts;
  constructor(length) {
    this.counts = new Uint8Array(length);
  }
  apply(choice) {
    this.counts[choice] += 1;
  }
  snapshot() {
    return this.counts;
  }
  restore(bytes) {
    this.counts = bytes;
  }
}

/** Yields every piece in a scratch buffer that `apply` also uses. */
class VotesInPieces extends Votes {
  scratch = Buffer.alloc(5_000);
  apply(choice) {
    super.apply(choice);
    this.scratch.fill(0xff);
  }
  *snapshot() {
    const counts = Buffer.from(this.counts);
    for (let at = 0; at < counts.length; at += this.scratch.length) {
      yield this.scratch.subarray(0, counts.copy(this.scratch, 0, at));
    }
  }
}

for (const Machine of [Votes, VotesInPieces]) {
  test(`a snapshot excludes the commands applied while it is written (${Machine.name})`, (t) => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const prng = new Prng(seed);
      const length = prng.pick([1, 100, 5_000, 12_000, 40_000]);
      const store = storeWith(new Machine(length));
      const model = Buffer.alloc(length);
      let index = 0;
      const vote = () => {
        const choice = prng.uint32() % length;
        apply(store, ++index, batchOf(choice));
        return choice;
      };
      for (let left = prng.uint32() % 5; left > 0; left -= 1) model[vote()] += 1;

      const snapshot = store.snapshot();
      const pieces = [];
      for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
        pieces.push(Buffer.from(piece));
        vote();
      }

      const restored = new Machine(length);
      restore(storeWith(restored), Buffer.concat(pieces));
      t.true(model.equals(restored.counts), `seed ${seed}`);
    }
  });
}

/** These lengths lie on both sides of the limits at which Node.js and balsa pool small buffers. */
const lengths = [0, 8, 64, 65, 1_024, 1_025, 4_095, 4_096, 10_000];

test('restore() receives a Buffer that shares its ArrayBuffer with nothing else', (t) => {
  for (const length of lengths) {
    const restored = new Votes(1);

    restore(storeWith(restored), snapshotOf(storeWith(new Votes(length))));

    t.true(Buffer.isBuffer(restored.counts));
    t.is(restored.counts.buffer.byteLength, length);
  }
});

test('binary commands and queries share their ArrayBuffer with nothing else', (t) => {
  const measure = (value) => (value.bytes ?? value).buffer.byteLength;
  const store = storeWith({ apply: measure, query: measure });
  let index = 0;
  for (const length of lengths) {
    const bytes = new Uint8Array(length);
    for (const value of [bytes, { bytes }]) {
      t.is(apply(store, ++index, batchOf(value))[0].result, length);
      t.is(ask(store, index, { kind: 'query', key: '', value })[0].result, length);
    }
  }
});

test('a result that references the state is not affected by later commands in the same batch', (t) => {
  const state = new Uint8Array(1);
  const store = storeWith({ apply: (value) => state.fill(value) });

  const results = apply(store, 1, batchOf(1, 2)).map(({ result }) => result[0]);

  t.deepEqual(results, [1, 2]);
});
