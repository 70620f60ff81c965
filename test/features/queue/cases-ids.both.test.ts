/**
 * Tests deduplication by job id and debouncing with `replace`, with cases from the tests and bug
 * reports of other queues. Titles name the source of a case. `add()` ignores a job whose id is in
 * use, unless `replace` is set. `keepMs` keeps a completed job, and so its id, for that long.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError } from '../../../src/features/queue/index.ts';
import { soak } from '../../support/soak.ts';
import { endOf, hourMs, kept, peakOf, settle, staged, upTo } from './cases.ts';
import { gate, none, untilAbort } from './helpers.ts';

const replacing = { id: 'x', replace: true };

soak(
  "a completed job's id can be reused after keepMs, even if no worker is running (BullMQ 1799)",
  staged(async (t, { queue, work }) => {
    const worker = await work('a');
    await queue.add('first', { id: 'x', keepMs: 60_000 });
    await queue.result('x');
    await worker.close();

    await sleep(58_000);
    t.like(await queue.add('early', { id: 'x' }), { added: false });
    await sleep(4_000);

    t.like(await queue.add('second', { id: 'x' }), { added: true });
    t.deepEqual((await queue.jobs('completed')).jobs, []);
  }),
);

for (const way of ['remove', 'replace']) {
  soak(
    `if a completed job's id is reused through ${way}, the old job's expiry does not free the id (BullMQ 3232)`,
    staged(async (t, { queue, work }) => {
      await work('a');
      await queue.add('first', { id: 'x', keepMs: 10_000 });
      await queue.result('x');

      if (way === 'remove') t.true(await queue.remove('x'));
      await queue.add('second', { id: 'x', delayMs: hourMs, replace: way === 'replace' });
      t.deepEqual((await queue.jobs('completed')).jobs, []);
      await sleep(30_000);

      t.like(await queue.add('third', { id: 'x' }), { added: false });
      t.like(await queue.job('x'), { data: 'second', state: 'delayed' });
    }),
  );
}

soak(
  'each replace restarts the delay, so a burst of replacements runs once, after the last (BullMQ 3250)',
  staged(async (t, { queue, work, runs, drained }) => {
    await work('a');
    let lastMs: number;

    for (const version of upTo(10)) {
      await sleep(4_000);
      lastMs = Date.now();
      await queue.add(version, { ...replacing, delayMs: 5_000 });
    }
    await drained();

    t.like(runs, [{ data: 9 }]);
    t.true(runs[0].at - lastMs >= 5_000);
  }),
);

const ends = {
  returns: ({ end }) => end.open(() => 'old'),
  finishes: ({ end }) => end.open((job) => job.finish(() => 'old')),
  throws: ({ end }) => end.open(() => Promise.reject(new Error('old'))),
  'fails permanently': ({ end }) => end.open(() => Promise.reject(new PermanentError('old'))),
  snoozes: ({ end }) => end.open((job) => job.snooze(hourMs)),
  'snoozes for 0 ms': ({ end }) => end.open((job) => job.snooze(0)),
  'times out': () => sleep(60_000),
  'dies with its worker': ({ sim }) => sim.crash('a'),
  'is aborted by worker.close()': ({ worker }) => worker.close({ timeoutMs: 1 }),
};

for (const [how, cause] of Object.entries(ends)) {
  soak(
    `if a running job is replaced twice and ${how}, only the last replacement runs next (pg-boss 367, BullMQ 4311)`,
    staged(async (t, { sim, queue, work, runs, ran, drained }) => {
      const end = gate();
      const handler = (job) => (job.data === 'old' ? end.then((code) => code(job)) : job.data);
      await queue.add('old', { ...kept, id: 'x', timeoutMs: 60_000, backoffMs: 0 });
      const worker = await work('a', handler, { leaseTtlMs: 1_000, concurrency: 2 });
      await settle();
      await work('b', handler);
      const early = endOf(queue.result('x'));

      for (const data of ['skipped', 'new']) await queue.add(data, { ...replacing, ...kept });
      t.like(await queue.add('duplicate', { id: 'x' }), { added: false });
      await settle();
      t.deepEqual([ran(), await queue.counts()], [['old'], { ...none, waiting: 1, active: 1 }]);
      t.like(await queue.job('x'), { data: 'old', state: 'active' });
      const late = endOf(queue.result('x'));
      await cause({ sim, end, worker });
      await drained();

      t.deepEqual([await early, await late, ran()], ['new', 'new', ['old', 'new']]);
      t.deepEqual([runs[1].attempt, await queue.counts()], [1, none]);
      t.is((await queue.jobs('completed')).jobs.length, 1);
      t.true(await queue.remove('x'));
      t.like(await queue.add('free', { id: 'x' }), { added: true });
    }),
  );
}

soak(
  "the replacement of a running job keeps its own delay, priority and group (BullMQ's tests)",
  staged(async (t, { queue, work, runs, drained }) => {
    await queue.add('old', { id: 'x', group: 'g' });
    await queue.add('behind the old', { group: 'g' });
    await work('a', ({ data }) => data === 'old' && sleep(5_000));
    await settle();

    const addedMs = Date.now();
    await queue.add('new', { ...replacing, delayMs: 60_000, priority: 4, group: 'h' });
    await sleep(10_000);
    t.like(await queue.job('x'), { data: 'new', state: 'delayed', priority: 4, group: 'h' });
    await drained();

    t.like(runs, [{ data: 'old' }, { data: 'behind the old' }, { data: 'new' }]);
    t.true(runs[2].at - addedMs >= 60_000 && runs[2].at - addedMs < 61_000);
  }),
);

soak(
  'replacing a failed job, or a job in backoff, starts again at attempt 1',
  staged(async (t, { queue, work, runs }) => {
    await work('a', ({ data }) => data === 'old' && Promise.reject(new Error('no')));

    for (const attemptsMax of [1, 2]) {
      await queue.add('old', { id: 'x', attemptsMax, backoffMs: hourMs });
      await settle();
      await queue.add('new', replacing);
      await settle();
      t.like(runs.at(-1), { data: 'new', attempt: 1 });
      t.deepEqual(await queue.counts(), none);
    }
  }),
);

soak(
  'cancel() deletes a running job and its replacement, while remove() deletes neither',
  staged(async (t, { queue, work, ran }) => {
    await queue.add('old', { id: 'x' });
    await work('a', untilAbort);
    await settle();
    await queue.add('new', { ...replacing, ...kept });
    const result = endOf(queue.result('x'));

    t.false(await queue.remove('x'));
    t.deepEqual(await queue.counts(), { ...none, waiting: 1, active: 1 });
    t.true(await queue.cancel('x'));
    await settle();

    t.deepEqual([await result, ran(), await queue.counts()], ['RAFT_NO_JOB', ['old'], none]);
  }),
);

soak(
  'the last of several concurrent or transactional replacements wins, and a rolled-back one has no effect',
  staged(async (t, { queue, store }) => {
    const added = await Promise.all(upTo(5).map((version) => queue.add(version, replacing)));
    t.deepEqual(added, Array(5).fill({ id: 'x', added: true }));
    t.like(await queue.job('x'), { data: 4 });

    await store.transaction(async (tx) => {
      for (const data of ['a', 'b']) await queue.add(data, { ...replacing, tx });
    });
    const undone = store.transaction(async (tx) => {
      await queue.add('undone', { ...replacing, tx });
      throw new Error('undone');
    });
    await endOf(undone);

    t.like(await queue.job('x'), { data: 'b' });
    t.deepEqual(await queue.counts(), { ...none, waiting: 1 });
  }),
);

soak(
  'a job can add a follow-up job with the same id in finish(), even with keepMs and a group',
  staged(async (t, { queue, work, ran, drained }) => {
    const options = { ...kept, id: 'x', group: 'g' };
    await queue.add(0, options);

    await work(
      'a',
      async ({ data, finish }, own) => {
        await finish((tx) => data < 3 && own.add(data + 1, { ...options, tx }).then(() => {}));
        return await sleep(100, `result ${data}`);
      },
      { concurrency: 4 },
    );
    await drained();
    await settle();

    t.deepEqual([ran(), await queue.result('x')], [upTo(4), 'result 3']);
  }),
);

soak(
  'when three processes keep replacing a job, its runs never overlap and the last version runs',
  staged(async (t, { on, queue, work, runs, ran, drained }) => {
    const names = ['a', 'b', 'c'];
    for (const name of names) await work(name, () => sleep(15), { concurrency: 2 });
    const update = async (own, store) => {
      for (const round of upTo(20)) {
        await store.transaction(async (tx) => {
          const version = ((await tx.get('version')) ?? 0) + 1;
          tx.set('version', version);
          await own.add(version, { ...replacing, tx });
        });
        await sleep(3 * round);
      }
    };

    await Promise.all(names.map((name) => on(name, update)));
    await drained();

    t.deepEqual([peakOf(runs), ran().at(-1), await queue.counts()], [1, 60, none]);
    t.deepEqual(
      ran(),
      [...new Set(ran())].sort((a, b) => a - b),
    );
  }),
);
