/**
 * Tests `simulate()` on applications that use the job queue: failures must be reported in terms of
 * queue calls and jobs, and random faults should rarely use up a job's attempts. The failure page
 * is the HTML report of a failed seed.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { listQueues, openQueue } from '../../../src/features/queue/index.ts';
import { lanesOf } from '../../../src/lab/recording/lanes.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { failureOf } from './programs.ts';

const ignore = () => {};
const quickly = { faults: 'none', shrink: false };

function dataOf(page: string): string {
  return /id="data">(.*?)<\/script>/s.exec(readFileSync(page, 'utf8'))?.[1] ?? '';
}

test("the failure page lists queue calls and job attempts, but none of the queue's internal keys", async (t) => {
  const page = join(directoryOf(t), 'page.html');

  await failureOf({ ...quickly, page }, async (sim) => {
    await sim.run('a', async (store) => {
      const mails = openQueue(store, 'mails');
      await mails.schedule('digest', '0 3 1 1 *');
      await store.transaction(async (tx) => {
        tx.set('order', 7);
        await mails.add({ to: 'ann' }, { tx, id: 'm', attemptsMax: 1 });
      });
      let isDown = true;
      const worker = mails.work(async (job) => {
        if (isDown) throw new Error('no server');
        await job.finish((tx) => tx.set('sent', 1));
      });
      await once(worker, 'failed');
      isDown = false;
      await sleep(50);
      await mails.retry('m');
      await sleep(50);
      await worker.close();
      await listQueues(store);
    });
    assert.fail();
  });

  const rows = lanesOf(JSON.parse(dataOf(page)).recording.events)?.rows ?? [];
  const own = rows.filter(({ lane, kind }) => lane === 0 && kind !== 'response');
  const job = "{ to: 'ann' }, { id: 'm' }";
  t.deepEqual(
    own.map(({ text }) => text),
    [
      "mails.schedule('digest', '0 3 1 1 *')",
      "mails.add({ to: 'ann' }, { tx: '…', id: 'm', attemptsMax: 1 })",
      "transaction() [set('order', 7)]",
      `mails: attempt 1 of 1 starts: ${job}`,
      `mails: attempt 1 of 1 fails: ${job}, 'no server'`,
      `mails: a job fails permanently: ${job}`,
      "mails.retry('m')",
      `mails: attempt 1 of 1 starts: ${job}`,
      "job.finish() [set('sent', 1)]",
      `mails: attempt 1 of 1 completes: ${job}`,
      'worker.close()',
      'listQueues()',
    ],
  );
  t.regex(own[0]?.note ?? '', /^features\.both\.test\.ts:\d+, /);
  t.false(dataOf(page).includes('balsa-queue'));
});

soak('the failure message names the queue call that was rejected', async (t) => {
  const { message } = await failureOf(quickly, (sim) =>
    sim.run('a', (store) => {
      sim.cutOff('a');
      return openQueue(store, 'mails').add({ to: 'ann' });
    }),
  );

  t.regex(
    message,
    /^Seed 1 failed: Client 'a' got an error from mails\.add\({ to: 'ann' }\) \(at features\.both/,
  );
  t.notRegex(message, /balsa-queue/);
});

soak(
  'a hang is reported as waiting for a queue call, or for an internal request of the queue',
  async (t) => {
    const { message } = await failureOf({ ...quickly, stepsMax: 5_000 }, async (sim) => {
      await sim.run('idle', (store) => void openQueue(store, 'others').work(ignore));
      await sim.run('a', async (store) => {
        const mails = openQueue(store, 'mails');
        await mails.add(1);
        const worker = mails.work(() => new Promise(ignore));
        await sleep(100);
        await worker.close();
      });
    });

    t.regex(message, /^ {2}Client 'a' is waiting for worker\.close\(\) \(at features\.both/m);
    t.regex(message, /^ {2}Client 'idle' is waiting for an internal request of the queue\.$/m);
    t.notRegex(message, /balsa-queue/);
  },
);

/** A job of half a second. Its mistake: a worker that has lost the job still writes its progress. */
async function exportOnce(sim, attemptsMax = 3): Promise<{ isFailed: boolean; state: unknown }> {
  for (const name of ['a', 'b']) {
    await sim.run(name, (store) => {
      const handler = async (job) => {
        for (let part = 0; part < 5; part += 1) {
          await sleep(100);
          await store.set('export', 'running');
        }
        await job.finish((tx) => tx.set('export', 'done'));
      };
      openQueue(store, 'exports').work(handler).on('error', ignore);
    });
  }
  const exports = openQueue(sim.cluster, 'exports');
  const { id } = await exports.add({ user: 'ann' }, { attemptsMax });
  let job = await exports.job(id);
  for (; job !== undefined && job.state !== 'failed'; job = await exports.job(id)) await sleep(500);
  if (job === undefined) await sleep(10_000);
  return { isFailed: job !== undefined, state: await sim.cluster.get('export') };
}

soak(
  'most seeds let a job succeed, and some expose a stale worker that writes after the job has finished',
  async (t) => {
    const seeds = 48;
    let failed = 0;

    const { sometimes } = await simulate({ seeds, retry: true }, async (sim) => {
      const { isFailed, state } = await exportOnce(sim);
      failed += Number(isFailed);
      sim.sometimes('overwritten', !isFailed && state !== 'done');
    });

    t.log(sometimes);
    t.true(failed <= seeds / 4);
    // About one seed in nine finds the mistake.
    t.true(sometimes.overwritten >= seeds / 16);
  },
);

soak("the failure message says when injected faults have used up a job's attempts", async (t) => {
  const program = async (sim) => assert.ok(!(await exportOnce(sim, 2)).isFailed);

  const { message, seed } = await failureOf({ seeds: 300, retry: true, shrink: false }, program);

  t.log(`seed ${seed}`);
  t.regex(
    message,
    /^Injected faults used up the attempts of a job in queue exports: .* 2 of 2 .*'ann'/m,
  );
  t.regex(message, /^ {2}[ab] +exports: attempt \d of 2 /m);
  t.notRegex(message, /balsa-queue/);
});
