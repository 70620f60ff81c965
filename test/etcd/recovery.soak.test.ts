/**
 * Tests that open-loop clients recover on a real etcd after an outage that outlasts their timeout.
 * All workloads run at the same time, on stores with each of the three retry settings.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { OpenLoop, workloads } from '../support/open-loop.ts';
import { until } from '../support/until.ts';
import { etcdOfFile, quickEtcd, withEtcd } from './members.ts';
import { Balancer } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const settings = [{}, { retry: true }, { exactlyOnce: false }];
/** Longer than the default timeout, and than a workload's wait for a lock. */
const outageMs = 6_500;
/** A client has recovered when this many of its calls have succeeded in a row. */
const streak = 6;

/** Each outage resolves when it has healed. */
const outages = {
  'is killed and restarted': async ({ members }) => {
    const { port } = await members.leader();
    await members.kill(port);
    await sleep(outageMs);
    await members.restart(port);
  },
  'is paused': async ({ members }) => {
    const [processId] = members.processIds;
    process.kill(processId, 'SIGSTOP');
    await sleep(outageMs);
    process.kill(processId, 'SIGCONT');
  },
  'is behind a connection that silently drops everything': async ({ balancer }) => {
    const heal = balancer.blackHole();
    await sleep(outageMs);
    heal();
  },
};

for (const [title, outage] of Object.entries(outages)) {
  withEtcd(`open-loop clients recover after etcd ${title}`, async (t) => {
    const members = await etcd();
    const balancer = await Balancer.before(t, () => members.addresses[0]);
    const loops = new Map<string, OpenLoop>();
    await using stack = new AsyncDisposableStack();
    for (const [at, options] of settings.entries()) {
      const store = stack.use(
        await openEtcdStore(balancer.url, { ...options, prefix: `${title}${at}/` }),
      );
      for (const [name, workload] of Object.entries(workloads)) {
        // The pauses between retries last up to 100 ms.
        const gapMs = name === 'writes of one key' ? 90 : 500;
        const loop = new OpenLoop(workload(store, `${name}/`), () => gapMs);
        stack.defer(() => loop.stop());
        loops.set(`${name} with ${JSON.stringify(options)}`, loop);
      }
    }
    /** Returns the clients whose calls since `sinceMs` don't end with a streak of successes. */
    const troubled = (sinceMs: number): string[] =>
      [...loops]
        .filter(([, { calls }]) => {
          const ended = calls.filter(({ startMs, endMs }) => startMs > sinceMs && endMs);
          return ended.length < streak || ended.slice(-streak).some(({ error }) => error);
        })
        .map(([name]) => name);
    const recovered = (sinceMs: number) =>
      until(() => sleep(100).then(() => troubled(sinceMs).length === 0));
    await recovered(0);

    await outage({ members, balancer });

    const healedMs = performance.now();
    await recovered(healedMs).catch(() => {});
    t.deepEqual(troubled(healedMs), []);
    t.true(loops.get('writes of one key with {}').calls.some(({ error }) => error));
    for (const [name, { calls }] of loops) {
      const { startMs = 0, error } = calls.findLast((call) => call.error) ?? {};
      const afterMs = Math.round(startMs - healedMs);
      if (afterMs > 0) t.log(`${name}: failed ${afterMs} ms after the outage. ${error.message}`);
    }
  });
}
