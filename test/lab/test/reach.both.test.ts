/**
 * Tests that the faults of `simulate()` can hit any call of a long test, and that pauses can be
 * longer than any TTL that the test uses. The pauses expose clients that keep working after their
 * lock or ownership of a key has expired.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/index.ts';
import { type Sim, simulate } from '../../../src/lab/test/index.ts';
import { soak, test } from '../../support/soak.ts';
import { byHand, countBlindly, failureOf, persist } from './programs.ts';

const hourMs = 3_600_000;

function payingAfter(writes: number, pay: (store: Client) => Promise<unknown> = countBlindly) {
  return async (sim: Sim) => {
    await sim.run('shop', async (store) => {
      for (let at = 0; at < writes; at += 1) await persist(() => store.set(`item/${at}`, at));
      await pay(store);
    });
    assert.equal(await sim.cluster.get('n'), 1);
  };
}

test('a double payment is detected even if it follows 30 harmless writes @slow', async (t) => {
  const error = await failureOf({ seeds: 20, shrink: false }, payingAfter(30));

  t.like(error.cause, { actual: 2 });
});

soak(
  'with default options, a double payment after 1,000 writes is detected and shrunk to one fault',
  async (t) => {
    const error = await failureOf({ seeds: 20 }, payingAfter(1_000));

    t.like(error.cause, { actual: 2 });
    t.is(error.faults.length, 1);
  },
);

soak('a double payment is detected even if one source line makes all 301 calls', async (t) => {
  const error = await failureOf({ seeds: 20, shrink: false }, async (sim) => {
    const keys = [...Array.from({ length: 300 }, (_, at) => `views/${at}`), 'paid'];
    await sim.run('shop', async (store) => {
      for (const key of keys) await persist(() => store.increment(key));
    });
    assert.equal(await sim.cluster.get('paid'), 1);
  });

  t.true(Object(error.cause).actual > 1, error.message);
});

type Claim = (store: Client, ttlMs: number) => Promise<boolean>;

/** Different ways to acquire the key `claim`, unless another client holds it. */
const claims: Record<string, Claim> = {
  set: async (store, ttlMs) => (await store.set('claim', 1, { ifAbsent: true, ttlMs })).succeeded,
  atomic: async (store, ttlMs) => {
    const write = store.atomic().check({ key: 'claim' }).set('claim', 1, { ttlMs });
    return (await write.commit()).succeeded;
  },
  transaction: (store, ttlMs) =>
    store.transaction(async (tx) => {
      if (await tx.get('claim')) return false;
      tx.set('claim', 1, { ttlMs });
      return true;
    }),
  'a value': (store, ttlMs) =>
    store.transaction(async (tx) => {
      if (((await tx.get<{ until: number }>('claim'))?.until ?? 0) > Date.now()) return false;
      tx.set('claim', { until: Date.now() + ttlMs });
      return true;
    }),
  'an ISO 8601 string': (store, ttlMs) =>
    store.transaction(async (tx) => {
      const now = Temporal.Now.zonedDateTimeISO('Asia/Kathmandu');
      const until = await tx.get<string>('claim');
      if (until && Temporal.ZonedDateTime.compare(until, now) > 0) return false;
      tx.set('claim', now.add({ milliseconds: ttlMs }).toString());
      return true;
    }),
};

/** The bug: the holder does not check that it still has the claim. */
function unfenced(claim: Claim, ttlMs: number, pollMs: number) {
  return async (sim: Sim) => {
    const work = async (store: Client) => {
      await persist(() => store.set(`note/${store.id}`, 1, { ttlMs: hourMs }));
      while (!(await persist(() => claim(store, ttlMs)))) await sleep(pollMs);
      const names = (await persist(() => store.get<string[]>('names'))) ?? [];
      await persist(() => store.set('names', [...new Set([...names, store.id])]));
      await persist(() => store.delete('claim'));
    };
    await Promise.all(['a', 'b'].map((name) => sim.run(name, work)));
    assert.equal((await sim.cluster.get<string[]>('names'))?.length, 2);
  };
}

const pauses = { faults: ['client-pause'], shrink: false } as const;

for (const [where, claim] of Object.entries(claims)) {
  soak(
    `a pause can exceed a 30-day expiry that is set through ${where}, which exposes a lost update`,
    async (t) => {
      const error = await failureOf(pauses, unfenced(claim, 720 * hourMs, 24 * hourMs));

      t.like(error.cause, { actual: 1 });
    },
  );
}

soak(
  'a one-hour TTL on another key does not hide a bug that involves a 20-second TTL',
  async (t) => {
    t.like((await failureOf(pauses, unfenced(claims['set'], 20_000, 500))).cause, { actual: 1 });
  },
);

soak(
  'a pause can exceed a six-hour TTL even while another client polls every second',
  async (t) => {
    const error = await failureOf(pauses, unfenced(claims['set'], 6 * hourMs, 1_000));

    t.like(error.cause, { actual: 1 });
    t.regex(error.faults.join(), /is paused \(for (6.6|13.2) hours\)/);
  },
);

soak(
  'with retry, a write is applied exactly once despite a lost reply, a 30-day pause and a leader restart',
  async (t) => {
    await byHand(
      async (sim) => {
        await sim.run('a', (store) => store.increment('n'));
        sim.loseReply('a');
        const write = sim.run('a', (store) => store.increment('n'));
        await sleep(100);
        sim.pause('a', { forMs: 720 * hourMs });
        await sleep(500 * hourMs);
        await sim.cluster.restart('leader');
        await sim.cluster.set('k', 1);

        t.is(await write, 2);
      },
      { retry: true },
    );
  },
);

test("clock skew makes the clients' clocks differ, and skewClock() offsets one relative to the test's clock", async (t) => {
  const error = await failureOf({ faults: ['default', 'etcd'] }, async (sim) => {
    const [a, b] = await Promise.all(['a', 'b'].map((name) => sim.run(name, () => Date.now())));
    assert.equal(a, b);
  });

  t.regex(error.faults.join(), /^at \d+ ms: the wall clock of client '[ab]' is .* (ahead|behind)$/);
  await byHand(async (sim) => {
    await sim.run('a', () => {});
    sim.skewClock('a', -500);
    t.is((await sim.run('a', () => Date.now())) - Date.now(), -500);
    t.throws(() => sim.skewClock('a', Number.NaN), { code: 'RAFT_INVALID_OPTION' });
  });
});

test('waiting days for a lock or a watch takes few simulation steps, and both still wake up promptly', async (t) => {
  await simulate({ seed: 1, faults: 'none', stepsMax: 20_000 }, async (sim) => {
    const lock = await sim.run('a', (store) => store.lock('cron'));
    const standby = sim.run('b', (store) => store.lock('cron'));
    const change = sim.run('b', (store) => store.watch('k').next());
    await sleep(72 * hourMs);

    sim.cutOff('b', { forMs: 500 });
    const beganMs = performance.now();
    await lock.release();
    await sim.cluster.set('k', 1);
    await Promise.all([standby, change]);

    t.true(performance.now() - beganMs < 3_000);
  });
});
