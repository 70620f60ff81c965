/**
 * Tests the queue's guarantees on a real etcd when its leader is killed, workers are lost, or it
 * runs out of space. `job.finish()` commits a handler's writes together with the job's completion.
 * The queue's job counts are spread over several counter keys, so that transactions don't conflict.
 */

import { openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { ask, quickEtcd, urlOf, withEtcd } from '../../etcd/members.ts';
import { trials } from '../../support/seeds.ts';
import { until } from '../../support/until.ts';
import { etcdOf } from './fixtures/etcd.ts';
import { Fleet } from './fixtures/fleet.ts';
import { drained, gate, none } from './helpers.ts';

const three = {
  size: 3,
  flags: ['--heartbeat-interval=50', '--election-timeout=500', '--pre-vote'],
};
const small = { size: 1, flags: [...quickEtcd.flags, '--quota-backend-bytes=2000000'] };
const leaseTtlMs = 2_000;

for (const retry of [false, true]) {
  const title = `no job is lost, and each finish() commits once, under etcd faults (retry: ${retry})`;
  withEtcd(title, async (t) => {
    const etcd = await etcdOf(t, three);
    const fleet = new Fleet(t, [urlOf(etcd), { retry }], { concurrency: 4, leaseTtlMs });
    const start = () => fleet.start('work', 'declare', 'sell');
    const members = await Promise.all([start(), start()]);

    for (let round = 0; round < trials(1, 10); round += 1) {
      await fleet.progress(members);
      const { port } = await etcd.leader();
      await etcd.kill(port);
      await fleet.progress(members);
      await etcd.restart(port);

      await fleet.kill(members.shift());
      members.push(await start());
      await fleet.progress(members);

      const [frozen, other] = members;
      frozen.child.kill('SIGSTOP');
      await fleet.ask(other, 'workerLeaves', frozen.child.pid);
      frozen.child.kill('SIGCONT');
    }

    await fleet.progress(members);
    await fleet.checkBooks(t, members[0]);
  });
}

withEtcd(
  'a worker that is frozen until its lease expires cannot finish its job, but runs new jobs afterwards',
  async (t) => {
    const fleet = new Fleet(t, [urlOf(await etcdOf(t)), { requestTimeoutMs: 60_000 }], {
      leaseTtlMs,
    });
    const [frozen, heir] = await Promise.all([fleet.start('work'), fleet.start()]);
    await fleet.ask(heir, 'add', { kind: 'hold', name: 'held' }, { attemptsMax: 100 });
    await fleet.heard({ event: 'started' });

    frozen.child.kill('SIGSTOP');
    await fleet.ask(heir, 'work', { leaseTtlMs: 600_000 });
    await fleet.heard({ event: 'started', by: heir });
    // The worker reads this message when it resumes, possibly before it notices the lost lease.
    const releasing = fleet.ask(frozen, 'release');
    frozen.child.kill('SIGCONT');
    await releasing;

    const ends = () => ['refused', 'finished'].flatMap((event) => fleet.all({ event }));
    await fleet.until(() => ends().length > 0);
    t.like(ends(), [{ event: 'refused', code: 'RAFT_LEASE_ENDED', isAborted: true }]);
    await fleet.heard({ event: 'error', code: 'RAFT_LEASE_ENDED', by: frozen });
    // The second worker's only slot is busy, so the first worker must run this job.
    await fleet.ask(heir, 'add', { name: 'next' });
    await fleet.heard({ event: 'finished', key: 'sent/next', by: frozen });
    await fleet.ask(heir, 'release');
    t.like(await fleet.ask(heir, 'closeBooks'), { sent: { held: 1, next: 1 }, counts: none });
  },
);

withEtcd(
  'workers report RAFT_OVERLOADED when etcd is full, and continue once space is freed',
  async (t) => {
    const etcd = await etcdOf(t, small);
    await using store = await openStore(urlOf(etcd), { requestTimeoutMs: 60_000 });
    const queue = openQueue(store, 'q');
    const numbers = Array.from({ length: 20 }, (_, at) => at);
    await queue.addMany(numbers, { attemptsMax: 100, backoffMs: 1 });
    const [started, full] = [gate(), gate()];
    const handler = async (job) => {
      started.open();
      await full;
      await job.finish((tx) => tx.increment(`sent/${job.data}`));
    };
    const codes = [new Set(), new Set()];
    const work = (at: number) =>
      queue.work(handler, { concurrency: 2 }).on('error', ({ code }) => codes[at].add(code));
    await using _early = work(0);
    await started;

    await t.throwsAsync(
      async () => {
        for (let at = 0; ; at += 1) await store.set(`log/${at}`, new Uint8Array(20_000));
      },
      { code: 'RAFT_OVERLOADED' },
    );
    await using _late = work(1);
    full.open();
    await until(() => codes.every((one) => one.has('RAFT_OVERLOADED')));
    await t.throwsAsync(queue.add(-1), { code: 'RAFT_OVERLOADED' });

    const { revision } = await store.delete({ prefix: 'log/' });
    await store.compact(revision);
    await ask(etcd, 'maintenance/defragment', {});
    const { header } = await ask(etcd, 'maintenance/status', {});
    const alarm = { action: 'DEACTIVATE', alarm: 'NOSPACE', memberID: header.member_id };
    await ask(etcd, 'maintenance/alarm', alarm);
    await drained(queue);

    const sent = await store.getMany(numbers.map((number) => `sent/${number}`));
    t.deepEqual([sent, await queue.counts()], [numbers.map(() => 1), none]);
  },
);

withEtcd(
  'concurrent transactions that add or finish jobs write distinct counter keys, which are merged later',
  async (t) => {
    await using store = await openStore(urlOf(await etcdOf(t)), { requestTimeoutMs: 60_000 });
    const queue = openQueue(store, 'q');
    const prefix = 'balsa-queue/v1/q/meta/';
    const count = 300;
    const { revision: since } = await store.atomic().commit();
    const add = (data) => store.transaction((tx) => queue.add(data, { tx }));
    await Promise.all(Array.from({ length: count }, (_, data) => add(data)));
    // One transaction shares its counters among its calls, or it would have too many writes.
    await store.transaction((tx) =>
      Promise.all(Array.from({ length: 100 }, () => queue.add(0, { tx }))),
    );
    t.deepEqual(await queue.counts(), { ...none, waiting: count + 100 });
    const finish = (job) => job.finish((tx) => tx.set(`done/${job.id}`, true));
    await using _ = queue.work(finish, { concurrency: 100 });
    await drained(queue);

    const written = new Set();
    let commits = 0;
    for await (const { changes } of store.watch({ gte: 'balsa-queue/' }, { since })) {
      const keys = changes.filter(({ type }) => type === 'set').map(({ key }) => key);
      if (!keys.some((key) => /^done|q\/waiting/.test(key))) continue;
      for (const key of keys) if (key.startsWith(prefix)) written.add(key);
      if (++commits === 2 * count + 101) break;
    }
    t.is(written.size, commits);
    t.like(await queue.metrics(), { completedTotal: count + 100 });
    await until(async () => (await add(0)) && (await store.count({ prefix })) < 100);
  },
);
