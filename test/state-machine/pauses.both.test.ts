/**
 * Tests that an entry that changes many keys is applied over several iterations of the node's loop,
 * pausing in between, and that readers see either all of its changes or none. Other large tasks are
 * split up in the same way. A session caches a client's responses in case it retries. A digest is a
 * hash of a node's state, which nodes compare to detect divergence.
 */
import * as fc from 'fast-check';
import { viewOf } from '../../src/protocol/bytes.ts';
import { EncodedValue } from '../../src/protocol/value.ts';
import { reserveStoreMemory } from '../../src/state-machine/memory/memory.ts';
import { isAbsent, isUnreadable, StoreReader } from '../../src/state-machine/reader.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { finish } from '../../src/state-machine/work.ts';
import { apply, type Batch, type Command, clock, payloadOf, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';
import { trials } from '../support/seeds.ts';
import { sized, soak, test } from '../support/soak.ts';
import { logs } from './logs.ts';

const count = 6_000;
const stepsMax = 50;
const keys = Array.from({ length: count }, (_, at) => `key/${at}`);
const deleteAll: Command = { kind: 'deleteSpan', key: '', end: undefined, args: [] };
const lease: Command = { kind: 'lease', key: 'thread', args: [100, 1] };

/** Applies an entry with a small budget, and overwrites its payload after the first iteration. */
function applySlowly(
  machine: StateMachine,
  [index, term, steps]: readonly [index: number, term: number, steps: number],
  batches: readonly Batch[],
  afterTurn: () => void = () => undefined,
): Buffer[] {
  const responses: Buffer[] = [];
  const payload = payloadOf(batches);
  machine.budget.left = steps;
  machine.apply(payload, { index, term }, (response) => responses.push(Buffer.from(response)));
  payload.bytes.fill(0xff);
  for (afterTurn(); machine.isBusy; afterTurn()) {
    machine.budget.left = steps;
    machine.resume();
  }
  return responses;
}

function importOf(commands: readonly Command[]): Command[] {
  const { bytes, end } = payloadOf([{ commands: commands.slice(0, 9) }, { commands }]);
  const parts = Array.from({ length: Math.ceil(end / 999) }, (_, at): Command => {
    const value = new EncodedValue(bytes.subarray(999 * at, Math.min(end, 999 * (at + 1))));
    return { kind: 'stage', key: 'id', value, args: [999 * at, end, 2 ** 30, 1_000] };
  });
  return [...parts, { kind: 'adopt', key: 'id', args: [end] }];
}

const ends: Record<string, readonly [args: number[] | undefined, end: Batch]> = {
  'a range delete': [undefined, { commands: [deleteAll] }],
  'an atomic range delete': [undefined, { commands: [{ kind: 'atomic', key: '' }, deleteAll] }],
  'releasing a lease': [[-1, 1, 0], { commands: [{ kind: 'release', key: 'thread', args: [1] }] }],
  "revoking an exited thread's lease": [
    [-1, 1, 0],
    { commands: [{ kind: 'leave', key: 'thread' }] },
  ],
  'expiring a lease after a reopen': [[-1, 1, 0], { commands: [clock('second', 100)] }],
  'mass expiry': [[-1, 0, 100], { commands: [], timeMs: 100 }],
  'an import': [undefined, { commands: importOf(keys.map((key) => set(`new/${key}`, 2))) }],
};

for (const [name, [args, end]] of Object.entries(ends)) {
  test(`${name} changes only a few keys per iteration, and readers see all of its changes or none`, (t) => {
    const memory = reserveStoreMemory();
    const machine = new StateMachine({}, { memory });
    machine.promisedTerm = 1;
    machine.configuration = { voters: [0] };
    machine.readableTerm = 1;
    apply(machine, 1, { commands: [clock('first'), lease, ...keys.map((k) => set(k, 1, args))] });
    const reader = new StoreReader([memory]);
    const lengthOf = (key: string): number => {
      const bytes = Buffer.from(key);
      return reader.read({ bytes, view: viewOf(bytes) }, 0, bytes.length);
    };
    const { history } = machine.records;
    let changes = history.end;

    applySlowly(machine, [2, 1, stepsMax], [end], () => {
      t.true(history.end - changes <= stepsMax + 1);
      changes = history.end;
      for (const length of ['key/0', 'key/3000', 'key/999'].map(lengthOf)) {
        t.true(machine.isBusy ? length > 0 || length === isUnreadable : length === isAbsent);
      }
    });

    t.is(machine.size, name === 'an import' ? count : 0);
  });
}

test('the memory of deleted keys is freed a little in each iteration', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: keys.map((key) => set(key, 1)) }, { commands: [deleteAll] });
  const compact = { kind: 'compact', key: '', args: [machine.revision] } as const;
  const { history } = machine.records;

  applySlowly(machine, [2, 1, stepsMax], [{ commands: [compact] }], () => machine.tidy());

  t.true(history.end - history.first > count);
  for (let hasMore = true; hasMore;) {
    const { first } = history;
    machine.budget.left = stepsMax;
    hasMore = machine.tidy();
    t.true(history.first - first <= stepsMax);
  }
  t.is(machine.records.next(machine.records.all), 0);
});

