/** Tests `ttlMs` on a real cluster across leader changes, restarts and jumps of the wall clock. */
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { systemClock } from '../../../src/base/time/clock.ts';
import { createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';

const patient = { requestTimeoutMs: 60_000 };
const hourMs = 3_600_000;
const stateMachine = new URL('../fixtures/calendar-machine.ts', import.meta.url);

/** Returns a function that sets how far this thread's wall clock is ahead. */
function wallClockOf(t: ExecutionContext): (aheadMs: number) => void {
  const { now } = Date;
  t.teardown(() => void Object.assign(Date, { now }));
  return (aheadMs) => Object.assign(Date, { now: () => now() + aheadMs });
}

test.serial(
  'a key expires, and not early, even if no leader lasts as long as its TTL',
  async (t) => {
    await using cluster = await createCluster(patient);
    const startMs = systemClock.nowMs();
    await cluster.set('token', 1, { ttlMs: 1_500 });

    do {
      const leader = await cluster.waitForLeader({ timeoutMs: 60_000 });
      await cluster.crash(leader, { restart: false });
      await cluster.restart(leader);
      await cluster.set('other', 1);
    } while ((await cluster.get('token')) !== undefined);

    t.true(systemClock.nowMs() - startMs >= 1_500);
  },
);

test.serial(
  'time counts toward a TTL while the store is closed, and also while the key is in an exported backup',
  async (t) => {
    const [dataDir, path] = [directoryOf(t), join(directoryOf(t), 'export')];
    const setWallClock = wallClockOf(t);
    const keys = ['short', 'long'];
    {
      await using cluster = await createCluster({ ...patient, dataDir });
      await cluster.set('short', 1, { ttlMs: hourMs });
      await cluster.set('long', 2, { ttlMs: 3 * hourMs });
      await cluster.exportSnapshot(path);
    }

    setWallClock(2 * hourMs);

    for (const options of [{ dataDir }, { restoreFrom: path }]) {
      await using cluster = await createCluster({ ...patient, ...options });
      t.deepEqual(await cluster.getMany(keys), [undefined, 2]);
      const [leftMs = 0] = (await cluster.leases(await cluster.waitForLeader())).values();
      t.is(Math.round(leftMs / hourMs), 1);
    }
  },
);

test.serial(
  'keys do not expire when the wall clock jumps ahead while the store is open, nor at the next start',
  async (t) => {
    const options = { ...patient, dataDir: directoryOf(t) };
    const setWallClock = wallClockOf(t);
    {
      await using cluster = await createCluster(options);
      await cluster.set('token', 1, { ttlMs: hourMs });
      setWallClock(24 * hourMs);
    }

    await using cluster = await createCluster(options);
    await cluster.set('other', 1);

    t.is(await cluster.get('token'), 1);
  },
);

test.serial(
  "a custom state machine's time follows the wall clock, but never goes backwards",
  async (t) => {
    const setWallClock = wallClockOf(t);
    await using cluster = await createCluster({ ...patient, stateMachine });
    await cluster.set('token', 1, { ttlMs: hourMs });
    const hoursAhead: number[] = [];
    const startMs = Date.now();

    for (const hours of [0, 5, 2, 7]) {
      setWallClock(hours * hourMs);
      const { result } = await cluster.submit('now');
      hoursAhead.push(Math.abs(Math.round(((result as number) - startMs) / hourMs)));
    }

    t.deepEqual(hoursAhead, [0, 5, 5, 7]);
    t.is(await cluster.get('token'), 1);
  },
);

test.serial(
  'with all nodes down, peek() of an expired key throws RAFT_TRY_GET instead of returning it',
  async (t) => {
    await using cluster = await createCluster(patient);
    await cluster.set('token', 2, { ttlMs: hourMs });
    await cluster.crash(cluster.nodes, { restart: false });
    const peekIn = (aheadMs: number): unknown => {
      const { nowMs } = systemClock;
      systemClock.nowMs = () => nowMs() + aheadMs;
      try {
        return cluster.peek('token');
      } finally {
        systemClock.nowMs = nowMs;
      }
    };

    t.is(peekIn(0), 2);
    t.throws(() => peekIn(hourMs + 2), { code: 'RAFT_TRY_GET' });
  },
);
