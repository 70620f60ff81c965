/** How an agent makes the calls of `calls.ts`, and what its handlers do. */
import { type Client, type Methods, outcomeOf, ownError } from '../agent.js';
import type { Call } from '../dice.js';
import type { Data, Ending } from './calls.js';

/** A key below it is written together with an `add` or a `finish`. */
export const markPrefix = 'marks/';
export const queueName = 'q';

const queueOf = ({ handles }: Client) => handles.get(queueName);

function plain(client: Client, { method, args, options }: Call) {
  return queueOf(client)[method.slice('queue.'.length)](...args, ...(options ? [options] : []));
}

function add(client: Client, call: Call) {
  const { tx: ending, ...options } = call.options ?? {};
  if (!ending) return plain(client, call);
  return client.store.transaction(async (tx) => {
    const result = await plain(client, { ...call, options: { ...options, tx } });
    const added = result.added === false ? [] : call.args.flat();
    for (const { token } of added) tx.increment(`${markPrefix}added/${token}`);
    if (ending === 'throws') throw ownError('thrown');
    return result;
  });
}

/** A job of a schedule is known by its due time. */
export function identityOf({ data, schedule, addedAt }): Pick<Data, 'key' | 'token'> {
  const own = `${schedule}@${addedAt}`;
  return schedule === undefined ? { key: data.key, token: data.token } : { key: own, token: own };
}

async function finish(client: Client, job, handle: string, { options, throws, next }) {
  const { key, token } = identityOf(job);
  const code = async (tx) => {
    tx.increment(`${markPrefix}finished/${token}`);
    if (throws) throw ownError('thrown');
    return (
      next && (await queueOf(client).add({ ...next, key }, { ...next.options, id: job.id, tx }))
    );
  };
  client.emit('finishing', handle, { options, next });
  const outcome = await outcomeOf(client, options, (real) => job.finish(code, real));
  client.emit('finished', handle, { outcome });
  return outcome.kind === 'ok';
}

/** It tells how it has ended, or that its signal was aborted before that. */
async function handle(client: Client, job, worker: string, run: string): Promise<void> {
  const { handles, emit } = client;
  const { id, data, attempt, attemptsMax, addedAt, schedule, signal } = job;
  const fields = { id, attempt, attemptsMax, addedAt, schedule, options: data?.options };
  emit('start', run, { worker, ...identityOf(job), ...fields });
  const aborted = () => emit('stop', run, { how: signal.reason.code });
  signal.addEventListener('abort', aborted);
  const own = data ? data.ending : { throws: false, afterMs: 0 };
  const ending: Ending =
    own?.afterMs === 0
      ? own
      : await new Promise((end) => {
          handles.set(run, { end });
          if (own) setTimeout(end, own.afterMs, own);
        });
  // A handler that has lost its job calls `finish` all the same.
  const isFinished = !ending.finish || (await finish(client, job, run, ending.finish));
  const throws = ending.throws || !isFinished;
  signal.removeEventListener('abort', aborted);
  if (!signal.aborted) emit('stop', run, { how: throws ? 'thrown' : 'returned' });
  if (throws) throw ownError('thrown');
}

function work(client: Client, { options, handle: name }: Call): void {
  const { handles, emit } = client;
  const runs = new Map();
  const handler = (job) =>
    handle(client, job, name, runs.set(job, `${name}.${runs.size}`).get(job));
  const unwanted = () => emit('error', name, { code: 'a removed listener was called' });
  const worker = queueOf(client)
    .work(handler, options)
    .on('failed', (job, { code }) => emit('failed', runs.get(job), { code }))
    .on('error', ({ code, message }) => emit('error', name, { code, message }))
    .on('close', unwanted)
    .off('close', unwanted)
    .once('close', () => emit('close', name));
  handles.set(name, worker);
}

const plainMethods = [
  ...['retry', 'remove', 'clear', 'job', 'jobs', 'counts', 'metrics'],
  ...['schedule', 'unschedule', 'schedules'],
];

export const queueMethods: Methods = {
  ...Object.fromEntries(plainMethods.map((method) => [`queue.${method}`, plain])),
  'queue.add': add,
  'queue.addMany': add,
  'queue.work': work,
  'worker.close': ({ handles }, { handle, options }) => handles.get(handle).close(options),
  'job.end': ({ handles }, { handle, args }) => handles.get(handle)?.end(...args),
  openQueue: ({ store, queues, handles }, { options }) =>
    void handles.set(queueName, queues.openQueue(store, queueName, options)),
  listQueues: ({ store, queues }, { options }) => queues.listQueues(store, options),
  queuePrometheus: ({ store, queues }, { options }) => queues.queuePrometheus(store, options),
};
