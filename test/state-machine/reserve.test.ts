/**
 * Tests reserved space, which lets an atomic write (a "commit") that sets `reserveBytes` grow a
 * full store by up to that many bytes. This lets cleanup work, such as finishing a job, proceed in
 * a full store. The store as a whole has a limited amount of reserved space. A data format is a
 * numbered version of the on-disk layout (see docs/compatibility.md).
 */
import test from 'ava';
import * as fc from 'fast-check';
import { BatchReader } from '../../src/protocol/batch-reader.ts';
import { commandFlag } from '../../src/protocol/command.ts';
import { currentRules } from '../../src/state-machine/settings.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, del, move, payloadOf, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';
import { trials } from '../support/seeds.ts';

const commit = (reserveBytes: number | undefined, ...parts) => {
  const args = reserveBytes === undefined ? [parts.length] : [parts.length, reserveBytes];
  return [{ kind: 'atomic', key: '', args }, ...parts];
};
const limit = (bytesMax: number) => ({ kind: 'limit', key: '', args: [bytesMax] });

const key = fc.constantFrom('a', 'bb', 'ccc');
const value = fc.constantFrom(1, 127, 0.5, 'x'.repeat(50));
const ttlMs = fc.constantFrom(0, 1_000);
const setOf = (keys: fc.Arbitrary<string>) =>
  fc.tuple(keys, value, ttlMs).map(([key, value, ttlMs]) => set(key, value, [-1, 0, ttlMs]));
const part = fc.oneof(
  setOf(key),
  key.map((key) => ({ kind: 'deleteSpan', key, end: `${key}\0`, args: [] })),
  fc.record({ kind: fc.constant('update'), key, value }),
  fc.record({ kind: fc.constant('increment'), key, value: fc.constant(1), args: fc.tuple(ttlMs) }),
);

test('a full store accepts a commit if its reserveBytes covers its growth, and rejects it otherwise @slow', async (t) => {
  const before = fc.array(setOf(fc.oneof(key, fc.constantFrom('m/1', 'm/2', 'n/1', 'nnn/2'))));
  const writes = fc.uniqueArray(part, { selector: ({ key }) => key });
  const moves = fc.constantFrom([], [move('m/', 'n/', 2)], [move('m/', 'nnn/', 2)]);
  const property = fc.property(before, writes, moves, (sets, written, moved) => {
    const run = (bytesMax: number, reserveBytes?: number) => {
      const machine = new StateMachine();
      apply(machine, 1, { commands: [clock('run'), ...sets, limit(bytesMax)] });
      const { byteLength } = machine;
      const [{ outcome }] = apply(machine, 2, {
        commands: commit(reserveBytes, ...written, ...moved),
      });
      return { outcome, growth: machine.byteLength - byteLength };
    };
    const free = run(2 ** 20);
    fc.pre(free.outcome === 'ok');

    t.deepEqual(run(0, Math.max(0, free.growth)), free);
    // The usual rules accept a new TTL for a value of the same length.
    if (free.growth > 0 && run(0).outcome === 'full') {
      t.deepEqual(run(0, free.growth - 1), { outcome: 'full', growth: 0 });
    }
  });

  await fc.assert(property, { numRuns: trials(60, 3_000) });
});

test('a commit that the leader accepted only because it set reserveBytes is not applied if it needs more than that', (t) => {
  const isDone = (reserveBytes: number): boolean => {
    const machine = new StateMachine();
    const payload = payloadOf([{ commands: commit(reserveBytes, set('k', 'x'.repeat(50))) }]);
    const reader = new BatchReader();
    reader.reset(payload);
    t.true(reader.nextBatch() && reader.nextCommand());
    reader.addFlag(commandFlag.isFull);
    machine.apply(payload, { index: 1, term: 1 });
    return machine.size === 1;
  };

  t.deepEqual([10, 1_000].map(isDone), [false, true]);
});

test('commits with reserveBytes can exceed keysMax by 1/32, and no more', (t) => {
  const machine = new StateMachine({ keysMax: 64 });
  apply(machine, 1, { commands: Array.from({ length: 64 }, (_, at) => set(`${at}`, 1)) });
  const commits = [
    commit(undefined, del('0'), set('a', 1)),
    commit(0, del('0'), set('a', 1)),
    commit(999, set('b', 1), set('c', 1)),
    commit(999, set('d', 1)),
    commit(999, del('b'), set('d', 1)),
  ];

  const outcomes = commits.map((commands, at) => apply(machine, 2 + at, { commands })[0]?.outcome);

  t.deepEqual(outcomes, ['full', 'ok', 'ok', 'full', 'ok']);
});

