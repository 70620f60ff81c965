/**
 * Tests a store on a single real etcd member, behind a proxy that responds like etcd 3.7. It runs
 * the API tests that every kind of store must pass (test/api/suite/). `store.soak.test.ts` runs the
 * same tests on three members, without a proxy.
 */

import { systemClock } from '../../src/base/time/clock.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { testStore } from '../api/suite.ts';
import { etcdOfFile, quickEtcd, withEtcd } from './members.ts';
import { newestOfFile } from './newest-version.ts';

const newest = newestOfFile(etcdOfFile(quickEtcd));

testStore('one etcd', {
  // The last of 200 transactions waits for all others.
  open: async () => await openEtcdStore((await newest()).url, { requestTimeoutMs: 60_000 }),
  supports: {
    peek: false,
    namedWrites: false,
    anyValue: true,
    visibleRevisions: false,
    operationsMax: 127,
    writesMax: 128,
    ttlMsMin: 1_000,
    clock: systemClock,
  },
  register: withEtcd,
});
