/**
 * Tests when a leader resends unacknowledged entries together with its heartbeats. It resends more
 * often on a link that has lost entries, and less often on one that is merely slow.
 */
import test from 'ava';
import { appended, heartbeatResponse, only } from '../harness/messages.ts';
import type { TestNode } from '../harness/node.ts';
import { leader } from '../harness/roles.ts';

/** A leader whose only follower has acknowledged everything. */
function streaming(): TestNode {
  const node = leader({ voters: ['n1', 'n2'], heartbeatTicks: 2, checkQuorum: false });
  acknowledge(node, 0, 1);
  return node;
}

function acknowledge(node: TestNode, prevLogIndex: number, matchIndex: number): void {
  node.step(appended({ term: 1, prevLogIndex, matchIndex }));
  node.sent();
}

/** Loses one entry, and lets the leader repair that. */
function loseEntry(node: TestNode): void {
  node.propose('x');
  const index = node.raft.lastLogIndex;
  node.step(appended({ term: 1, success: false, matchIndex: 0, prevLogIndex: index }));
  acknowledge(node, index - 1, index);
}

/** Returns the number of entries that each of the next heartbeats resends. */
function resends(node: TestNode, heartbeats: number): number[] {
  node.sent();
  return Array.from({ length: heartbeats }, () => {
    node.step(heartbeatResponse({ term: 1 }));
    node.tick(2);
    return only(node.sent(), 'append-entries').map(({ entries }) => entries.length);
  }).flat();
}

for (const [losses, expected] of [0, 0, 1, 4, 16, 64, 256, 256].entries()) {
  test(`after ${losses} lost entries, the next ${expected} heartbeats each resend an unacknowledged entry`, (t) => {
    const node = streaming();
    for (let at = 0; at < losses; at += 1) loseEntry(node);

    node.propose('x');

    t.deepEqual(resends(node, expected + 2), [...Array(expected).fill(1), 0, 0]);
  });
}

test('the leader sends no AppendEntries with its heartbeats if the follower has acknowledged everything', (t) => {
  const node = streaming();
  for (let at = 0; at < 3; at += 1) loseEntry(node);

  t.deepEqual(resends(node, 3), []);
});

test('a duplicate acknowledgement, which shows that a resend was unnecessary, reduces the number of resends', (t) => {
  const node = streaming();
  for (let at = 0; at < 3; at += 1) loseEntry(node);

  acknowledge(node, 3, 4);
  node.propose('x');

  t.deepEqual(resends(node, 3), [1, 0, 0]);
});

test('a quick acknowledgement while more entries are in flight reduces the number of resends', (t) => {
  const node = streaming();
  for (let at = 0; at < 3; at += 1) loseEntry(node);
  node.propose('x');
  node.propose('x');

  acknowledge(node, 4, 5);

  t.deepEqual(resends(node, 2), [1, 0]);
});

test('acknowledging only some of the entries in flight does not allow further resends', (t) => {
  const node = streaming();
  for (let at = 0; at < 2; at += 1) loseEntry(node);
  node.propose('x');
  node.propose('x');
  t.deepEqual(resends(node, 1), [2]);

  acknowledge(node, 3, 4);

  t.deepEqual(resends(node, 2), [0, 0]);
});

test('resending stops once the link has delivered 40 entries without loss', (t) => {
  const node = streaming();
  for (let at = 0; at < 10; at += 1) loseEntry(node);

  for (let index = 12; index < 52; index += 1) {
    node.propose('x');
    acknowledge(node, index - 1, index);
  }
  node.propose('x');

  t.deepEqual(resends(node, 1), [0]);
});

test('a follower that has been silent for an election timeout gets only heartbeats', (t) => {
  const node = streaming();
  node.propose('x');
  node.tick(100);
  node.sent();

  node.tick(2);

  t.deepEqual(
    node.sent().map(({ kind }) => kind),
    ['heartbeat'],
  );
  t.deepEqual(resends(node, 1), [0], 'until it responds');
});