soak('a store that was emptied and compacted uses few memory pages, however large it was', (t) => {
  const machine = new StateMachine();
  const many = Array.from({ length: 100_000 }, (_, at) => set(`${at}`, 1));
  apply(machine, 1, { commands: many }, { commands: [deleteAll] });

  apply(machine, 2, { commands: [{ kind: 'compact', key: '', args: [machine.revision] }] });

  t.true(machine.records.memory.count < 32, `${machine.records.memory.count} pages`);
});

soak(
  'a session with many cached responses is saved in small snapshot pieces, and is restored intact',
  (t) => {
    const machine = new StateMachine();
    apply(machine, 1, { commands: [{ kind: 'register', key: 'import', args: [] }] });
    const writes = keys.map((_, at) => ({
      clientId: 1,
      firstSerial: at + 1,
      commands: [set('k', at)],
    }));
    const responses = apply(machine, 2, ...writes);
    const snapshot = machine.snapshot();
    for (let piece = snapshot.next(); piece; piece = snapshot.next()) {
      if (Buffer.from(piece).includes('import')) t.true(piece.length < 2 ** 15);
    }

    const copy = new StateMachine();
    restore(copy, snapshotOf(machine));

    t.is(copy.digest(), machine.digest());
    t.deepEqual(apply(copy, 3, ...writes), responses);
  },
);

sized('responses and state do not depend on where the work pauses @slow', async (t) => {
  const steps = fc.integer({ min: 1, max: 6 });
  const property = fc.property(logs, steps, fc.nat(40), (log, steps, runAt) => {
    const [slow, quick] = [new StateMachine(), new StateMachine()];
    let term = 0;
    for (const [at, entry] of log.entries()) {
      if (entry.isNewTerm) term += 1;
      const begin = at >= runAt && at % 7 === 0 ? [{ commands: [clock(`${at}`, 20 * at)] }] : [];
      const batches = [...begin, ...entry.batches];
      t.deepEqual(
        applySlowly(slow, [at + 1, term, steps], batches),
        applySlowly(quick, [at + 1, term, Number.POSITIVE_INFINITY], batches),
      );
      t.is(slow.digest(), quick.digest());
    }
  });

  await fc.assert(property, { numRuns: trials(8, 100) });
});

test('installing a snapshot cancels an entry that is only partly applied', (t) => {
  const [machine, other] = [new StateMachine(), new StateMachine()];
  apply(other, 1, { commands: [set('other', 1)] });
  apply(machine, 1, { commands: keys.map((key) => set(key, 1)) });
  machine.budget.left = stepsMax;
  apply(machine, 2, { commands: [deleteAll] });
  t.true(machine.isBusy);

  restore(machine, snapshotOf(other));

  t.false(machine.isBusy);
  t.is(machine.digest(), other.digest());
});

test('a digest that is computed in pieces reflects the state at its start, despite later writes', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: keys.map((key) => set(key, 'x'.repeat(400))) });
  const before = machine.digest();
  const work = machine.digesting();

  t.false(work.next().done);
  apply(machine, 2, { commands: [deleteAll] });
  apply(machine, 3, { commands: [{ kind: 'compact', key: '', args: [machine.revision] }] });

  t.is(finish(work), before);
});
