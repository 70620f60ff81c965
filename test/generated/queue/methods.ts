/** Executes the queue calls that `calls.ts` generates. */

import { type Client, isRefused, type Methods, ownError } from '../agent.ts';
import type { Call } from '../dice.ts';
import { messages } from '../messages.ts';
import { markPrefix, queueName, queueOf, work } from './handlers.ts';

function plain(client: Client, { method, args, options }: Call) {
  return queueOf(client)[method.slice('queue.'.length)](...args, ...(options ? [options] : []));
}

/** Makes a call that accepts `tx`. `marksOf` names the keys that commit together with its result. */
function writing(marksOf: (call: Call, result) => string[]): Methods[string] {
  return (client, call) => {
    const { tx: ending, ...options } = call.options ?? {};
    if (!ending) return plain(client, call);
    let result: unknown;
    const write = async (tx) => {
      result = await plain(client, { ...call, options: { ...options, tx } });
      for (const mark of marksOf(call, result)) tx.increment(markPrefix + mark);
    };
    const code = async (tx) => {
      if (client.isCurrent && !(await isRefused(() => plain(client, { ...call, options }))))
        throw new Error('A call without tx was not refused.');
      // A call that the callback does not await must have the same effect, and the same error.
      if (ending !== 'throws' && call.serial % 2 === 1) return void write(tx).catch(() => {});
      await write(tx);
      if (ending === 'throws') throw ownError('thrown');
    };
    return client.store.transaction(code).then(() => result);
  };
}

const add = writing(({ args }, { added }) =>
  added === false ? [] : args.flat().map(({ token }) => `added/${token}`),
);
const change = writing(({ handle }, isChanged) => (isChanged ? [`changed/${handle}`] : []));

/** The codes with which the `result` call itself may fail. A job can fail with the same codes. */
const codesOfCalls = /^RAFT_(?!NO_JOB|VALUE_)|^aborted$/;
const messagesOfJobs = [messages.jobTimedOut, messages.jobLostWorker, messages.jobInterrupted];

/** Calls `queue.result`. A job's error is reported as a result. */
async function result(client: Client, call: Call) {
  try {
    return { value: await plain(client, call) };
  } catch (error) {
    const isOfJob = messagesOfJobs.some((pattern) => pattern.test(error.message));
    if (codesOfCalls.test(error.code) && !isOfJob) throw error;
    // Only a failed call has an outcome, so the model rejects a job error that has one.
    const outcome = error.code !== 'RAFT_NO_JOB' && error.details?.outcome;
    return { error: error.code, ...(outcome && { outcome }) };
  }
}

const plainMethods = [
  ...['clear', 'job', 'jobs', 'counts', 'metrics', 'schedule', 'unschedule', 'schedules'],
  ...['pause', 'resume', 'isPaused', 'setLimits', 'limits'],
];

export const queueMethods: Methods = {
  ...Object.fromEntries(plainMethods.map((method) => [`queue.${method}`, plain])),
  'queue.add': add,
  'queue.addMany': add,
  'queue.retry': change,
  'queue.remove': change,
  'queue.cancel': change,
  'queue.result': result,
  'queue.work': work,
  'worker.close': ({ handles }, { handle, options }) => handles.get(handle).close(options),
  'job.end': ({ handles }, { handle, args }) => handles.get(handle)?.end(...args),
  'job.progress': ({ handles }, { handle, args }) => handles.get(handle)?.progress(...args),
  openQueue: ({ store, queues, handles }, { options }) =>
    void handles.set(queueName, queues.openQueue(store, queueName, options)),
  listQueues: ({ store, queues }, { options }) => queues.listQueues(store, options),
  queuePrometheus: ({ store, queues }, { options }) => queues.queuePrometheus(store, options),
};
