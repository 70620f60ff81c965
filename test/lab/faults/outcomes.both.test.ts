/**
 * Tests that failed writes report the correct outcome, on an embedded cluster and on etcd. The
 * `outcomes` workload makes calls fail and asks `error.settle()` what happened, and the
 * linearizability checker then verifies those results.
 */
import type { ExecutionContext } from 'ava';
import type { Store } from '../../../src/api/store.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { openClient } from '../../../src/client/port.ts';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { openEtcdStore } from '../../../src/etcd/store.ts';
import type { HistoryEvent } from '../../../src/lab/check/event.ts';
import { checkHistory } from '../../../src/lab/check/history-check.ts';
import { fullLabelOf } from '../../../src/lab/check/label.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { HistoryRecorder } from '../../../src/lab/faults/recorder.ts';
import { needsOf } from '../../../src/lab/faults/workload.ts';
import { etcdOfFile, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { trials } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';

/** A run continues until it has recorded this many results of `settle()`. */
const claimsMin = trials(12, 1_000);

/** Runs the workload with four logical clients per store. The stores must be empty. */
async function check(t: ExecutionContext, stores: readonly Store[]): Promise<void> {
  const events: HistoryEvent[] = [];
  let claims = 0;
  const recorder = new HistoryRecorder({
    stores: stores.flatMap((store) => new Array(4).fill(store)),
    workload: 'outcomes',
    seed: 1,
    clock: systemClock,
    get endMs() {
      return claims < claimsMin ? Number.POSITIVE_INFINITY : 0;
    },
    signal: new AbortController().signal,
    onEvent: (event) => {
      events.push(event);
      if (event.isSettled) claims += 1;
    },
  });

  await Promise.all([recorder.observe(), recorder.run().then(() => recorder.finish())]);

  const { verdict, keys } = await checkHistory(operationsOf(events));
  t.is(verdict, 'linearizable', `${keys[0]?.stuck.map(fullLabelOf)}: ${keys[0]?.reason}`);
  await t.notThrowsAsync(async () =>
    (await stores[0]?.lock('~0', { timeoutMs: 30_000 }))?.release(),
  );
}

sized(
  'an embedded cluster reports correct outcomes for calls that throw, time out or are aborted @slow',
  async (t) => {
    await using cluster = await createCluster(needsOf('outcomes').cluster);
    await using one = await openClient(await cluster.port());
    await using other = await openClient(await cluster.port());
    // A write has to take longer than the shortest time limits.
    cluster.link({ delayMs: 1 });

    await check(t, [one, other]);
  },
);

const etcd = etcdOfFile();

soakWithEtcd(
  'a store on etcd reports correct outcomes, with and without exactlyOnce',
  async (t) => {
    const url = urlOf(await etcd());
    await using exact = await openEtcdStore(url);
    await using plain = await openEtcdStore(url, { exactlyOnce: false });

    await check(t, [exact, plain]);
  },
);
