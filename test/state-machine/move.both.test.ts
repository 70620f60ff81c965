/**
 * Tests the state machine's move command, which moves the first keys under one prefix to another
 * prefix. `model.both.test.ts` also compares it with a model. Deleted keys stay in the key index
 * until their history is compacted, so a move has to skip over them.
 */
import * as fc from 'fast-check';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, del, move, payloadOf, set } from '../protocol/batches.ts';
import { trials } from '../support/seeds.ts';
import { soak, test } from '../support/soak.ts';

const commit = (...parts) => [{ kind: 'atomic', key: '', args: [parts.length] }, ...parts];
const nameOf = (at: number): string => String(at).padStart(5, '0');

/** Creates a state machine with `count` keys under `a/`, and a function that applies an entry. */
function filled(count: number) {
  const machine = new StateMachine();
  let index = 0;
  const run = (...commands) => apply(machine, ++index, { commands });
  run(clock('run'), ...Array.from({ length: count }, (_, at) => set(`a/${nameOf(at)}`, at)));
  return { machine, run };
}

const deleteBetween = (start: number, end: number) => {
  return { kind: 'deleteSpan', key: `a/${nameOf(start)}`, end: `a/${nameOf(end)}`, args: [] };
};

test('a move that must skip many deleted keys takes several loop iterations, and the next move does not scan them again', (t) => {
  const { machine, run } = filled(10_000);
  run(deleteBetween(0, 9_990));
  const turnsOfMove = (index: number): number => {
    let turns = 1;
    machine.budget.left = 200;
    machine.apply(payloadOf([{ commands: commit(move('a/', 'b/', 2)) }]), { index, term: 1 });
    for (; machine.isBusy; turns += 1) {
      machine.budget.left = 200;
      machine.resume();
    }
    return turns;
  };

  t.true(turnsOfMove(3) > 5);
  t.is(turnsOfMove(4), 1);
  t.is(machine.entries().get('b/09993'), 9_993);
});

test('a move finds a key that was added among deleted keys that an earlier move has skipped', (t) => {
  for (const name of ['00600', '00600x']) {
    const { run } = filled(1_200);
    run(deleteBetween(0, 1_100), ...commit(move('a/', 'b/', 1)), set(`a/${name}`, 0));

    const [, { result }] = run(...commit(move('a/', 'b/', 1)));

    t.is(result.moved[0].key, `b/${name}`);
  }
});

soak(
  'a move always takes the first keys, after any sequence of sets, deletes and compactions',
  async (t) => {
    const place = fc.nat({ max: 1_199 });
    const step = fc.oneof(
      fc.record({
        set: place,
        suffix: fc.constantFrom('', '', 'x'),
        count: fc.constantFrom(1, 300),
      }),
      fc.record({ start: place, length: place }),
      fc.record({ limit: fc.constantFrom(1, 3, 1_024) }),
      fc.constant({ compact: true }),
    );
    const property = fc.property(fc.array(step, { minLength: 12, maxLength: 24 }), (steps) => {
      const { machine, run } = filled(1_200);
      for (const one of [{ start: 0, length: 1_100 }, ...steps.flatMap((s) => [{ limit: 1 }, s])]) {
        if ('set' in one) {
          const names = Array.from({ length: one.count }, (_, at) => nameOf(one.set + at));
          run(...names.map((name) => set(`a/${name}${one.suffix}`, 0)));
        } else if ('start' in one) run(deleteBetween(one.start, one.start + one.length));
        else if ('compact' in one) run({ kind: 'compact', key: '', args: [machine.revision - 2] });
        else {
          const keys = [...machine.entries().keys()].filter((key) => key.startsWith('a/'));
          const { moved, hasMore } = run(...commit(move('a/', 'b/', one.limit)))[1].result;
          const found = [moved.map(({ key }) => `a${key.slice(1)}`).join(), hasMore];
          t.deepEqual(found, [keys.slice(0, one.limit).join(), keys.length > one.limit]);
        }
      }
    });

    await fc.assert(property, { numRuns: trials(20, 300) });
  },
);

test('an invalid move is rejected and changes nothing', (t) => {
  const { machine, run } = filled(1);
  const { revision } = machine;
  const wrong = [
    [move('a/', 'b/', 1)],
    commit(move('a/', 'b/', 1), del('c')),
    commit(move('a/', 'a/b', 1)),
    commit(move('', 'b/', 1)),
    commit(move('a/', Buffer.from('\xff\xff\xffonce/', 'latin1'), 1)),
  ];

  for (const commands of wrong) t.is(run(...commands)[0].outcome, 'refused');

  t.is(machine.revision, revision);
});

test('a move reports the number of bytes that it copies', (t) => {
  const { machine, run } = filled(0);
  run(set('a/1', 'x'.repeat(999)));

  run(...commit(move('a/', 'b/', 1)));

  t.is(machine.takeCopiedBytes(), 1_000);
});
