/**
 * Tests when the queue copies job data and results, for applications that modify those objects
 * later. The tests run in virtual time.
 */
import test from 'ava';
import { virtually } from './helpers.ts';

test.serial('addMany accepts a generator that fills in an object after yielding it', (t) =>
  virtually(async ({ queue }) => {
    function* rows() {
      for (const n of [1, 2]) {
        const row = { n: 0 };
        yield row;
        row.n = n;
      }
    }

    await queue.addMany(rows());

    t.like((await queue.jobs('waiting')).jobs, [{ data: { n: 1 } }, { data: { n: 2 } }]);
  }),
);

for (const callsFinish of [false, true]) {
  test.serial(
    `a result is copied when the handler returns ${callsFinish ? 'after' : 'without'} finish`,
    (t) =>
      virtually(async ({ queue }) => {
        const result = [1];
        await using _ = queue.work(async (job) => {
          if (callsFinish) await job.finish(() => {});
          setImmediate(() => result.fill(2));
          return result;
        });

        const { id } = await queue.add(0, { keepMs: 60_000 });

        t.deepEqual(await queue.result(id, { timeoutMs: 60_000 }), [1]);
      }),
  );
}
