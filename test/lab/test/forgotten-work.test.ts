/**
 * Tests that `simulate()` fails a test that forgets to await some work, but accepts deliberate
 * background work. A "run" is a call of `sim.run()`.
 */
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import type { Client } from '../../../src/index.ts';
import { type SimulatedTest, simulate } from '../../../src/lab/test/index.ts';
import { failureOf } from './programs.ts';

async function save(store: Client): Promise<void> {
  await store.set('a', 1);
  await sleep(3_600_000);
  await store.set('b', 2);
}

async function beat(store: Client): Promise<never> {
  for (;;) {
    await store.set('alive', true, { ttlMs: 3_000 });
    await sleep(1_000);
  }
}

async function update(store: Client, key = 'a'): Promise<void> {
  for (let count = 0; count < 10; count += 1) await store.set(key, count);
}

/** Runs `work` and then reads a key, so that forgotten work did not begin at the last instant. */
const beforeRead =
  (work: SimulatedTest): SimulatedTest =>
  async (sim) => {
    await work(sim);
    await sim.cluster.get('a');
  };

const inShop =
  (work: (store: Client) => unknown): SimulatedTest =>
  (sim) =>
    sim.run('shop', work);
const line = String.raw`\(at forgotten-work\.test\.\w+:\d+\)`;
const ofRun = `The sim.run\\(\\) of client 'shop' ${line} was still running`;
const ofCall = (call: string) => `Client 'shop' had called ${call}\\(.*${line}, which was still`;

const wrong: Record<string, [message: string, SimulatedTest]> = {
  'a run': [ofRun, (sim) => void sim.run('shop', save)],
  'a run that throws': [
    ofRun,
    (sim) =>
      void sim.run('shop', (store) => store.get('k').then(() => Promise.reject(new Error()))),
  ],
  'runs in Promise.all': [ofRun, (sim) => void Promise.all([sim.run('shop', save)])],
  'a run in an async callback, before a read': [
    ofRun,
    async (sim) => {
      ['shop'].forEach(async (name) => await sim.run(name, save));
      await sim.cluster.get('a');
    },
  ],
  'a run while a worker is active': [
    ofRun,
    (sim) => void [sim.run('worker', beat), sim.run('shop', () => sleep(5_000))],
  ],
  'a write': [ofCall('set'), inShop((store) => void store.set('k', 1))],
  'a write while a heartbeat is active': [
    ofCall('delete'),
    inShop((store) => void [beat(store), store.delete('k')]),
  ],
  'a commit': [ofCall('commit'), inShop((store) => void store.atomic().set('k', 1).commit())],
  'a transaction, before a short sleep': [
    ofCall('transaction'),
    inShop(async (store) => {
      void store.transaction(() => sleep(100));
      await sleep(10);
    }),
  ],
  'an async function': [ofCall('set'), inShop((store) => void save(store))],
  'an async function, before a read': [
    ofCall('set'),
    beforeRead(inShop((store) => void update(store))),
  ],
  'the callbacks of forEach, before a read': [
    ofCall('set'),
    beforeRead(inShop((store) => ['a', 'b'].forEach(async (key) => await update(store, key)))),
  ],
  'the results of map, before a read': [
    ofRun,
    beforeRead((sim) => ['shop'].map(async (name) => sim.run(name, save))),
  ],
  'a Promise.all, before a read': [
    ofRun,
    beforeRead((sim) => void Promise.all([sim.run('shop', save)])),
  ],
  'a then() chain, before a read': [
    ofRun,
    beforeRead((sim) => void sim.run('shop', save).then(() => 'checked')),
  ],
  'a then() chain that throws, on an async function': [
    ofCall('set'),
    inShop((store) => void update(store).then(() => Promise.reject(new Error()))),
  ],
  'withLock, before a read': [
    ofCall('(lock|set)'),
    beforeRead(inShop((store) => void store.withLock('x', () => update(store)))),
  ],
  'a loop over entries': [
    ofCall('entries'),
    inShop((store) => {
      void (async () => {
        for await (const _ of store.entries({ prefix: 'a' }));
      })();
    }),
  ],
  'queue.add()': [ofCall('jobs.add'), inShop((store) => void openQueue(store, 'jobs').add(1))],
  'a cache write': [
    ofCall('pages.set'),
    inShop((store) => void openCache(store, 'pages', { bytesMax: 2 ** 20 }).set('k', 1)),
  ],
  "the test's own write": [
    `The test had called set.*${line}`,
    (sim) => void sim.cluster.set('k', 1),
  ],
};

