/** Settings come from the log, and travel in snapshots. */
import test from 'ava';
import { MachineHost } from '../../src/state-machine/machine-host.js';
import { StateMachine } from '../../src/state-machine/state-machine.js';
import { finish } from '../../src/state-machine/work.js';
import { apply, clock, payloadOf, register, set } from '../protocol/batches.js';
import { restore, snapshotOf } from '../protocol/snapshots.js';

const settings = (given: object) => ({
  commands: [{ ...clock('run'), value: { rules: 4, machines: [], ...given } }],
});

function withMachine(members: object = {}): StateMachine {
  const host = new MachineHost({ apply: () => 1, snapshot: () => [], restore() {}, ...members });
  return new StateMachine({}, { machines: new Map([['m', host]]) });
}

test('a snapshot has the settings of its index, whoever restores it', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, settings({ sessionsMax: 1, keysMax: 1 }));
  const copy = new StateMachine({ sessionsMax: 9, keysMax: 9 });

  restore(copy, snapshotOf(machine));
  const answers = apply(copy, 2, { commands: [register, register, set('a', 1), set('b', 1)] });

  t.is(copy.sessionCount, 1);
  t.is(answers[3].outcome, 'full');
});

test('a lower sessionsMax evicts its sessions over several turns', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, settings({}), { commands: Array(5_000).fill(register) });

  machine.budget.left = 1;
  machine.apply(payloadOf([settings({ sessionsMax: 2 })]), { index: 2, term: 2 });
  t.is(machine.sessionCount, 5_000 - 1_024);
  while (machine.isBusy) machine.resume();

  t.is(machine.sessionCount, 2);
});

test('settings of later rules stop the node, and malformed ones change nothing', (t) => {
  const machine = new StateMachine({ sessionsMax: 7 });

  apply(machine, 1, settings({ sessionsMax: -1 }), settings({ machines: [1] }));

  t.is(machine.settings.sessionsMax, 7);
  t.throws(() => apply(machine, 2, settings({ rules: 9 })), { code: 'RAFT_STORAGE_NEWER' });
});

test('the log decides whether a command has a machine, and of which version', (t) => {
  const machine = withMachine({ version: 2 });
  const command = { commands: [{ kind: 'command', key: 'm', value: 1 }] };

  t.is(apply(machine, 1, settings({}), command)[1].outcome, 'refused');
  t.is(apply(machine, 2, settings({ machines: [['m', '', '2']] }), command)[1].outcome, 'done');
  t.throws(() => apply(machine, 3, settings({ machines: [['m', '', '1']] }), command), {
    code: 'RAFT_WRONG_MACHINE',
  });
});

test('a background digest shows its first moment, however a machine cuts its pieces', (t) => {
  const [one, other, wrong] = [['ab', 'c'], ['a', '', 'bc'], ['abd']].map((pieces) => {
    const machine = withMachine({ snapshot: () => pieces.map((piece) => Buffer.from(piece)) });
    apply(machine, 1, { commands: ['a', 'b', 'c'].map((key) => set(key, 'x'.repeat(2 ** 18))) });
    return machine;
  });
  const work = one.digestingInBackground();

  t.false(work.next().done);
  apply(one, 2, { commands: [set('c', 1), register, { kind: 'compact', key: '', args: [5] }] });
  const digest = finish(work);

  t.is(digest, finish(other.digestingInBackground()));
  t.not(digest, finish(wrong.digestingInBackground()));
});

test('a background digest never makes a state machine write two snapshots concurrently', (t) => {
  let open = 0;
  const machine = withMachine({
    *snapshot() {
      t.is(++open, 1);
      try {
        yield* [Buffer.from('a'), Buffer.from('b')];
      } finally {
        open -= 1;
      }
    },
  });
  const earlier = machine.digestingInBackground();
  earlier.next();

  const snapshot = machine.snapshot();
  t.is(finish(earlier), undefined);
  t.is(finish(machine.digestingInBackground()), undefined);
  snapshot.close();

  t.is(typeof finish(machine.digestingInBackground()), 'string');
});
