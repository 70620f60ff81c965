/** The process warnings of a worker that has no `error` listener. */
import test from 'ava';
import { RaftError } from '../../../src/base/errors.js';
import { openQueue } from '../../../src/features/queue/index.js';
import { Warnings } from '../../../src/features/queue/worker/warnings.js';
import { openStore } from '../../../src/index.js';
import { until } from '../../support/until.js';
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
      'job 0zik0zj-11-10-3fa85f64b7c1 is 5 ms late',
      'the disk is full',
      'job 0zik0zj-1c-1a-c9e1074f5b3f is 120 ms late',
      'the disk is full',
    ];

    t.deepEqual(await warningsFor(t, messages), messages.slice(0, 2));
  },
);

test.serial('names that contain a digit do not suppress each other', async (t) => {
  const messages = ['s3 is unreachable', 'ec2 is unreachable'];

  t.deepEqual(await warningsFor(t, messages), messages);
});

test.serial('a worker emits 10 warnings per minute, and those of a full store on top', (t) => {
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
});
