/** The reports of hits, which a handle writes in the background. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { Reporter } from '../../src/cache/reporter.js';
import { simulate } from '../../src/lab/test/index.js';

test.serial('many hits share one timer, and a hit after the report starts the next', async (t) => {
  await simulate({ seed: 1, size: 1, faults: 'none', shrink: false }, async () => {
    let reports = 0;
    // The notes never become empty, so each timer shows as a report.
    const notes = { isEmpty: false, hasPages: false };
    const writer = { activity: 0, report: () => (reports += 1) };
    const reporter = new Reporter(notes, writer, (error) => t.fail(String(error)));

    for (const expected of [1, 2]) {
      for (let hits = 0; hits < 100; hits += 1) reporter.wake();
      await sleep(1_001);

      t.is(reports, expected);
    }
  });
});
