/**
 * One member of a real etcd is a store, behind a proxy that answers as version 3.7 does.
 * `store.soak.test.ts` runs the suite on three members, without a proxy.
 */

import { systemClock } from '../../src/base/time/clock.js';
import { openEtcdStore } from '../../src/etcd/store.js';
import { testStore } from '../api/suite.js';
import { etcdOfFile, quickEtcd, withEtcd } from './members.js';
import { newestOfFile } from './newest-version.js';

const newest = newestOfFile(etcdOfFile(quickEtcd));

testStore('one etcd', {
  // The last of 200 transactions waits for all others.
  open: async () => await openEtcdStore((await newest()).url, { requestTimeoutMs: 60_000 }),
  supports: {
    peek: false,
    namedWrites: false,
    anyValue: true,
    visibleRevisions: true,
    operationsMax: 128,
    ttlMsMin: 1_000,
    clock: systemClock,
  },
  register: withEtcd,
});
