/** Tests the process warnings that a worker emits when it has no `error` listener. */
import test from 'ava';
import { RaftError } from '../../../src/base/errors.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { Warnings } from '../../../src/features/queue/worker/warnings.ts';
import { openStore } from '../../../src/index.ts';
import { until } from '../../support/until.ts';
import { upTo } from './cases.ts';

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
  'a repeated warning is suppressed, but a different warning with the same code is not',
  async (t) => {
    const messages = [
      'job 0zik0zj-11-10-3fa85f64b7c1 is 5 ms late',
      'the disk is full',
      'job 0zik0zj-1c-1a-c9e1074f5b3f is 120 ms late',
      'the disk is full',
    ];

    t.deepEqual(await warningsFor(t, messages), messages.slice(0, 2));
  },
);

test.serial('warnings that differ only in names such as s3 and ec2 are both emitted', async (t) => {
  const messages = ['s3 is unreachable', 'ec2 is unreachable'];

  t.deepEqual(await warningsFor(t, messages), messages);
});

test.serial(
  'a worker emits at most 10 warnings per minute, not counting warnings about a full store',
  (t) => {
    const [{ emitWarning }, { now }] = [process, Date];
    t.teardown(() => Object.assign(process, { emitWarning }) && Object.assign(Date, { now }));
    const texts = [];
    let timeMs = 0;
    process.emitWarning = (text) => void texts.push(`${text}`.split(': ')[1]);
    Date.now = () => timeMs;
    const messages = upTo(20).map((at) => 'x'.repeat(at + 1));
    const warnings = new Warnings('q');

    for (const message of messages) warnings.emit(new Error(message));
    warnings.emit(new RaftError('RAFT_OVERLOADED', 'full', { details: { resource: 'store' } }));
    timeMs += 60_000;
    warnings.emit(new Error(messages[19]));

    t.deepEqual(texts, [...messages.slice(0, 10), 'full', messages[19]]);
  },
);