const [kibi, mebi] = [2 ** 10, 2 ** 20];

/** Creates a store with 4 MiB of data, whose leader then sets the limit `bytesMax`. */
function storeOf(bytesMax: number, rules = currentRules) {
  let [machine, index] = [new StateMachine(), 0];
  const run = (...commands) => apply(machine, ++index, { commands })[0].outcome;
  const lead = (...commands) => {
    run({ ...clock('run'), value: { rules, machines: [] } });
    if (commands.length > 0) run(...commands);
  };
  const add = (bytes: number) => run(...commit(mebi, set(`new/${index}`, new Uint8Array(bytes))));
  lead();
  run({ kind: 'register', key: '' });
  for (const key of 'abcd') run(set(key, new Uint8Array(mebi - 34)));
  run(...Array.from({ length: 64 }, (_, at) => set(`job/${at}`, 1)));
  run(limit(bytesMax));
  return {
    run,
    lead,
    add,
    size: () => machine.records.countedBytes,
    lease: (kind = 'lease') => run({ kind, key: 'k', value: 'k', args: [1_000, index, 128] }),
    write: (...commands) => apply(machine, ++index, { commands, clientId: 1, firstSerial: index }),
    restart: () => {
      const snapshot = snapshotOf(machine);
      machine = new StateMachine();
      restore(machine, snapshot);
    },
    /** Repeats `call` until it is rejected, and returns by how many KiB the store has grown. */
    exhaust: (call: () => string): number => {
      const { byteLength } = machine;
      while (machine.byteLength < byteLength + 2 * mebi && call() !== 'full');
      return Math.round((machine.byteLength - byteLength) / kibi);
    },
  };
}

for (const [where, bytesMax] of [
  ['at', 4 * mebi],
  ['far above', kibi],
] as const) {
  test(`in a store ${where} its limit, all calls share the reserved space, and its last part is kept for small writes`, (t) => {
    const { run, add, lease, exhaust } = storeOf(bytesMax);
    const large = () => add(16 * kibi - 42);

    t.is(exhaust(large), 1_024);
    t.is(run(...commit(mebi, move('job/', `${'x'.repeat(35)}/`, 64))), 'ok');
    t.is(add(984), 'ok');
    t.is(exhaust(lease), 125);
    t.deepEqual([add(100), lease('lock')], ['full', 'full']);
    t.is(run(...commit(0, del('a'), set('e', 1))), 'ok');
    t.is(exhaust(large), 896);
  });
}

test('used reserved space is not replenished by a new leader, a lower limit or a snapshot restore', (t) => {
  const { add, lead, restart } = storeOf(4 * mebi);
  t.is(add(mebi - 100), 'ok');

  lead();
  restart();
  lead(limit(mebi));

  t.deepEqual([add(2 * kibi), add(100)], ['full', 'ok']);
});

test('in a store that is still above its limit, deleting keys does not increase the reserved space', (t) => {
  const { run, add } = storeOf(kibi);

  run(del('a'), del('b'));

  t.deepEqual([add(mebi - 100), add(2 * kibi)], ['ok', 'full']);
});

test('a store that grew under a higher limit, or none, has all its reserved space when the limit is lowered', (t) => {
  for (const higher of [[limit(8 * mebi)], []]) {
    const { add, lead, write } = storeOf(kibi);
    add(mebi - 100);

    lead(...higher);
    write(set('e', new Uint8Array(mebi - 34)));
    lead(limit(kibi));

    t.deepEqual([add(mebi - 100), add(2 * kibi)], ['ok', 'full']);
  }
});

test('in a log of data format 6, each call has its own reserved space', (t) => {
  const { add, lease } = storeOf(kibi, 6);

  t.deepEqual([add(mebi - 100), add(mebi - 100), lease()], ['ok', 'ok', 'done']);
});

test('an ordinary write of many short keys that takes the store just past its limit does not use up reserved space', (t) => {
  for (const availableBytes of [50, 127, 128]) {
    const { run, add, size } = storeOf(8 * mebi);
    run(limit(size() + availableBytes));

    const last = run(...commit(undefined, ...Array.from('efghijkl', (key) => set(key, 1))));

    t.deepEqual([last, add(mebi - 100), add(2 * kibi)], ['ok', 'ok', 'full']);
  }
});
