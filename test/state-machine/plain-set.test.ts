/** Tests that the fast path for a `set` without options behaves like the general path. */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { anyRevision } from '../../src/protocol/command.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, type Command, del, set } from '../protocol/batches.ts';
import { snapshotOf } from '../protocol/snapshots.ts';
import { withErrorInReport } from '../support/property-report.ts';

test('the fast and general paths of set give the same responses and state, even at the limits', async (t) => {
  const step = fc.record({
    kind: fc.constantFrom('set', 'set', 'set', 'ttl', 'delete'),
    key: fc.constantFrom('a', 'b', 'c', 'd', 'e'),
    length: fc.nat({ max: 200 }),
  });
  const steps = fc.array(step, { minLength: 20, maxLength: 40 });
  const outcomes = new Set<string>();
  const property = fc.property(steps, fc.constantFrom(400, 1e6), (drawn, bytesMax) => {
    const [plain, checked] = [undefined, [anyRevision, 0, 0]].map((args) => {
      const machine = new StateMachine({ keysMax: 4 });
      const commands = drawn.map(({ kind, key, length }): Command => {
        if (kind === 'delete') return del(key);
        return set(key, 'v'.repeat(length), kind === 'ttl' ? [anyRevision, 0, 1_000] : args);
      });
      apply(machine, 1, { commands: [{ kind: 'limit', key: '', args: [bytesMax] }] });
      return { responses: apply(machine, 2, { commands }), snapshot: snapshotOf(machine) };
    });

    assert.deepEqual(plain, checked);
    for (const { outcome } of plain?.responses ?? []) outcomes.add(outcome);
  });

  await fc.assert(property, { numRuns: 30, seed: 1, ...withErrorInReport });
  t.deepEqual([...outcomes].sort(), ['absent', 'full', 'ok']);
});
