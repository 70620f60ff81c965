/** Runs an agent's queue workers and their handlers, and reports what they do as events. */
import { type Client, outcomeOf, ownError } from '../agent.ts';
import type { Call } from '../dice.ts';
import type { Data, Ending } from './calls.ts';

/** The prefix of marker keys, which commit together with a call that has `tx`, or with `finish`. */
export const markPrefix = 'marks/';
export const queueName = 'q';

export const queueOf = ({ handles }: Client) => handles.get(queueName);

/**
 * Identifies a job. A scheduled job is identified by its due time. The id that a failed job gets
 * when it gives up its own is a new key for the model.
 */
export function identityOf({ id, data, schedule, addedAt }): Pick<Data, 'key' | 'token'> {
  const token = schedule === undefined ? data.token : `${schedule}@${addedAt}`;
  if (id?.startsWith('failed-')) return { key: id, token };
  return { key: schedule === undefined ? data.key : token, token };
}

/** The job fields in an event. All jobs from one `schedule` call have the same `origin`. */
function fieldsOf(job): object {
  const { id, data, attempt, attemptsMax, addedAt, schedule, group } = job;
  const fields = { id, attempt, attemptsMax, addedAt, schedule, group };
  return { ...identityOf(job), ...fields, origin: data?.token, options: data?.options };
}

/** What a handler returns, by `Ending.returns`. */
const results = { nothing: undefined, 'too large': 'x'.repeat(2 ** 21), 'no value': () => {} };

/** Events carry the name of such a result instead of its value. */
const nameOf = (result: unknown) =>
  result === undefined
    ? result
    : (Object.keys(results).find((one) => results[one] === result) ?? result);

export const resultOfFinish = (run: string): string => `finish of ${run}`;

async function finish(client: Client, job, run: string, { options, throws, next }) {
  const { key, token } = identityOf(job);
  let added: boolean | undefined;
  const code = async (tx) => {
    tx.increment(`${markPrefix}finished/${token}`);
    if (throws) throw ownError('thrown');
    const own = next && { ...next.options, id: job.id, tx };
    added = own && (await queueOf(client).add({ ...next, key }, own)).added;
    return resultOfFinish(run);
  };
  client.emit('finishing', run, { options, next });
  const outcome = await outcomeOf(client, options, (real) => job.finish(code, real));
  client.emit('finished', run, { outcome, added });
  return outcome;
}

/** Returns a function that calls `job.progress` `count` times. The values count up from 1. */
function reporter(client: Client, job, run: string): (count: number) => Promise<void> {
  let last = 0;
  return (count) => {
    let responded: Promise<void>;
    for (let left = job.progress ? count : 0; left > 0; left -= 1) {
      const serial = ++last;
      client.emit('progress', run, { serial, isLate: job.signal.aborted });
      responded = outcomeOf(client, {}, () => job.progress(`${run}#${serial}`)).then((outcome) =>
        client.emit('progressed', run, { serial, outcome }),
      );
    }
    return responded;
  };
}

/**
 * Decides how a handler ends, within what its release supports. A job snoozes only once per client,
 * so that it finishes eventually.
 */
function howOf({ handles, queues }: Client, job, ending: Ending, isFinished: boolean): string {
  if (!isFinished) return 'thrown';
  if (ending.throws) return ending.isPermanent && queues.PermanentError ? 'permanent' : 'thrown';
  const snoozed = `snoozed ${identityOf(job).token}`;
  const maySnooze = job.snooze && !ending.finish && !handles.has(snoozed);
  if (ending.snoozeMs === undefined || !maySnooze) return 'returned';
  handles.set(snoozed, true);
  return 'snoozed';
}

/**
 * Reports how the handler has ended, or that its signal was aborted before that.
 *
 * The end is reported when the handler's promise settles, just before the worker sees that. Its
 * `return` statement would be too early: under bluebird, a worker that is being closed can abort the
 * handler between the two.
 */
function handle(client: Client, job, worker: string, run: string): Promise<unknown> {
  const { emit } = client;
  const { signal } = job;
  emit('start', run, { worker, ...fieldsOf(job) });
  const aborted = () => emit('stop', run, { how: signal.reason.code });
  signal.addEventListener('abort', aborted);
  const stop = {};
  const done = act(client, job, run, stop);
  void (async () => {
    try {
      await done;
    } catch {
      // The worker handles the error.
    }
    signal.removeEventListener('abort', aborted);
    if (signal.aborted) emit('exit', run);
    else emit('stop', run, stop);
  })();
  return done;
}

/** Does what the job's data asks for, and writes how it ends into `stop`. */
async function act(client: Client, job, run: string, stop: object): Promise<unknown> {
  const { handles, queues } = client;
  const { data } = job;
  const progress = reporter(client, job, run);
  const own = data ? data.ending : { throws: false, afterMs: 0 };
  const ending: Ending =
    own?.afterMs === 0
      ? own
      : await new Promise((end) => {
          handles.set(run, { end, progress });
          if (own) setTimeout(end, own.afterMs, own);
        });
  handles.delete(run);
  // A handler that has lost its job still calls `progress` and `finish`.
  const reported = progress(ending.progress ?? 0);
  if (ending.progress === 2) await reported;
  const finished = ending.finish && (await finish(client, job, run, ending.finish));
  const isFinished = !finished || finished.kind === 'ok';
  if (ending.finish && ending.lingerMs)
    await new Promise((end) => setTimeout(end, ending.lingerMs));
  const how = howOf(client, job, ending, isFinished);
  const { returns, snoozeMs } = ending;
  const result = how !== 'returned' ? undefined : returns ? results[returns] : run;
  Object.assign(stop, { how, result: nameOf(result), snoozeMs });
  // The attempt must fail in the same way if the handler ignores the error of `finish`.
  if (finished?.code === 'thrown' && !ending.throws && client.isCurrent) return run;
  if (how === 'thrown') throw ownError('thrown');
  if (how === 'permanent') throw Object.assign(new queues.PermanentError(how), { code: how });
  return how === 'snoozed' ? job.snooze(snoozeMs) : result;
}

export function work(client: Client, { args: [{ isReading }], options, handle: name }: Call): void {
  const { handles, emit } = client;
  const runs = new Map();
  const handler = (job) =>
    handle(client, job, name, runs.set(job, `${name}.${runs.size}`).get(job));
  /** Reports an event. A job that has not run in this client was taken over from a dead worker. */
  function tell(type: string, job, fields: object): void {
    if (runs.has(job)) emit(type, runs.get(job), fields);
    else emit('taken', name, { event: type, ...fieldsOf(job), ...fields });
    if (!isReading) return;
    void outcomeOf(client, {}, () => queueOf(client).job(job.id)).then((outcome) =>
      emit('seen', name, { id: job.id, outcome }),
    );
  }
  const unwanted = () => emit('error', name, { code: 'a removed listener was called' });
  const worker = queueOf(client)
    .work(handler, options)
    .on('completed', (job, result) => tell('completed', job, { result: nameOf(result) }))
    .on('failed', (job, { code }, state) => tell('failed', job, { code, state }))
    .on('error', ({ code, message }) => emit('error', name, { code, message }))
    .on('close', unwanted)
    .off('close', unwanted)
    .once('close', () => emit('close', name));
  handles.set(name, worker);
}
