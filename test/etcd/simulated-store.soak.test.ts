/**
 * Tests a store on a simulated etcd in virtual time. It runs the API tests that every kind of store
 * must pass (test/api/suite/), which also run on a real etcd.
 */
import test from 'ava';
import { testStore } from '../api/suite.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import { smallEtcdLimits } from './simulated/small-limits.ts';

const tiny = Object.fromEntries(
  Object.entries(smallEtcdLimits).map(([name, values]) => [name, values.at(-1)]),
);
// A move handles at most one page, and the suite expects it to move all the requested keys.
delete tiny.pageBytesMax;

for (const [name, weak, options, limits] of [
  ['simulated etcd 3.4, tiny bounds', { unlistedShare: 0.5 }, {}, tiny],
  [
    'simulated etcd 3.7, json, without exactlyOnce',
    { hidesLeases: true },
    { codec: 'json', exactlyOnce: false },
    {},
  ],
] as const) {
  const etcd = new DrivenEtcd(weak);
  const client = etcd.client({ latencyMsMax: 1 }, limits);
  const isDefault = options.exactlyOnce === undefined;
  testStore(name, {
    open: () => client.open({ ...options, requestTimeoutMs: 60_000 }),
    supports: {
      ...{ peek: false, namedWrites: false, ttlMsMin: 2_000, clock: etcd.clock },
      ...{ anyValue: isDefault, visibleRevisions: !isDefault },
      ...{ operationsMax: isDefault ? 127 : 128, writesMax: 128 },
    },
    register: (title, check) => test.serial(title, (t) => etcd.until(check(t))),
    // With pages of five keys, they would take most of the time.
    ...(limits === tiny && { registerLong: () => {} }),
  });
}
