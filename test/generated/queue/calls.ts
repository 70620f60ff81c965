/** Draws the calls of a queue, of its workers and of their handlers, with their options. */
import type { Dice, Row, Table } from '../dice.js';
import { storeCalls } from '../store/calls.js';

/** The data of a job. It tells the model which job it is, and the handler what to do. */
export interface Data {
  /** No other job has it. */
  readonly token: string;
  /** Jobs with one id follow each other under one key. Else it is the token. */
  readonly key: string;
  readonly options: Record<string, number>;
  /** Without it, the handler runs until the call `job.end`. */
  readonly ending?: Ending & { readonly afterMs: number };
  readonly padding?: string;
}

/** How a handler ends. */
export interface Ending {
  /** It calls `job.finish` first. `next` is a job that it adds there, under its own id. */
  readonly finish?: { readonly options: object; readonly throws?: true; readonly next?: Data };
  readonly throws: boolean;
}

/** What the program knows when a client draws a call. */
export interface Context {
  /** The latest ids, each with its key. */
  readonly ids: readonly (readonly [id: string, key: string])[];
  /** The jobs that waited at the last rest. */
  readonly backlog: number;
  /** The open workers of all clients. */
  readonly workerCount: number;
  /** Of this client. */
  readonly workers: readonly string[];
  readonly running: readonly string[];
  /** The `next` of the latest pages, each with its state. */
  readonly cursors: readonly (readonly [state: string, next: string])[];
}

export const states = ['waiting', 'delayed', 'active', 'failed'];
export const scheduleNames = ['s', 't'];
export const periodsMs = { '*/4 * * * * *': 4_000, '*/20 * * * * *': 20_000, '@hourly': 3_600_000 };

function jobOptions(dice: Dice) {
  return dice.some({
    priority: () => dice.pick([-1, 1, 1, 2 ** 31 - 1]),
    attemptsMax: () => dice.pick([1, 1, 1, 2, 5]),
    backoffMs: () => dice.pick([0, 20, 20, 60_000]),
    timeoutMs: () => dice.pick([1, 50, 400, 60_000]),
  });
}

const delayOption = (dice: Dice) =>
  dice.some({ delayMs: () => dice.pick([0, 1, 100, 3_000, 1e9]) });

function endingOf(dice: Dice, hasNext = true): Ending {
  const throws = dice.chance(dice.taste('throws', [0.1, 0.4, 0.8]));
  if (dice.chance(0.6)) return { throws };
  const more = dice.one({
    throws: () => true,
    next: () =>
      hasNext ? dataOf(dice, { ...jobOptions(dice), ...delayOption(dice) }, false) : undefined,
  });
  return { finish: { options: dice.bounds(), ...more }, throws: throws && dice.chance(0.3) };
}

function dataOf(dice: Dice, options, hasNext = true): Data {
  const token = `job-${dice.serial()}`;
  const endsByItself = dice.chance(dice.taste('ends', [0, 0.2, 0.5, 0.9]));
  const ending = { ...endingOf(dice, hasNext), afterMs: dice.pick([0, 0, 2, 50, 500]) };
  const padding = dice.some({ padding: () => ' '.repeat(dice.pick([300, 300, 20_000])) });
  return { token, key: token, options, ...(endsByItself && { ending }), ...padding };
}

/** `tx` says how the transaction ends. */
function addCallOptions(dice: Dice) {
  const tx = () => dice.pick(['commits', 'commits', 'throws']);
  return { ...dice.bounds('callTimeoutMs'), ...dice.some({ tx }) };
}

function bounded(
  member: string,
  weight: number,
  args: (dice: Dice, context: Context) => unknown[] = () => [],
) {
  const draw = (dice: Dice, context: Context) => ({
    args: args(dice, context),
    options: dice.bounds(),
  });
  return { member, types: ['QueueCallOptions'], weight, draw };
}

const idOf = (dice: Dice, { ids }: Context) => [dice.any(ids)?.[0] ?? 'x'];

function withWorker(member: string, weight: number, draw: Row<Context>['draw']): Row<Context> {
  return {
    member,
    weight,
    draw(dice, context) {
      const handle = dice.any(context.workers);
      return handle && { ...draw(dice, context), handle };
    },
  };
}

/** Most seeds have about as many jobs as slots. Then workers are now busy and now idle. */
const isEnough = (dice: Dice, backlog: number) =>
  backlog > dice.taste('backlog', [0, 1, 3, 30]) && dice.chance(0.9);

