/**
 * Tests how often a node reminds its clients which node is the leader. A tick is the unit of time
 * for a node's timers.
 */
import test from 'ava';
import { LeaderHints } from '../../src/replica/leader-hint.ts';

test('a node reminds a client of the leader at most every 50 ticks, and only if it has notified that client before', (t) => {
  const sent: number[] = [];
  let ticks = 0;
  const responses = { send: () => sent.push(ticks) };
  const hints = new LeaderHints(responses, () => ({ leader: 1, term: 1, ticks }));
  hints.notify(7);

  for (; ticks <= 120; ticks += 1) for (const client of [7, 8]) hints.remind(client);

  t.deepEqual(sent, [0, 50, 100]);
});