for (const [title, [message, run]] of Object.entries(wrong)) {
  test(`forgetting to await ${title} fails the test, and the error names the source line`, async (t) => {
    const error = await failureOf({ seeds: 3, size: 1, faults: 'none' }, run);

    t.is(error.cause.code, 'RAFT_SIMULATION_STUCK');
    t.regex(error.message, new RegExp(message));
    t.notRegex(error.message, /not deterministic|client 'worker'|'alive'/);
  });
}

const correct: Record<string, SimulatedTest> = {
  'a heartbeat in a run': (sim) => void sim.run('a', beat),
  'a heartbeat that outlives its run': inShop((store) => void beat(store)),
  'an interval that fires as the test ends': inShop(async (store) => {
    const timer = setInterval(() => store.set('alive', true), 1_000);
    await sleep(1_000);
    clearInterval(timer);
  }),
  'a watch': (sim) =>
    void sim.run('a', async (store) => {
      for await (const _ of store.watch('k')) await store.increment('seen');
    }),
  'a queue worker': async (sim) => {
    const events = new EventEmitter();
    const started = once(events, 'start');
    await sim.run('worker', (store) => {
      const worker = openQueue(store, 'jobs').work(async () => {
        events.emit('start');
        await store.set('done', true);
      });
      worker.on('error', () => {});
    });
    await sim.run('shop', (store) => openQueue(store, 'jobs').add(1, { attemptsMax: 100 }));
    await started;
  },
  'a crashed client': (sim) => {
    void sim.run('a', save);
    sim.crash('a');
  },
  'a paused client': (sim) => {
    void sim.run('a', save);
    sim.pause('a', { forMs: 100 });
  },
  'a run that loses a race': (sim) => Promise.race([sim.run('a', save), sleep(1)]),
  'a function that loses a race': inShop((store) => Promise.race([save(store), sleep(1)])),
  'a run in a function that loses a race': (sim) =>
    Promise.race([(async () => await sim.run('a', save))(), sleep(1)]),
  'a function that loses a race between two calls': inShop((store) =>
    Promise.race([update(store), store.get('k')]),
  ),
  'a function that times out': inShop(
    (store) =>
      new Promise((resolve, reject) => {
        const timer = setTimeout(resolve, 1);
        void update(store)
          .then(resolve, reject)
          .finally(() => clearTimeout(timer));
      }),
  ),
  'a function with a catch': inShop((store) => void update(store).catch(() => {})),
  'a run with a catch': (sim) => void sim.run('a', update).catch(() => {}),
  'a write with a then and a catch': inShop(
    (store) => void store.set('k', 1).then(String).catch(String),
  ),
  'one iteration of an async interval': inShop(async (store) => {
    const timer = setInterval(() => update(store), 1_000);
    await sleep(1_001);
    clearInterval(timer);
  }),
  ...Object.fromEntries(
    [50, 0.1].map((afterMs): [string, SimulatedTest] => [
      `a polling worker that is told to stop ${afterMs} ms into a round`,
      async (sim) => {
        const events = new EventEmitter();
        let isOn = true;
        void sim.run('a', async (store) => {
          for (let round = 0; isOn; round += 1) {
            events.emit(`round ${round}`);
            await store.set('seen', (await store.get('job')) ?? 0);
            await sleep(100);
          }
        });
        await once(events, 'round 2');
        await (afterMs < 1 ? new Promise(setImmediate) : sleep(afterMs));
        isOn = false;
      },
    ]),
  ),
  'a wait for a lock that stays held': async (sim) => {
    await sim.cluster.lock('x');
    void sim.run('a', (store) => store.lock('x'));
  },
  'a write with a catch': inShop((store) => void store.set('k', 1).catch(() => {})),
  'a write that only a fault can keep pending': async (sim) => {
    await sim.run('a', (store) => void store.set('k', 1));
    await sleep(500);
  },
};

for (const [title, run] of Object.entries(correct)) {
  test(`${title} may be left unfinished without failing the test`, async (t) => {
    t.like(await simulate({ seeds: 8, retry: true }, run), { seeds: 8 });
  });
}
