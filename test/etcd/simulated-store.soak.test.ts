/** The suite of every store passes on the simulated etcd, as it does on a real one. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { VirtualTime } from '../../src/lab/sim/virtual-time.js';
import { Prng } from '../../src/prng.js';
import { testStore } from '../store/suite.js';
import { SimulatedClient } from './simulated/client.js';
import { SimulatedEtcd } from './simulated/etcd.js';

for (const [name, weak, options] of [
  ['simulated etcd 3.4', { unlistedShare: 0.5 }, {}],
  [
    'simulated etcd 3.7, json, exactly once',
    { hidesLeases: true },
    { codec: 'json', exactlyOnce: true },
  ],
] as const) {
  const clock = new VirtualTime();
  const prng = new Prng(1);
  const etcd = new SimulatedEtcd(clock, prng, weak);
  const client = new SimulatedClient(etcd, { clock, prng, latencyMsMax: 1 });
  const isPlain = options.exactlyOnce === undefined;
  testStore(name, {
    open: () => client.open({ ...options, requestTimeoutMs: 60_000 }),
    supports: {
      ...{ peek: false, namedWrites: false, ttlMsMin: 2_000, clock },
      ...{ anyValue: isPlain, visibleRevisions: isPlain, operationsMax: isPlain ? 128 : 127 },
    },
    register: (title, check) =>
      test.serial(title, async (t) => {
        let isOver = false;
        const checking = check(t).finally(() => {
          isOver = true;
        });
        checking.catch(() => {});
        for (await nextTurn(); !isOver; await nextTurn()) clock.runNext();
        await checking;
      }),
  });
}
