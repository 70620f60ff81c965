/**
 * Tests the list of past hosts that a shared store's processes pass on to each other, and the host
 * failovers (takeovers) that are derived from it.
 */
import test from 'ava';
import { mergeHosts, takeoversOf } from '../../../src/sharing/socket/presence.ts';

const run = (pid: number) => ({ pid, name: 'shop', since: 1_000 * pid });
const host = (pid: number, facts = {}) => ({ ...run(pid), ...facts });

test('a host failover records its cause, and its downtime lasts from when the old host was first missed until the new one is ready', (t) => {
  const hosts = [
    host(1, { followsCrash: false, lostAt: 1_900 }),
    host(2, { followsCrash: false, readyAt: 2_150, lostAt: 2_990 }),
    // The only peer was busy, and has noticed the loss after the next host began.
    host(3, { followsCrash: true, readyAt: 3_200, lostAt: 4_500, hasSteppedDown: true }),
    host(3.5, { followsCrash: false, readyAt: 3_600, lostAt: 3_700, isCommand: true }),
    host(4, { followsCrash: false, readyAt: 4_300 }),
    host(5, { followsCrash: true, readyAt: 5_100, lostAt: 5_900 }),
  ];

  t.deepEqual(takeoversOf(hosts), [
    { host: run(5), before: run(4), cause: 'crash', downtimeMs: undefined },
    { host: run(4), before: run(3), cause: 'step-down', downtimeMs: 300 },
    { host: run(3), before: run(2), cause: 'crash', downtimeMs: 210 },
    { host: run(2), before: run(1), cause: 'deployment', downtimeMs: 250 },
  ]);
  t.deepEqual(takeoversOf(hosts.slice(2, 3)), [{ host: run(3), cause: 'crash' }]);
});

test("merging several processes' host lists gives the same result in any order, and keeps the earliest time that each host was missed", (t) => {
  const present = host(2, { readyAt: 2_100 });
  const lists = [
    [host(1, { lostAt: 1_950, followsCrash: true })],
    [host(1, { lostAt: 1_900 }), host(2, { lostAt: 2_500 })],
    [host(1, { readyAt: 1_100, hasSteppedDown: true })],
    [host(1, { lostAt: 'soon', followsCrash: 1 }), null],
  ];
  const first = host(1, {
    lostAt: 1_900,
    followsCrash: true,
    readyAt: 1_100,
    hasSteppedDown: true,
  });

  for (const order of [lists, lists.toReversed()]) {
    t.deepEqual(order.reduce(mergeHosts, [present]), [first, present]);
  }
});
