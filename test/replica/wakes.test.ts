import test from 'ava';
import { createMemberTable } from '../../src/base/memory/member-table.js';
import type { OutboundMessage } from '../../src/raft/index.js';
import { Wakes } from '../../src/replica/wakes.js';

const heartbeat = { kind: 'heartbeat' } as OutboundMessage;
const append = (byteLength: number) =>
  ({ kind: 'append-entries', entries: [{ byteLength }] }) as unknown as OutboundMessage;

function wakesOf(nodes: number, hasFaults = () => false) {
  const woken: number[] = [];
  const exchange = {
    channel: () => undefined,
    hold: () => {},
    unhold: () => {},
    hasFaults,
    wake: (actor: number) => void woken.push(actor),
  };
  const self = { id: 'n1', actor: 1 };
  const all = Array.from({ length: nodes }, (_, at) => ({ id: `n${at + 1}`, actor: at + 1 }));
  const members = createMemberTable(all);
  const raft = { configuration: members.configuration, commitIndex: 0, lastLogIndex: 0 };
  return { wakes: new Wakes({ exchange, raft, members, self }), woken, raft };
}

test('a small message wakes the followers that make a majority, and the next tick the others', (t) => {
  const { wakes, woken } = wakesOf(5);
  for (const actor of [2, 3, 4, 5]) t.false(wakes.deferWake(append(100), actor), 'nobody is quick');
  for (const actor of [4, 2, 3, 5]) wakes.recordResponse(actor);

  const waiting = [2, 3, 4, 5].filter((actor) => wakes.deferWake(append(100), actor));

  t.deepEqual(waiting, [3, 5]);
  t.true(wakes.hasPendingWakes);
  wakes.endTurn();
  t.deepEqual(woken, []);
  wakes.beginTick();
  wakes.endTurn();
  t.deepEqual(woken, [3, 5]);
  t.false(wakes.hasPendingWakes);
});

test('a write after a pause wakes the others when it is committed, and not before', (t) => {
  const { wakes, woken, raft } = wakesOf(3);
  wakes.recordResponse(2);

  wakes.beginTick();
  raft.lastLogIndex = 1;
  t.true(wakes.deferWake(append(100), 3));
  wakes.endTurn();
  t.deepEqual(woken, []);

  raft.commitIndex = 1;
  wakes.endTurn();
  t.deepEqual(woken, [3]);
});

test('if a majority is late at a tick, all followers are woken until some have responded', (t) => {
  const { wakes, raft } = wakesOf(3);
  wakes.recordResponse(2);
  t.true(wakes.deferWake(heartbeat, 3));

  raft.lastLogIndex = 1;
  wakes.beginTick();
  wakes.endTurn();

  t.false(wakes.deferWake(heartbeat, 2));
  t.false(wakes.deferWake(heartbeat, 3));
  wakes.recordResponse(3);
  t.true(wakes.deferWake(heartbeat, 2));
});

test('votes, snapshots and long entries wake everybody', (t) => {
  const { wakes } = wakesOf(3);
  wakes.recordResponse(2);

  t.false(wakes.deferWake(append(100_000), 3));
  t.false(wakes.deferWake({ kind: 'request-vote' } as OutboundMessage, 3));
});

test('on a network with faults everybody is woken, so a distant follower hides no near one', (t) => {
  let hasFaults = true;
  const { wakes } = wakesOf(3, () => hasFaults);
  wakes.recordResponse(2);

  t.false(wakes.deferWake(append(100), 3));
  hasFaults = false;
  t.true(wakes.deferWake(append(100), 3));
});

test('if the quick follower stalls in a lone write, the next tick wakes the other', (t) => {
  const { wakes, woken, raft } = wakesOf(3);
  wakes.recordResponse(2);
  wakes.beginTick();
  raft.lastLogIndex = 1;
  wakes.deferWake(append(100), 3);
  wakes.endTurn();

  wakes.beginTick();
  wakes.endTurn();

  t.deepEqual(woken, [3]);
});
