/**
 * Tests the basics of `simulate()`, which runs a test many times on a simulated cluster in virtual
 * time, with different faults for each seed.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Sim, simulate } from '../../../src/lab/test/index.ts';
import { seedsOf, trials } from '../../support/seeds.ts';
import { sized, soak, test, times } from '../../support/soak.ts';
import { simulateEach } from './many-seeds.ts';
import { byHand, countOnce, failureOf, persist, twoCount } from './programs.ts';

const stateMachine = new URL('fixtures/sum-machine.ts', import.meta.url);

/** What three clients see, and when. */
function traced(traces: Map<number, string>) {
  return async (sim: Sim) => {
    const lines: string[] = [];
    const work = (name: string) =>
      sim.run(name, async (store) => {
        for (let serial = 1; serial <= 3; serial += 1) {
          await sleep(Math.random() * 5);
          lines.push(
            `${name} ${await countOnce(store, serial)} ${performance.now()} ${Date.now()}`,
          );
        }
      });
    await Promise.all(['a', 'b', 'c'].map(work));
    traces.set(sim.seed, lines.join());
  };
}

sized(
  'a correct program passes under the default faults, which do not include client crashes @slow',
  async (t) => {
    const seeds = seedsOf('simulated programs', { quick: times(20, 120), full: 600 });

    const report = await simulateEach({ seeds }, twoCount(countOnce));

    t.is(report.seeds, seeds.length);
    t.is(report.faults['client-crash'], undefined);
    t.true(Object.keys(report.faults).length >= times(3, 14));
  },
);

test('a seed runs identically alone, among others, and alongside another simulation @slow', async (t) => {
  const [among, beside, alone] = [new Map(), new Map(), new Map()];

  await Promise.all([
    simulate({ seeds: 17 }, traced(among)),
    simulate({ seeds: 17 }, traced(beside)),
  ]);
  // Seeds 15 and 17 combine several faults.
  const seeds = [17, 16, 15, 4, 2, 1];
  for (const seed of seeds) await simulate({ seed, seeds: 5 }, traced(alone));

  t.deepEqual(beside, among);
  for (const seed of seeds) t.is(alone.get(seed), among.get(seed));
  t.is(new Set(among.values()).size, 17);
});

soak('setting BALSA_SEED reproduces a failure in another process', async (t) => {
  const program = `
    import { countBlindly, failureOf, twoCount } from '${new URL('programs.ts', import.meta.url)}';
    const seeds = new Set();
    const run = twoCount(countBlindly);
    const error = await failureOf({}, (sim) => seeds.add(sim.seed) && run(sim));
    console.log(JSON.stringify({ seed: error.seed, message: error.message, seeds: seeds.size }));`;
  const run = (BALSA_SEED: string) => {
    const options = { env: { ...process.env, BALSA_SEED }, stdio: 'pipe' } as const;
    return JSON.parse(
      `${execFileSync(process.execPath, ['--input-type=module', '-e', program], options)}`,
    );
  };

  const first = run('');

  t.deepEqual(run(` ${first.seed}\r`), { ...first, seeds: 1 });
  t.throws(() => run('abc'), { message: /BALSA_SEED is 'abc'/ });
});

test('sleeping for days advances the virtual clocks and expires keys', async (t) => {
  await byHand(async (sim) => {
    await sim.cluster.set('brief', 1, { ttlMs: 3_600_000 });
    const before = [Date.now(), performance.now()] as const;

    await sleep(3_599_000);
    t.is(await sim.cluster.get('brief'), 1);
    await sleep(3 * 86_400_000);

    t.is(await sim.cluster.get('brief'), undefined);
    t.true(Date.now() - before[0] >= 3 * 86_400_000);
    t.true(performance.now() - before[1] >= 3 * 86_400_000);
    t.is(await sim.cluster.increment('n'), 1);
  });
});

test('sim.run() resolves or rejects with its callback, and provides a fresh store after one was closed', async (t) => {
  await byHand(async ({ run }) => {
    await run('a', (store) => store.close());

    t.is(await run('a', (store) => store.increment('n')), 1);
    t.is(await run('b', (store) => store.peek('n')), 1);
    t.is(await run('b', (store) => store.id), 'b');
    await t.throwsAsync(
      run('a', () => assert.fail('mine')),
      { message: 'mine' },
    );
  });
});

test('a watch starts at the current revision, even if its client last read an older one', async (t) => {
  await byHand(async ({ run, cluster }) => {
    await run('a', (store) => store.get('k'));
    await cluster.set('k', 'before');

    const changes = await run('a', (store) => store.watch('k'));
    await cluster.set('k', 'after');

    t.like((await changes.next()).value, { changes: [{ value: 'after' }] });
  });
});

