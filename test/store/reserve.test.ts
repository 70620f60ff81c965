/** `reserveBytes` in the state machine. */
import test from 'ava';
import fc from 'fast-check';
import { BatchReader, commandFlag } from '../../src/protocol/command.js';
import { StateMachine } from '../../src/store/state-machine.js';
import { apply, clock, del, move, payloadOf, set } from '../protocol/batches.js';
import { trials } from '../seeds.js';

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

test('a full store accepts a commit exactly if its reserve is as large as its growth @slow', (t) => {
  const before = fc.array(setOf(fc.oneof(key, fc.constantFrom('m/1', 'm/2', 'n/1', 'nnn/2'))));
  const writes = fc.uniqueArray(part, { selector: ({ key }) => key });
  const moves = fc.constantFrom([], [move('m/', 'n/', 2)], [move('m/', 'nnn/', 2)]);
  const property = fc.property(before, writes, moves, (sets, ...parts) => {
    const run = (bytesMax: number, reserveBytes?: number) => {
      const machine = new StateMachine();
      apply(machine, 1, { commands: [clock('run'), ...sets, limit(bytesMax)] });
      const { byteLength } = machine;
      const [{ outcome }] = apply(machine, 2, { commands: commit(reserveBytes, ...parts.flat()) });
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

  fc.assert(property, { numRuns: trials(60, 3_000) });
});

test('a commit that a leader has admitted only for its reserve must keep to that', (t) => {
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

test('a reserve passes the limit of keys by a thirty-second, and no further', (t) => {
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
