/**
 * Tests how a node replays an import, which replaces the store's contents with a backup, from a log
 * that release 0.7.0 or earlier wrote. An import arrives in parts, which are staged (`stage`), and
 * then replaces the state (`adopt`). `releases/stored-files.both.test.ts` opens real logs with
 * imports.
 */
import test from 'ava';
import { EncodedValue } from '../../src/protocol/value.ts';
import { MachineHost } from '../../src/state-machine/machine-host.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, type Command, payloadOf, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';

/** The commands that import `contents` in two parts, and time out after a second. */
function stepsOf(id: string, contents: Command[] = [set('from', id)]): Command[] {
  const { bytes, end } = payloadOf([{ commands: contents }]);
  const stage = (start: number, stop: number): Command => {
    const value = new EncodedValue(bytes.subarray(start, stop));
    return { kind: 'stage', key: id, value, args: [start, end, 1e6, 1_000] };
  };
  return [stage(0, 16), stage(16, end), { kind: 'adopt', key: id, args: [end] }];
}

test("an import replaces all keys in one revision, except those attached to a thread's lease", (t) => {
  const machine = new StateMachine();
  const [lease] = apply(machine, 1, { commands: [{ kind: 'lease', key: 'thread', args: [500] }] });
  const [leaseId] = [lease.result].flat();
  const [, before] = apply(machine, 2, {
    commands: [set('leased', 1, [-1, leaseId, 0]), set('old', 1)],
  });

  const responses = apply(machine, 3, { commands: stepsOf('id', [set('a', 1), set('b', 2)]) });

  t.like(responses.at(-1), { outcome: 'ok', revision: before.revision + 1 });
  t.deepEqual(Object.fromEntries(machine.entries()), { a: 1, b: 2, leased: 1 });
});

test('if one state machine fails to restore an import, the keys and all state machines are unchanged', (t) => {
  const totals = { a: 0, b: 0 };
  const hostOf = (slot: keyof typeof totals): MachineHost =>
    new MachineHost({
      apply: () => undefined,
      query: () => undefined,
      snapshot: () => Uint8Array.of(totals[slot]),
      restore([total]) {
        totals[slot] = total;
        if (total === 6) throw new Error('not six');
      },
    });
  const machines = new Map([
    ['a', hostOf('a')],
    ['b', hostOf('b')],
  ]);
  const machine = new StateMachine(undefined, { machines });
  const stateOf = (slot: string, total: number): Command => {
    const value = new EncodedValue(Uint8Array.of(total));
    return { kind: 'command', key: JSON.stringify([slot, '']), value };
  };
  const steps = stepsOf('id', [stateOf('a', 5), stateOf('b', 6), set('new', 1)]);

  const responses = apply(machine, 1, { commands: [set('old', 1), ...steps] });

  // Sessions store this text, so it must not change between releases.
  t.regex(JSON.stringify(responses.at(-1)), /the restore of the state machine failed: not six/);
  t.deepEqual(totals, { a: 0, b: 0 });
  t.deepEqual([...machine.entries()], [['old', 1]]);
});

test('staged import parts survive a snapshot, and a newer import cancels an unfinished one', (t) => {
  const [first, second] = [stepsOf('first'), stepsOf('second')];
  const [machine, heir] = [new StateMachine(), new StateMachine()];
  apply(machine, 1, { commands: [...first.slice(0, 1), ...second.slice(0, 1)] });

  restore(heir, snapshotOf(machine));
  const responses = apply(heir, 2, { commands: [...first.slice(1), ...second.slice(1)] });

  t.deepEqual(
    responses.map(({ outcome }) => outcome),
    ['mismatch', 'mismatch', 'done', 'ok'],
  );
  t.deepEqual([...heir.entries()], [['from', 'second']]);
});

test('the staged parts of an abandoned import are discarded after its timeout', (t) => {
  const steps = stepsOf('dead');
  const machine = new StateMachine();
  apply(machine, 1, { commands: steps.slice(0, 2) });

  const [response] = apply(machine, 2, { commands: steps.slice(2), timeMs: 1_001 });

  t.is(response?.outcome, 'mismatch');
});