sized(
  'custom state machines keep their state through faults and node restarts @slow',
  async (t) => {
    const seeds = seedsOf('simulated programs', { quick: 3, full: 100 });
    const options = { seeds, stateMachine, machines: { other: stateMachine } };
    await simulateEach(options, async (sim) => {
      await sim.run('a', async (store) => {
        for (let serial = 1; serial <= 3; serial += 1) {
          await persist(() => store.submit(serial, { once: { session: 'a', serial } }));
        }
      });
      await sim.cluster.restart('all');

      t.is(await sim.cluster.query(null), 6);
      t.is(await sim.cluster.machine('other').query(null), 0);
      await t.throwsAsync(sim.cluster.submit('throw'), { code: 'RAFT_MACHINE_FAILED' });
    });
  },
);

test('a state machine that diverges between nodes fails the seed', async (t) => {
  const error = await failureOf({ stateMachine }, async (sim) => {
    for (let count = 0; count < 17; count += 1) await sim.cluster.set('k', count);
    await sim.cluster.submit('own');
  });

  t.is(error.cause.code, 'RAFT_BROKEN_INVARIANT');
});

test('invalid options are rejected before any seed runs', async (t) => {
  const bad = [
    { seeds: 0 },
    { seeds: '200' },
    { seed: -1 },
    { sedes: 5 },
    { faults: 'some' },
    { faults: ['cutoff'] },
    { faultsExcept: ['all'] },
    { retry: 'yes' },
    { size: 10 },
    { stateMachine: './machine.js' },
    null,
  ];
  for (const options of bad) {
    const running = simulate(options as never, () => t.fail());
    await t.throwsAsync(running, { code: 'RAFT_INVALID_OPTION' }, JSON.stringify(options));
  }
  await t.throwsAsync(simulate({}, undefined as never), { code: 'RAFT_INVALID_OPTION' });
  const absent = new URL('fixtures/absent.js', import.meta.url);
  await t.throwsAsync(
    simulate({ stateMachine: absent }, () => t.fail()),
    { code: 'RAFT_MACHINE_FAILED' },
  );
});

test('sim.run() rejects empty and reserved client names, and cutOff() rejects unknown ones', async (t) => {
  await byHand(async (sim) => {
    for (const name of ['', 'n1', 'leader', 'nodes', 7]) {
      await t.throwsAsync(
        sim.run(name as never, () => t.fail()),
        { code: 'RAFT_INVALID_OPTION' },
      );
    }
    await t.throwsAsync(sim.run('a', undefined as never), { code: 'RAFT_INVALID_OPTION' });
    t.throws(() => sim.cutOff('nobody'), { code: 'RAFT_UNKNOWN_NODE' });
  });
});

test('work that a seed leaves running is stopped, and its sim object then rejects calls with RAFT_STOPPED', async (t) => {
  let rounds = 0;
  let kept!: Sim;
  await simulate({ seed: 1, faults: 'none' }, async (sim) => {
    kept = sim;
    sim.run('server', () => new Promise(() => setInterval(() => rounds++, 10))).catch(() => {});
    await sleep(105);
  });
  await byHand(() => sleep(1_000));

  t.is(rounds, 10);
  await t.throwsAsync(
    kept.run('a', () => t.fail()),
    { code: 'RAFT_STOPPED' },
  );
  await t.throwsAsync(kept.cluster.get('a'), { code: 'RAFT_STOPPED' });
  await t.throwsAsync(kept.cluster.restart('all'), { code: 'RAFT_STOPPED' });
});

soak('a correct program passes under faults on clusters of 1, 2, 4, 5 and 9 nodes', async (t) => {
  for (const size of [1, 2, 4, 5, 9]) {
    t.like(await simulate({ size, seeds: 40 }, twoCount(countOnce)), { seeds: 40 });
  }
});

soak('a seed supports 1,000 clients, and one more fails with RAFT_OVERLOADED', async (t) => {
  await simulate({ seeds: trials(1, 2) }, async (sim) => {
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => sim.run(`c ${at}`, countOnce)));

    t.is(await sim.cluster.get('n'), 1_000);
    await t.throwsAsync(
      sim.run('one more', () => t.fail()),
      { code: 'RAFT_OVERLOADED' },
    );
  });
});

soak(
  'a burst of writes completes, and a full store rejects writes but survives a restart',
  async (t) => {
    await byHand(
      async ({ cluster }) => {
        await Promise.all(Array.from({ length: 50_000 }, (_, at) => cluster.set(`k/${at}`, at)));
        const fill = async () => {
          for (let at = 0; ; at += 1) await cluster.set(`large/${at}`, new Uint8Array(500_000));
        };

        await t.throwsAsync(fill, { code: 'RAFT_OVERLOADED' });
        await cluster.restart('all');

        t.is(await cluster.count({ prefix: 'k/' }), 50_000);
      },
      { seeds: 1 },
    );
  },
);
