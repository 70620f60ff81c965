/** One member of a real etcd is a store. `store.soak.test.ts` runs the suite on three. */

import { openEtcdStore } from '../../src/etcd/store.js';
import { systemClock } from '../../src/time/clock.js';
import { testStore } from '../store/suite.js';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.js';

const etcd = etcdOfFile(quickEtcd);

testStore('one etcd', {
  // The last of 200 transactions waits for all others.
  open: async () => await openEtcdStore(urlOf(await etcd()), { requestTimeoutMs: 60_000 }),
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
