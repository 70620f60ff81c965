/**
 * Tests a client of a cluster on real worker threads, using the balsa and JSON codecs. It runs the
 * API tests that every kind of store must pass (`suite.ts`).
 */

import { systemClock } from '../../src/base/time/clock.ts';
import { connect } from '../../src/client/open-clusters.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { createCluster } from '../../src/cluster/create-cluster.ts';
import { soak, test } from '../support/soak.ts';
import { testStore } from './suite.ts';

const supports = {
  peek: true,
  visibleRevisions: true,
  namedWrites: true,
  operationsMax: 1_024,
  ttlMsMin: 50,
  clock: systemClock,
};

for (const codec of ['balsa', 'json'] as const) {
  let cluster: Promise<Cluster> | undefined;
  test.after.always(async () => (await cluster)?.close());
  testStore(`live, ${codec}`, {
    open: async () => {
      cluster ??= createCluster({ name: codec, codec, requestTimeoutMs: 60_000 });
      await cluster;
      return await connect({ name: codec });
    },
    supports: { ...supports, anyValue: codec === 'balsa' },
    registerLong: soak,
    register: codec === 'balsa' ? test.serial : soak,
  });
}
