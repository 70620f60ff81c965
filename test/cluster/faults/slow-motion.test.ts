/**
 * Tests `slowMotion()`, which delays every message by `hopMs` and slows the nodes' clocks to match.
 * The tests run in real time.
 */
import test from 'ava';
import { systemClock } from '../../../src/base/time/clock.ts';
import { createCluster, type SeenMessage } from '../../../src/index.ts';
import { steadyCluster } from '../../lab/live/steady-cluster.ts';

/**
 * Long enough for a busy machine, but 500 ms hops would cause an election if clocks were not
 * slowed.
 */
const timing = { electionTimeout: { minMs: 800, maxMs: 1_600 } };

test.serial(
  'in slow motion, a write takes at least twice hopMs, and the leader does not change @slow',
  async (t) => {
    await using cluster = await createCluster({ size: 3, ...timing, threads: 0 });
    await cluster.set('k', 0);
    const { leaderId, currentTerm } = cluster.status();
    const seen: (SeenMessage & { readonly type: string })[] = [];
    cluster.onMessage((message) => seen.push({ ...message, type: message.record.type }));

    const beforeMs = systemClock.nowMs();
    using _slow = cluster.slowMotion({ hopMs: 500 });
    const begun = performance.now();
    await cluster.set('k', 1, { timeoutMs: 900 });
    const tookMs = performance.now() - begun;
    for (const hopMs of [20, 300, 0]) {
      cluster.slowMotion({ hopMs });
      await cluster.set('k', hopMs);
    }

    t.true(tookMs >= 999, `${tookMs} ms`);
    t.like(cluster.status(), { leaderId, currentTerm });
    const append = seen.find(({ kind }) => kind === 'append-entries');
    t.is(append?.source, leaderId);
    t.is(append?.type, 'appendEntries');
    const sentMs = (append?.arrivesAt ?? 0) - 500;
    t.true(sentMs > beforeMs - 1 && sentMs < (append?.at ?? 0) + 1);
  },
);

test.serial(
  'slow motion continues after heal(), and stops when the result of the latest slowMotion() call is disposed',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    const lost: SeenMessage[] = [];
    const isLost = new Promise<void>((resolve) => {
      cluster.onMessage((message) => {
        if (message.arrivesAt !== undefined) return;
        lost.push(message);
        resolve();
      });
    });

    const first = cluster.slowMotion({ hopMs: 10 });
    const second = cluster.slowMotion({ hopMs: 20 });
    first[Symbol.dispose]();
    cluster.isolate('leader');
    await isLost;
    cluster.heal();
    const hopMs = cluster.hopMs;
    const begun = performance.now();
    await cluster.set('k', 1);
    const tookMs = performance.now() - begun;
    second[Symbol.dispose]();

    t.is(lost[0]?.source === cluster.leaderId || lost[0]?.destination === cluster.leaderId, true);
    t.is(hopMs, 20);
    t.true(tookMs >= 39, `${tookMs} ms`);
    t.is(cluster.hopMs, 0);
    t.throws(() => cluster.slowMotion({ hopMs: -1 }), { code: 'RAFT_INVALID_OPTION' });
  },
);
