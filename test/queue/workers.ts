/** Random steps with the workers of one queue, for any engine, and what must hold after them. */
import { openQueue } from '../../src/queue/index.js';
import { pick, type Rounds } from '../lab/test/rounds.js';
import { gate, untilAbort } from './helpers.js';

const ignore = () => {};
const names = ['a', 'b', 'c'];
const failedMax = 2;
const endings = [ignore, (job) => job.finish(ignore), () => Promise.reject(new Error('bad'))];

/**
 * `run` calls its work with the store of a client. A job runs until a step ends it, so the program
 * knows which slots are free.
 */
export function workersOf(store, run): Omit<Rounds, 'count'> {
  const queue = openQueue(store, 'q');
  const workers = new Set();
  const on = (name, work) =>
    void run(name, (own) => work(openQueue(own, 'q', { failedMax }))).catch(ignore);
  const start = (name) =>
    on(name, (own) => {
      const options = pick([{}, {}, { concurrency: 2 }]);
      const running = new Set();
      const worker = own.work(async (job) => {
        const end = gate();
        running.add(end);
        const ending = await Promise.race([end, untilAbort(job)]).finally(() =>
          running.delete(end),
        );
        await ending(job);
      }, options);
      const model = { name, worker, running, slots: options.concurrency ?? 1 };
      workers.add(model);
      worker.on('error', ignore).on('close', () => workers.delete(model));
    });
  const close = (name) =>
    on(name, () => {
      const model = [...workers].find((one) => one.name === name && one.slots > 0);
      if (model) model.slots = 0;
      return model?.worker.close(pick([{}, { signal: AbortSignal.timeout(50) }]));
    });
  const replace = (name) => [close(name), start(name)];
  const add = (name) => {
    const last = { attemptsMax: 1 };
    const options = pick([{}, last, last, { delayMs: 100 }, { ...last, timeoutMs: 400 }]);
    on(name, (own) => own.addMany(Array(pick([1, 1, 2, 3])).fill(0), options));
  };
  const end = () => pick([...workers].flatMap(({ running }) => [...running]))?.open(pick(endings));
  const retry = (name) =>
    on(name, async (own) => own.retry((await own.jobs('failed')).jobs[0]?.id ?? 'none'));
  const schedule = (name) =>
    on(name, (own) => (pick([0, 1]) ? own.schedule('s', '*/20 * * * * *') : own.unschedule('s')));

  const onCrash = (name) => {
    for (const model of workers) if (model.name === name) workers.delete(model);
    start(name);
  };
  for (const name of names) start(name);
  const steps = [add, add, add, end, end, end, end, end, end, replace, retry, schedule];
  return { names, steps, onCrash, stalled: () => stallOf(queue, workers) };
}

async function stallOf(queue, workers): Promise<string | false> {
  const [counts, [tick]] = await Promise.all([queue.counts(), queue.schedules()]);
  const [delayed] = (await queue.jobs('delayed', { limit: 1 })).jobs;
  const open = [...workers].filter(({ slots }) => slots > 0);
  const running = [...workers].reduce((sum, one) => sum + one.running.size, 0);
  const stalls = {
    'a job waits': counts.waiting > 0 && open.some((one) => one.running.size < one.slots),
    'an active job does not run': counts.active !== running,
    'a due job is delayed': delayed?.dueAt < Date.now(),
    'a due schedule has no job': tick?.nextAt < Date.now(),
    'too many failed jobs are kept': counts.failed > failedMax,
    'a worker does not close': [...workers].some((one) => one.slots + one.running.size === 0),
  };
  const stall = open.length > 0 && Object.keys(stalls).find((what) => stalls[what]);
  return stall && `${stall}: ${JSON.stringify({ ...counts, running })}`;
}
