/** What a leader sends with its heartbeats while a follower has unacknowledged entries. */
import test from 'ava';
import { appended, only } from '../harness/messages.js';
import type { TestNode } from '../harness/node.js';
import { leader } from '../harness/roles.js';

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
    node.tick(2);
    return only(node.sent(), 'append-entries').map(({ entries }) => entries.length);
  }).flat();
}

for (const [losses, expected] of [0, 0, 1, 4, 16, 64, 256, 256].entries()) {
  test(`after ${losses} losses, ${expected} heartbeats in a row resend an entry`, (t) => {
    const node = streaming();
    for (let at = 0; at < losses; at += 1) loseEntry(node);

    node.propose('x');

    t.deepEqual(resends(node, expected + 2), [...Array(expected).fill(1), 0, 0]);
  });
}

test('heartbeats bring no AppendEntries to a follower that has acknowledged everything', (t) => {
  const node = streaming();
  for (let at = 0; at < 3; at += 1) loseEntry(node);

  t.deepEqual(resends(node, 3), []);
});

test('an entry that arrives twice reduces the resends', (t) => {
  const node = streaming();
  for (let at = 0; at < 3; at += 1) loseEntry(node);

  acknowledge(node, 3, 4);
  node.propose('x');

  t.deepEqual(resends(node, 3), [1, 0, 0]);
});

test('an acknowledgement with more entries in flight reduces the resends, and allows no new ones', (t) => {
  const node = streaming();
  for (let at = 0; at < 3; at += 1) loseEntry(node);
  node.propose('x');
  node.propose('x');
  t.deepEqual(resends(node, 1), [2]);

  acknowledge(node, 4, 5);

  t.deepEqual(resends(node, 2), [0, 0]);
});
