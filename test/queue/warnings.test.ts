/** The process warnings of a worker that has no `error` listener. */
import test from 'ava';
import { openStore } from '../../src/index.js';
import { openQueue } from '../../src/queue/index.js';
import { until } from '../until.js';
import { upTo } from './cases.js';

/** Makes a worker report an error with each message, and resolves to the messages of its warnings. */
async function warningsFor(t, messages: string[]): Promise<string[]> {
  const warnings = [];
  const { emitWarning } = process;
  process.emitWarning = (text) => void warnings.push(`${text}`.split('E_SAME: ')[1]);
  t.teardown(() => Object.assign(process, { emitWarning }));
  await using store = await openStore({ threads: 0, size: 1, requestTimeoutMs: 60_000 });
  const queue = openQueue(store, 'q');
  await queue.addMany(messages);
  let runs = 0;
  // An error after `finish` cannot fail the job, so the worker reports it.
  const worker = queue.work(async (job) => {
    await job.finish(() => {});
    runs += 1;
    throw Object.assign(new Error(job.data), { code: 'E_SAME' });
  });
  await until(() => runs === messages.length);
  await worker.close();
  return warnings;
}

test.serial(
  'a warning suppresses its repetitions, but no other one with the same code',
  async (t) => {
    const messages = [
      'job 1a-7 is late',
      'the disk is full',
      'job b2-8 is late',
      'the disk is full',
    ];

    t.deepEqual(await warningsFor(t, messages), messages.slice(0, 2));
  },
);

test.serial('a worker remembers only its 100 most recent warnings @slow', async (t) => {
  const distinct = upTo(101).map((at) => 'x'.repeat(at + 1));
  const messages = [...distinct.flatMap((one) => [one, 'frequent']), distinct[0]];

  const warnings = await warningsFor(t, messages);

  t.deepEqual(warnings, [distinct[0], 'frequent', ...distinct.slice(1), distinct[0]]);
});
