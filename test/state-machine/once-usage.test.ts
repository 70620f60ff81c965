/**
 * Tests that the store tracks the space used by idempotency records (from the `once` option), and
 * mentions it in the error when the store is full. Such a record is the stored result of a write,
 * which a duplicate request receives. A data format is a numbered version of the on-disk layout
 * (see docs/compatibility.md).
 */
import test from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { storeFull } from '../../src/client/failure.ts';
import { onceEnd, onceStart } from '../../src/protocol/once-keys.ts';
import { ResponseReader } from '../../src/protocol/response.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, del, payloadOf, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';

const recordKey = (name: string) => Buffer.concat([onceStart, Buffer.from(name)]);
const forADay = [-1, 0, 86_400_000];

test('the count and size of idempotency records follow sets and deletes, and survive a snapshot', (t) => {
  const [machine, prng, records] = [new StateMachine(), new Prng(1), new Set<string>()];
  let index = 1;
  for (; index < 150; index += 1) {
    const name = `${prng.int(1, 30)}`;
    const [isRecord, isDelete] = [prng.chance(0.6), prng.chance(0.3)];
    const key = isRecord ? recordKey(name) : prng.pick([name, onceEnd, onceStart.subarray(0, 7)]);
    const command = isDelete ? del(key) : set(key, 'x'.repeat(prng.int(0, 99)), forADay);
    apply(machine, index, { commands: [command], timeMs: index });
    if (isRecord) records[isDelete ? 'delete' : 'add'](name);
  }
  const copy = new StateMachine();
  restore(copy, snapshotOf(machine));

  for (const one of [machine, copy]) {
    const [before, once] = [one.records.byteLength, { ...one.records.once }];
    apply(one, index, { commands: [...records].map((name) => del(recordKey(name))) });

    t.deepEqual(once, {
      count: records.size,
      byteLength: before - one.records.byteLength,
      commandBytes: 0,
    });
    t.deepEqual({ ...one.records.once }, { count: 0, byteLength: 0, commandBytes: 0 });
  }
  t.true(records.size > 10);
});

/** Returns the error message for a write to a store that is at its limit of 20 keys. */
function refusal({ records, rules }: { records: number; rules: number }): string {
  const machine = new StateMachine();
  const settings = { ...clock('run'), value: { rules, machines: [], keysMax: 20 } };
  const sets = Array.from({ length: 20 }, (_, at) =>
    set(at < records ? recordKey(`${at}`) : `${at}`, 1, forADay),
  );
  apply(machine, 1, { commands: [settings] }, { commands: sets });
  const reader = new ResponseReader();
  machine.apply(payloadOf([{ commands: [set('new', 1)] }]), { index: 2, term: 1 }, (response) =>
    reader.reset({ bytes: Buffer.from(response), start: 0, end: response.length }),
  );
  reader.next();
  return storeFull(reader.bytes.subarray(reader.valueStart, reader.valueEnd)).message;
}

test('the error at the key limit mentions idempotency records if they are at least a tenth of the keys', (t) => {
  t.regex(
    refusal({ records: 2, rules: 5 }),
    /records \(from the 'once' option\) account for 2 of its 20 keys/,
  );
  t.notRegex(refusal({ records: 1, rules: 5 }), /once/);
});

test('when a log entry in data format 4 is replayed, the error does not mention idempotency records, as in the release that wrote it', (t) => {
  t.notRegex(refusal({ records: 20, rules: 4 }), /once/);
});
