/**
 * Tests the reference model against which randomized tests check a store's results. The case is a
 * write inside `withLock()` that times out after the lock was lost. Its error's `settle()` method
 * reports whether the write was applied.
 */
import test from 'ava';
import { storeModel } from './model.ts';

/** Whether the model explains a `set` that timed out inside a `withLock` whose lock was lost. */
function allows(done: boolean): boolean {
  const revisions = [{ revision: 1, changes: [], keys: new Map(), atMs: 0 }];
  const model = storeModel({ revisions, endsMs: new Map(), leases: new Map() });
  const call = { method: 'set', args: ['k', 1], options: {}, handle: 'withLock-1' };
  const made = { call, sentMs: 1, outcome: { kind: 'unknown', code: 'RAFT_TIMEOUT', done } };
  const state = { ...model.initial, ended: [call.handle] };
  return model.step(state, { made }, { sinceMs: 1, untilMs: 2 }).length > 0;
}

test('the model accepts that a write under a lost lock was not applied, and rejects that it was applied', (t) => {
  t.deepEqual([allows(false), allows(true)], [true, false]);
});
