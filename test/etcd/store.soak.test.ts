/**
 * Tests a store on a real three-member etcd. It runs the API tests that every kind of store must
 * pass (test/api/suite/), once with the default options and once with the JSON codec and
 * without `exactlyOnce`.
 */

import { systemClock } from '../../src/base/time/clock.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { testStore } from '../api/suite.ts';
import { etcdOfFile, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile();
const supports = { peek: false, namedWrites: false, ttlMsMin: 2_000, clock: systemClock };
/** The last of 200 transactions waits for all others, also on a slow disk. */
const patient = { requestTimeoutMs: 60_000 };

// The idempotency key of a write takes a revision, and one of the checks.
testStore('etcd', {
  open: async () => await openEtcdStore(urlOf(await etcd()), patient),
  supports: {
    ...supports,
    anyValue: true,
    visibleRevisions: false,
    operationsMax: 127,
    writesMax: 128,
  },
  register: withEtcd,
});

testStore('etcd, json, without exactlyOnce', {
  open: async () => {
    return await openEtcdStore(urlOf(await etcd()), {
      ...patient,
      codec: 'json',
      exactlyOnce: false,
    });
  },
  supports: { ...supports, anyValue: false, visibleRevisions: true, operationsMax: 128 },
  register: withEtcd,
});
