/**
 * Tests atomic groups of commands ("commits") in the state machine, including malformed ones that
 * no real client sends. A commit is applied only if its checks pass. The state machine can pause in
 * the middle of a commit, so that it does not block its node.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { codecs } from '../../src/api/codec.ts';
import { storedRecord } from '../../src/protocol/once-record.ts';
import { EncodedValue } from '../../src/protocol/value.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, payloadOf, set } from '../protocol/batches.ts';
import { snapshotOf } from '../protocol/snapshots.ts';

const commit = (...parts) => [{ kind: 'atomic', key: '', args: [parts.length] }, ...parts];

test('a check of a key range passes unless a key in that range was added, changed or deleted', (t) => {
  const changes = [
    [[], 'ok'],
    [[set('c', 1), set('a', 1)], 'ok'],
    [[set('b/0', 1), { kind: 'delete', key: 'b/0' }], 'ok'],
    [[set('b/3', 1)], 'mismatch'],
    [[set('b/1', 1)], 'mismatch'],
    [[{ kind: 'delete', key: 'b/2' }], 'mismatch'],
    [[{ kind: 'delete', key: 'b/2' }, set('b/3', 1)], 'mismatch'],
  ];
  for (const [commands, wanted] of changes) {
    const machine = new StateMachine();
    apply(machine, 1, { commands: [clock('run'), set('b/1', 1), set('b/2', 1)] });
    const range = { kind: 'checkSpan', key: 'b/', end: 'b0', args: [machine.revision, 2] };

    const responses = apply(machine, 2, { commands: [...commands, ...commit(range, set('z', 1))] });

    t.is(responses[commands.length].outcome, wanted, JSON.stringify(commands));
    t.is(machine.entries().has('z'), wanted === 'ok');
  }
});

test('arbitrary commits never crash the state machine, and pausing between steps changes neither responses nor state @slow', async (t) => {
  const record = storedRecord({ method: 'set', result: { succeeded: true } }, codecs.balsa, 999);
  const key = fc.constantFrom('a', 'b', 'c');
  const args = fc.array(fc.constantFrom(0, 1, 2, 3, 7, 999, -1, 0.5, Number.NaN), { maxLength: 4 });
  const kinds = ['atomic', 'once', 'once', 'set', 'update', 'expire', 'increment', 'check', 'full'];
  const command = fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        kind: fc.constantFrom(...kinds, 'checkPresent', 'checkValue', 'checkLock'),
        key,
        value: fc.constantFrom(
          1,
          'x',
          undefined,
          new EncodedValue(record),
          new Uint8Array([5, 0xc1]),
        ),
        args,
      }),
    },
    fc.record({ kind: fc.constant('move'), key, value: fc.constantFrom('', 'a', 'bb'), args }),
    fc.record({
      kind: fc.constantFrom('checkSpan', 'deleteSpan'),
      key,
      end: fc.constant('d'),
      args,
    }),
  );
  const batch = fc.array(fc.array(command, { maxLength: 4 }).map((parts) => commit(...parts)));
  const run = (commands, steps) => {
    const machine = new StateMachine();
    const responses = [];
    apply(machine, 1, { commands: [clock('run'), set('a', 1), set('b', 'x')] });
    machine.budget.left = steps;
    machine.apply(payloadOf([{ commands }]), { index: 2, term: 1 }, (bytes) =>
      responses.push(bytes),
    );
    for (; machine.isBusy; machine.resume()) machine.budget.left = steps;
    t.is(Buffer.from(responses[0]).readUInt32LE(4), commands.length);
    machine.budget.left = Number.POSITIVE_INFINITY;
    return [responses, snapshotOf(machine)];
  };

  await fc.assert(
    fc.property(batch, (commits) => {
      t.deepEqual(run(commits.flat(), 1), run(commits.flat(), Number.POSITIVE_INFINITY));
    }),
    { seed: 1, numRuns: 60 },
  );
});
