/**
 * Tests that the state machine takes its settings from the log and from snapshots, not from local
 * options, and tests background digests with custom state machines. The settings include limits
 * such as `sessionsMax`, the number of client sessions kept for recognizing retries. A digest is a
 * hash of a node's state, which nodes compare to detect divergence. A data format is a numbered
 * version of the on-disk layout (see docs/compatibility.md).
 */
import test from 'ava';
import { MachineHost } from '../../src/state-machine/machine-host.ts';
import { currentRules } from '../../src/state-machine/settings.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { finish } from '../../src/state-machine/work.ts';
import { apply, clock, payloadOf, register, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';

const settings = (given: object) => ({
  commands: [{ ...clock('run'), value: { rules: 4, machines: [], ...given } }],
});

function withMachine(members: object = {}): StateMachine {
  const host = new MachineHost({ apply: () => 1, snapshot: () => [], restore() {}, ...members });
  return new StateMachine({}, { machines: new Map([['m', host]]) });
}

test('a restored state machine uses the settings in the snapshot, not its own options', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, settings({ sessionsMax: 1, keysMax: 1 }));
  const copy = new StateMachine({ sessionsMax: 9, keysMax: 9 });

  restore(copy, snapshotOf(machine));
  const responses = apply(copy, 2, { commands: [register, register, set('a', 1), set('b', 1)] });

  t.is(copy.sessionCount, 1);
  t.is(responses[3].outcome, 'full');
});

test('lowering sessionsMax evicts the excess sessions over several loop iterations', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, settings({}), { commands: Array(5_000).fill(register) });

  machine.budget.left = 1;
  machine.apply(payloadOf([settings({ sessionsMax: 2 })]), { index: 2, term: 2 });
  t.is(machine.sessionCount, 5_000 - 1_024);
  while (machine.isBusy) machine.resume();

  t.is(machine.sessionCount, 2);
});

test('settings from a newer data format throw RAFT_STORAGE_NEWER, and malformed settings are ignored', (t) => {
  const machine = new StateMachine({ sessionsMax: 7 });

  apply(machine, 1, settings({ sessionsMax: -1 }), settings({ machines: [1] }));

  t.is(machine.settings.sessionsMax, 7);
  t.throws(() => apply(machine, 2, settings({ rules: currentRules + 1 })), {
    code: 'RAFT_STORAGE_NEWER',
  });
});

test('a command runs only if the logged settings list its state machine, and a version mismatch throws', (t) => {
  const machine = withMachine({ version: 2 });
  const command = { commands: [{ kind: 'command', key: 'm', value: 1 }] };

  t.is(apply(machine, 1, settings({}), command)[1].outcome, 'refused');
  t.is(apply(machine, 2, settings({ machines: [['m', '', '2']] }), command)[1].outcome, 'done');
  t.throws(() => apply(machine, 3, settings({ machines: [['m', '', '1']] }), command), {
    code: 'RAFT_WRONG_MACHINE',
  });
});

test('a background digest reflects the state at its start, however a custom state machine splits its snapshot', (t) => {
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
