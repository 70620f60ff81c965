/**
 * Tests which follower threads a leader wakes when it sends a message. To save CPU, a small message
 * immediately wakes only the fastest followers that complete a majority. The other followers read
 * the message at the leader's next tick, which is the unit of time for its timers.
 */
import test from 'ava';
import { createMemberTable } from '../../src/base/memory/member-table.ts';
import type { OutboundMessage } from '../../src/raft/index.ts';
import { Wakes } from '../../src/replica/wakes.ts';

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

test('a small message wakes only the followers needed for a majority, and the others at the next tick', (t) => {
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

test('after an idle period, a write wakes the remaining followers when it is committed, and not before', (t) => {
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

test('if an entry is still uncommitted at the next tick, the leader wakes all followers until enough of them have responded', (t) => {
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

test('vote requests and large entries wake every follower', (t) => {
  const { wakes } = wakesOf(3);
  wakes.recordResponse(2);

  t.false(wakes.deferWake(append(100_000), 3));
  t.false(wakes.deferWake({ kind: 'request-vote' } as OutboundMessage, 3));
});

test('while network faults are injected, every follower is woken, because any of them may be the fastest', (t) => {
  let hasFaults = true;
  const { wakes } = wakesOf(3, () => hasFaults);
  wakes.recordResponse(2);

  t.false(wakes.deferWake(append(100), 3));
  hasFaults = false;
  t.true(wakes.deferWake(append(100), 3));
});

test('if the fastest follower stalls during a single write, the other one is woken at the next tick', (t) => {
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
