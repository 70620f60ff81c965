/**
 * Tests that after a restart, a follower with a long log briefly delays replaying it, so that the
 * new leader can replay its own log first. A tick is the unit of time for a node's timers.
 */
import test from 'ava';
import { Applier } from '../../src/replica/applier.ts';
import { nodeBounds } from '../../src/replica/bounds.ts';
import { Pace } from '../../src/replica/snapshots/pace.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { createMemory, openMemoryStorage } from '../../src/storage/index.ts';
import { makeEntry } from '../storage/model.ts';

/**
 * Returns the last index applied by a node that started in term 1 with `entries` committed entries.
 */
function appliedBy(entries: number, state: object): number {
  const memory = openMemoryStorage(createMemory({}));
  memory.saveHardState({ currentTerm: 1 });
  memory.append(Array.from({ length: entries }, (_, at) => makeEntry(at + 1, 1, 0)));
  const core = { role: 'follower', currentTerm: 2, ticks: 0, commitIndex: entries, ...state };
  const applier = new Applier({
    raft: { ...core, membership: { index: 0 }, applied() {} },
    storage: { log: memory.log, usage: { logBytes: 0 }, disk: {} },
    machine: new StateMachine(),
    limits: { boundsReplay: true, applyBytesMax: 2 ** 20 },
    checkpoint: { recordApplied() {} },
    proposals: { takeCommitted: () => ({}) },
    pace: new Pace(10),
    bounds: nodeBounds,
  } as never);
  applier.apply();
  return applier.lastApplied;
}

test('a follower of a new leader waits 40 ticks before it replays a long log', (t) => {
  t.is(appliedBy(300, { ticks: 39 }), 0);
  t.is(appliedBy(300, { ticks: 40 }), 300);
});

test('replay starts immediately on a leader, on a follower whose term is unchanged, and for a short log', (t) => {
  t.is(appliedBy(300, { role: 'leader' }), 300);
  t.is(appliedBy(300, { currentTerm: 1 }), 300);
  t.is(appliedBy(200, {}), 200);
});