export const queueCalls: Table<Context> = {
  'queue.add': {
    member: 'Queue.add',
    types: ['AddOptions', 'AddCallOptions', 'JobOptions'],
    weight: 5,
    isVital: true,
    draw(dice, { ids, backlog }) {
      if (isEnough(dice, backlog)) return undefined;
      const options = { ...jobOptions(dice), ...delayOption(dice) };
      const { id: [id, key] = [] } = dice.some({
        id: () => dice.pick([['x', 'x'], ['x', 'x'], ['y/z', 'y/z'], dice.any(ids)]),
      });
      const data = { ...dataOf(dice, options), ...(key && { key }) };
      return { args: [data], options: { ...options, ...addCallOptions(dice), ...(id && { id }) } };
    },
  },
  'queue.addMany': {
    member: 'Queue.addMany',
    types: ['AddManyOptions'],
    weight: 1.5,
    draw(dice, { backlog }) {
      if (isEnough(dice, backlog)) return undefined;
      const options = { ...jobOptions(dice), ...delayOption(dice) };
      const list = dice.times([0, 1, 2, 2, 3, 6], () => dataOf(dice, options));
      return { args: [list], options: { ...options, ...addCallOptions(dice) } };
    },
  },
  'queue.work': {
    member: 'Queue.work',
    types: ['WorkOptions'],
    weight: 4,
    isVital: true,
    draw(dice, { workerCount }) {
      if (workerCount >= dice.taste('workers', [1, 2, 2, 3, 5])) return undefined;
      const options = dice.some({
        concurrency: () => dice.pick([1, 2, 2, 8]),
        leaseTtlMs: () => dice.pick([2_000, 5_000]),
      });
      return { args: [], options, handle: `worker-${dice.serial()}` };
    },
  },
  'worker.close': {
    ...withWorker('Worker.close', 0.7, (dice) => ({ args: [], options: dice.bounds() })),
    types: ['CloseOptions'],
  },
  'job.end': {
    weight: 15,
    isVital: true,
    draw(dice, { running }) {
      const handle = dice.any(running);
      return handle && { args: [endingOf(dice)], handle };
    },
  },
  'queue.retry': bounded('Queue.retry', 1, idOf),
  'queue.remove': {
    member: 'Queue.remove',
    types: ['RemoveOptions'],
    draw: (dice, context) => ({
      args: idOf(dice, context),
      options: { ...dice.bounds(), ...dice.some({ state: () => dice.pick(states) }) },
    }),
  },
  close: storeCalls.close,
  'queue.clear': bounded('Queue.clear', 0.08),
  'queue.job': bounded('Queue.job', 1, idOf),
  'queue.jobs': {
    member: 'Queue.jobs',
    types: ['PageOptions'],
    weight: 0.6,
    draw(dice, { cursors }) {
      const { after: [state = dice.pick(states), after] = [] } = dice.some({
        after: () => dice.any(cursors),
      });
      const page = { ...dice.some({ limit: () => dice.int(1, 2) }), ...(after && { after }) };
      return { args: [state], options: { ...dice.bounds(), ...page } };
    },
  },
  'queue.counts': bounded('Queue.counts', 0.3),
  'queue.metrics': bounded('Queue.metrics', 0.2),
  listQueues: bounded('listQueues', 0.1),
  queuePrometheus: bounded('queuePrometheus', 0.1),

  'queue.schedule': {
    member: 'Queue.schedule',
    types: ['ScheduleOptions'],
    weight: 0.3,
    draw(dice) {
      const own = jobOptions(dice);
      const ending = { throws: dice.chance(0.2), afterMs: 0 };
      const zone = dice.some({ timeZone: () => dice.pick(['UTC', 'Europe/Berlin']) });
      // Only its data tells the options of a job.
      const job = dice.chance(0.8) && { ...own, data: { ...dataOf(dice, own), ending } };
      const args = [dice.pick(scheduleNames), dice.pick(Object.keys(periodsMs))];
      return { args, options: { ...job, ...zone, ...dice.bounds('callTimeoutMs') } };
    },
  },
  'queue.unschedule': bounded('Queue.unschedule', 0.4, (dice) => [dice.pick(scheduleNames)]),
  'queue.schedules': bounded('Queue.schedules', 0.2),
};

/** The first call of each client. All have the same options. */
export const openCalls: Table<undefined> = {
  openQueue: {
    member: 'openQueue',
    types: ['QueueOptions'],
    draw: (dice) => ({
      args: [],
      options: {
        ...(dice.chance(0.5) && { failedMax: dice.pick([0, 2]) }),
        ...(dice.chance(0.3) && { callTimeoutMs: 6_000 }),
      },
    }),
  },
};
