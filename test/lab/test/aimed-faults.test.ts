/**
 * Tests that `simulate()` aims its faults at the application's store calls, and that its coverage
 * report shows which outcomes (such as a lost request or a lost reply) each call experienced. The
 * test first runs once without faults, to discover its calls, and then once for each seed.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { type Sim, simulate } from '../../../src/lab/test/index.ts';
import { failureOf, persist } from './programs.ts';

const ignore = () => {};
const stateMachine = new URL('machines/fixtures/tables.ts?table=plain', import.meta.url);
const total = (counts: object) => Object.values(counts).reduce((sum, count) => sum + count, 0);

async function greet(sim: Sim) {
  await sim
    .run('a', async (store) => {
      await store.set('greeting', 1).catch(ignore);
      await store.get('greeting').catch(ignore);
    })
    .catch(ignore);
}

test('within 30 seeds, a set and a get each experience every outcome that is possible in production @slow', async (t) => {
  const { coverage } = await simulate({ seeds: 30, faults: 'all' }, greet);

  const [set, get] = coverage.calls;
  const ofBoth = ['request-lost', 'late', 'leader-change', 'crash-before', 'crash-after'];
  t.like(set, { call: "set('greeting')" });
  t.regex(set.line, /^aimed-faults\.test\.\w+:\d+$/);
  for (const outcome of [...ofBoth, 'reply-lost']) t.true(set.outcomes[outcome] > 0, outcome);
  for (const outcome of ofBoth) t.true(get.outcomes[outcome] > 0, outcome);
  t.deepEqual(coverage.unreached, []);
});

test('every store method that sends a request appears in the coverage report @slow', async (t) => {
  const calls = {
    ...{ get: ['k'], has: ['k'], ttl: ['k'], entry: ['k'], getMany: [['k']], count: [] },
    ...{ set: ['k', 1], setMany: [[['k', 1]]], increment: ['k'], cas: ['k', 2, 3] },
    ...{ expire: ['k', 500], persist: ['k'], delete: ['k'], deleteMany: [['k']] },
    ...{ transaction: [ignore], lease: [], lock: ['l'], locks: [], breakLock: ['l'] },
    ...{ compact: [1], readIndex: [], submit: [['k', 1]], query: [null] },
  };

  const { coverage } = await simulate({ stateMachine, seeds: 1, faults: 'none' }, (sim) =>
    sim.run('a', async (store) => {
      for (const [name, args] of Object.entries(calls)) await store[name](...args).catch(ignore);
    }),
  );

  const reported = coverage.calls.map(({ call }) => call.split('(')[0]);
  t.deepEqual(reported, Object.keys(calls));
});

test('faults reach submit() and query() on a store with the stateMachine option @slow', async (t) => {
  const { coverage } = await simulate({ stateMachine, seeds: 3 }, (sim) =>
    sim.run('a', async (store) => {
      await persist(() => store.submit(['k', 1]));
      await persist(() => store.query(null));
    }),
  );

  t.like(coverage.calls, [{ call: 'submit()' }, { call: 'query()' }]);
  t.true(coverage.calls[0].outcomes['reply-lost'] > 0);
});

test('a failure lists the calls of submit() and query() with their arguments @slow', async (t) => {
  const { message } = await failureOf({ stateMachine, faults: 'none' }, async (sim) => {
    await sim.run('a', (store) => store.submit(['k', 1]));
    assert.equal(await sim.cluster.query(null), 2);
  });

  t.regex(message, /a +submit\(\[ 'k', 1 \]\).*\n +the test +query\(null\): 1/);
});

test('each reported outcome is what the client and the store really experienced @slow', async (t) => {
  // What the client saw, the counter right after the call, and the counter a minute later.
  const model = {
    'request-lost': ['rejected 0 0'],
    'reply-lost': ['rejected 1 1'],
    late: ['rejected 0 1', 'rejected 1 1', 'resolved 1 1'],
    'leader-change': ['resolved 1 1'],
    'cluster-fault': ['rejected 0 0'],
    'crash-before': ['crashed 0 0'],
    'crash-after': ['crashed 1 1'],
  };
  const seen = new Set<string>();
  for (let seed = 1; seed <= 9; seed += 1) {
    let experience: string;
    const { coverage } = await simulate({ seed, faults: 'all' }, async (sim) => {
      const count = (store) =>
        store.increment('n').then(
          () => 'resolved',
          () => 'rejected',
        );
      const result = await sim.run('a', count).catch(() => 'crashed');
      const now = (await sim.cluster.get('n')) ?? 0;
      await sleep(60_000);
      experience = `${result} ${now} ${(await sim.cluster.get('n')) ?? 0}`;
    });

    const [outcome] = Object.keys(coverage.calls[0].outcomes);
    t.true(model[outcome].includes(experience), `seed ${seed}, ${outcome}: ${experience}`);
    seen.add(experience);
  }
  t.true(seen.has('rejected 0 1') && seen.size >= 6, [...seen].join());
});

test('the first seeds inject one fault each, and later ones combine several @slow', async (t) => {
  const countOf = async (seed: number) => total((await simulate({ seed }, greet)).faults);

  for (const seed of [1, 2, 7, 14, 16]) t.is(await countOf(seed), 1);
  const later = [];
  for (let seed = 101; seed <= 110; seed += 1) later.push(await countOf(seed));
  t.true(Math.min(...later) >= 1 && Math.max(...later) > 1, later.join());
});

test('every seed injects a fault, even if the test has a one-year TTL and sleeps for days @slow', async (t) => {
  const { faults } = await simulate({ seeds: 14 }, (sim) =>
    sim.run('a', async (store) => {
      await sleep(86_400_000);
      await persist(() => store.set('cached', 1, { ttlMs: 365 * 86_400_000 }));
      await sleep(86_400_000);
      await persist(() => store.get('setting'));
    }),
  );

  t.is(total(faults), 14);
});

test('a client pause can last long enough for another client to write an hour later', async (t) => {
  const append = (name: string) => async (store) => {
    await store.set('log', [...((await store.get('log')) ?? []), name]);
  };
  const error = await failureOf({ seeds: 10, retry: true, shrink: false }, async (sim) => {
    const late = sleep(3_600_000).then(() => sim.run('b', append('b')));
    await Promise.all([sim.run('a', append('a')), late]);
    assert.equal((await sim.cluster.get<string[]>('log')).length, 2);
  });

  t.regex(error.faults.join(), /client 'a' is paused \(for .* (minutes|hours)\)/);
});

test("faults: 'all' crashes clients, but faults: 'default' does not @slow", async (t) => {
  async function transfer(sim: Sim) {
    const move = (store) => store.increment('ann', -10).then(() => store.increment('bob', 10));
    await sim.run('bank', move).catch(ignore);
    const [ann = 0, bob = 0] = await sim.cluster.getMany<number>(['ann', 'bob']);
    assert.equal(ann + bob, 0);
  }

  const error = await failureOf({ seeds: 3, retry: true, faults: 'all' }, transfer);
  const { faults } = await simulate({ seeds: 20, retry: true, faults: 'default' }, transfer);

  t.regex(error.faults.join(), /^at \d+ ms: client 'bank' crashes$/);
  t.false('client-crash' in faults);
});

test('a client can crash between the callback of a transaction and its commit', async (t) => {
  const error = await failureOf({ seeds: 3, faults: ['client-crash'] }, async (sim) => {
    let mails = 0;
    const book = (store) =>
      store.transaction((tx) => {
        mails += 1;
        tx.set('booked', 1);
      });
    await sim.run('shop', book).catch(ignore);
    assert.equal(mails, (await sim.cluster.get('booked')) ?? 0);
  });

  t.like(error.cause, { actual: 1, expected: 0 });
});

test('a run in which no fault reaches a call fails, unless faults are turned off', async (t) => {
  const read = (sim: Sim) => sim.run('a', (store) => store.get('k'));

  const idle = await failureOf({ seeds: 2 }, () => sleep(5));
  const unfit = await failureOf({ seeds: 2, faults: ['lost-reply'] }, read);
  const single = await failureOf({ seed: 9, faults: ['lost-reply'] }, read);

  t.regex(idle.message, /^No random fault reached a store call in 2 seeds.*made no store call/);
  for (const { message } of [unfit, single]) t.regex(message, /do not apply to the test's calls/);
  t.like(await simulate({ seeds: 2, faults: 'none' }, read), { seeds: 2 });
});

test('with seeds: 1, a fault still reaches a call if the test reads the clock, although clock skew is then a likely choice', async (t) => {
  const { coverage } = await simulate({ seeds: 1, retry: true }, (sim) =>
    sim.run('a', (store) => store.set('seen', Date.now())),
  );

  t.deepEqual(coverage.unreached, []);
});

test('calls made through sim.cluster get no client faults, even on a source line that a client also runs', async (t) => {
  const save = (store) => store.set('k', 1);

  const { faults } = await simulate({ seeds: 12, faults: ['client-crash'] }, async (sim) => {
    const saving = sleep(Math.random() * 10).then(() => sim.run('a', save).catch(ignore));
    await sleep(Math.random() * 10);
    await Promise.all([save(sim.cluster), saving]);
  });

  t.true(faults['client-crash'] > 0);
});

test('a failure in the initial run without faults is reported even if the requested seed passes', async (t) => {
  const error = await failureOf({ seed: 2 }, async (sim) => {
    await greet(sim);
    assert.notEqual(sim.seed, 1);
  });

  t.like(error, { seed: 1, faults: [] });
});

test.serial('printCoverage lists the calls, and marks those that no fault reached', async (t) => {
  const printed: string[] = [];
  const { log } = console;
  console.log = (text) => printed.push(text);
  t.teardown(() => Object.assign(console, { log }));

  const options = { seeds: 2, faults: ['lost-reply'], printCoverage: true } as const;
  const { coverage } = await simulate(options, greet);

  t.deepEqual(coverage.unreached, [coverage.calls[1]]);
  t.deepEqual(printed[0].replace(/ at \S+,/g, ',').split('\n'), [
    'In 2 seeds, faults reached 1 of 2 places where the test calls the store:',
    "  set('greeting'), 3 calls",
    '    reply-lost 2',
    "  get('greeting'), 3 calls",
    '    no fault reached this call',
  ]);
});
