/**
 * Generates random calls of a queue, its workers and their handlers, with their options. A "rest"
 * is the quiet state at the end of a round.
 */
import type { Dice, Row, Table } from '../dice.ts';
import { storeCalls } from '../store/calls.ts';

/** The data of a job. It tells the model which job it is, and the handler what to do. */
export interface Data {
  /** A unique identifier of the job. */
  readonly token: string;
  /** The model's key for the job. Jobs with the same id share it. Otherwise it equals `token`. */
  readonly key: string;
  readonly options: Record<string, number | string>;
  /** How and when the handler ends. By default, it runs until the program calls `job.end`. */
  readonly ending?: Ending & { readonly afterMs: number };
  readonly padding?: string;
}

/** How a handler ends. */
export interface Ending {
  /** Makes the handler call `job.finish` first, where it adds the job `next` with its own id. */
  readonly finish?: { readonly options: object; readonly throws?: true; readonly next?: Data };
  /** How long the handler keeps running after `finish`. */
  readonly lingerMs?: number;
  /** The number of `job.progress` calls that come first. If it is 2, the handler awaits them. */
  readonly progress?: number;
  readonly throws: boolean;
  /** Whether the thrown error is a `PermanentError`. */
  readonly isPermanent?: true;
  readonly snoozeMs?: number;
  /** What the handler returns. By default, it is the name of the run. */
  readonly returns?: 'nothing' | 'too large' | 'no value';
}

/** The state that is available when a client generates a call. */
export interface Context {
  /** The latest ids, each with its key. */
  readonly ids: readonly (readonly [id: string, key: string])[];
  /** The ids of the jobs that were failed at the last rest. */
  readonly failed?: readonly (readonly [id: string])[];
  /** The jobs that waited at the last rest. */
  readonly backlog: number;
  /** The open workers of all clients. */
  readonly workerCount: number;
  /** Whether the queue was paused at the last rest. */
  readonly isPaused: boolean;
  /** This client's workers and running handlers. */
  readonly workers: readonly string[];
  readonly running: readonly string[];
  /** The `next` of the latest pages, each with its state. */
  readonly cursors: readonly (readonly [state: string, next: string])[];
}

export const states = ['waiting', 'delayed', 'active', 'failed'];
export const paddingMax = 20_000;
export const scheduleNames = ['s', 't'];
export const periodsMs = { '*/4 * * * * *': 4_000, '*/20 * * * * *': 20_000, '@hourly': 3_600_000 };

/** One seed in five has long groups and few workers, which makes the start order observable. */
const isOfLines = (dice: Dice) => dice.taste('lines', [0, 0, 0, 0, 1]) === 1;

/**
 * Whether this seed uses a feature. Some seeds use none of the optional ones, and most use a few.
 */
export function has(dice: Dice, feature: string): boolean {
  if (isOfLines(dice)) return /^(?:group|replace|cancel|limits|pause|keepMs)$/.test(feature);
  const share = dice.taste('features', [6, 3, 2, 2, 0, 0]);
  return dice.taste(`has ${feature}`, [1, 2, 3, 4, 5, 6]) <= share;
}

/** Like `dice.some`, but each option is a feature, which a seed uses either often or never. */
function featured(dice: Dice, options: Record<string, () => unknown>): Record<string, unknown> {
  const drawn = Object.entries(options).filter(
    ([name]) => has(dice, name) && dice.chance(dice.taste(name, [0.2, 0.5, 0.9])),
  );
  return Object.fromEntries(drawn.map(([name, draw]) => [name, draw()]));
}

function ofFeature(feature: string, row: Row<Context>): Row<Context> {
  const draw = (dice: Dice, context: Context) =>
    has(dice, feature) ? row.draw(dice, context) : undefined;
  return { ...row, isVital: true, draw };
}

export const statesOf = (dice: Dice) => (has(dice, 'keepMs') ? [...states, 'completed'] : states);

function jobOptions(dice: Dice) {
  const rules = featured(dice, {
    keepMs: () => dice.pick([50, 3_000, 3_600_000, 3_600_000]),
    group: () => dice.pick(['g', 'g', 'g', 'g/h', 'i']),
  });
  const plain = dice.some({
    priority: () => dice.pick([-1, 1, 1, 2 ** 31 - 1]),
    attemptsMax: () => dice.pick([1, 1, 1, 2, 5]),
    backoffMs: () => dice.pick([0, 20, 20, 60_000]),
    timeoutMs: () => dice.pick([1, 50, 400, 60_000]),
  });
  const ofLines = isOfLines(dice) && {
    priority: dice.pick([0, 0, 1]),
    attemptsMax: dice.pick([1, 2]),
  };
  return { ...ofLines, ...plain, ...rules };
}

const delayOption = (dice: Dice) =>
  dice.some({ delayMs: () => dice.pick([0, 1, 100, 3_000, 1e9]) });

function endingOf(dice: Dice, hasNext = true): Ending {
  const throws = dice.chance(dice.taste('throws', [0.1, 0.4, 0.8]));
  const { keepMs: result, ...others } = featured(dice, {
    progress: () => dice.pick([1, 1, 2, 30]),
    isPermanent: () => true,
    snoozeMs: () => dice.pick([undefined, undefined, 0, 30, 3_000]),
    keepMs: () => ({
      returns: dice.pick([undefined, undefined, 'nothing', 'too large', 'no value']),
      lingerMs: dice.pick([undefined, 20, 300]),
    }),
  });
  if (dice.chance(0.6)) return { ...result, ...others, throws };
  const more = dice.one({
    throws: () => true,
    next: () =>
      hasNext ? dataOf(dice, { ...jobOptions(dice), ...delayOption(dice) }, false) : undefined,
  });
  const finish = { options: dice.bounds(), ...more };
  return { ...result, ...others, finish, throws: throws && dice.chance(0.3) };
}

function dataOf(dice: Dice, options, hasNext = true): Data {
  const token = `job-${dice.serial()}`;
  const endsByItself = dice.chance(dice.taste('ends', [0, 0.2, 0.5, 0.9]));
  const ending = { ...endingOf(dice, hasNext), afterMs: dice.pick([0, 0, 2, 50, 500]) };
  const padding = dice.some({ padding: () => ' '.repeat(dice.pick([300, 300, paddingMax])) });
  return { token, key: token, options, ...(endsByItself && { ending }), ...padding };
}

/** The `tx` option selects whether the transaction commits or throws. */
const txOption = (dice: Dice) => ({ tx: () => dice.pick(['commits', 'commits', 'throws']) });

function addCallOptions(dice: Dice) {
  return { ...dice.bounds('callTimeoutMs'), ...dice.some(txOption(dice)) };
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

/** A call that changes one job. Its handle names the key that its transaction writes. */
function change(member: string, weight: number, more = (_dice: Dice) => ({})): Row<Context> {
  const draw = (dice: Dice, context: Context) => ({
    args: idOf(dice, context),
    options: { ...dice.bounds(), ...featured(dice, txOption(dice)), ...more(dice) },
    handle: `change-${dice.serial()}`,
  });
  return { member, types: ['JobChangeOptions', 'QueueCallOptions'], weight, draw };
}

function limitsOf(dice: Dice) {
  const active = { activeMax: dice.pick([1, 1, 2, 3, 10]) };
  const starts = {
    startsMax: dice.pick([1, 2, 4, 1_000]),
    windowMs: dice.pick([400, 2_000, 5_000]),
  };
  return dice.pick([{}, active, active, active, starts, starts, { ...active, ...starts }]);
}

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

/** Most seeds keep about as many jobs as slots, so workers alternate between busy and idle. */
const isEnough = (dice: Dice, backlog: number) =>
  backlog > dice.taste('backlog', isOfLines(dice) ? [8] : [0, 1, 3, 30]) && dice.chance(0.9);

export const queueCalls: Table<Context> = {
  'queue.add': {
    member: 'Queue.add',
    types: ['AddOptions', 'AddCallOptions', 'JobOptions'],
    weight: 5,
    isVital: true,
    draw(dice, { ids, backlog }) {
      if (isEnough(dice, backlog)) return undefined;
      const options = { ...jobOptions(dice), ...delayOption(dice) };
      const named = () => dice.pick([['x', 'x'], ['x', 'x'], ['y/z', 'y/z'], dice.any(ids)]);
      const replace = featured(dice, { replace: () => dice.chance(0.9) });
      const [id, key] = (replace.replace ? named() : dice.some({ id: named }).id) ?? [];
      const data = { ...dataOf(dice, options), ...(key && { key }) };
      const own = { ...addCallOptions(dice), ...(id && { id, ...replace }) };
      return { args: [data], options: { ...options, ...own } };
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
      const most = dice.taste('workers', [1, 2, 2, 3, 12]);
      if (workerCount >= (isOfLines(dice) ? Math.min(most, 2) : most)) return undefined;
      const options = dice.some({
        concurrency: () => dice.pick([1, 2, 2, 8]),
        leaseTtlMs: () => dice.pick([2_000, 5_000]),
      });
      // In some seeds, the worker's listeners read the job of each event.
      const args = [{ isReading: dice.taste('listeners', [0, 1]) === 1 }];
      return { args, options, handle: `worker-${dice.serial()}` };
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
  'job.progress': ofFeature('progress', {
    member: 'Job.progress',
    weight: 5,
    draw(dice, { running }) {
      const handle = dice.any(running);
      return handle && { args: [dice.pick([1, 1, 1, 2, 30])], handle };
    },
  }),
  'queue.retry': {
    ...change('Queue.retry', 1.5),
    draw(dice, context) {
      const ids = context.failed?.length > 0 && dice.chance(0.6) ? context.failed : context.ids;
      return change('Queue.retry', 1).draw(dice, { ...context, ids });
    },
  },
  'queue.remove': {
    ...change('Queue.remove', 1, (dice) => dice.some({ state: () => dice.pick(statesOf(dice)) })),
    types: ['RemoveOptions'],
  },
  'queue.cancel': ofFeature('cancel', change('Queue.cancel', 2)),
  'queue.result': ofFeature('keepMs', bounded('Queue.result', 2, idOf)),
  'queue.pause': ofFeature('pause', bounded('Queue.pause', 0.6)),
  'queue.resume': ofFeature('pause', {
    ...bounded('Queue.resume', 4),
    // Most rounds should see jobs run.
    draw: (dice, { isPaused }) =>
      isPaused || dice.chance(0.1) ? { args: [], options: dice.bounds() } : undefined,
  }),
  'queue.isPaused': ofFeature('pause', bounded('Queue.isPaused', 0.2)),
  'queue.setLimits': ofFeature(
    'limits',
    bounded('Queue.setLimits', 0.8, (dice) => [limitsOf(dice)]),
  ),
  'queue.limits': ofFeature('limits', bounded('Queue.limits', 0.2)),
  close: storeCalls.close,
  'queue.clear': bounded('Queue.clear', 0.08),
  'queue.job': bounded('Queue.job', 1, idOf),
  'queue.jobs': {
    member: 'Queue.jobs',
    types: ['PageOptions'],
    weight: 0.6,
    draw(dice, { cursors }) {
      const { after: [state = dice.pick(statesOf(dice)), after] = [] } = dice.some({
        after: () => dice.any(cursors),
      });
      const page = { ...dice.some({ limit: () => dice.int(1, 2) }), ...(after && { after }) };
      // Derived from `limit`, because a new random choice would change every seed that found a bug.
      const order = page.limit === 2 && { reverse: true };
      return { args: [state], options: { ...dice.bounds(), ...page, ...order } };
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
      const overlap = () => dice.pick(['skip', 'skip', 'skip', 'allow']);
      const own = { ...jobOptions(dice), ...featured(dice, { overlap }) };
      // Jobs that take long would pile up, unless the schedule skips.
      const isLong = own.overlap === 'skip' && dice.chance(0.7);
      const ending = isLong ? undefined : { throws: dice.chance(0.2), afterMs: 0 };
      const zone = dice.some({ timeZone: () => dice.pick(['UTC', 'Europe/Berlin']) });
      // The model learns a job's options only from its data.
      const job = dice.chance(0.8) && { ...own, data: { ...dataOf(dice, own), ending } };
      const args = [dice.pick(scheduleNames), dice.pick(Object.keys(periodsMs))];
      return { args, options: { ...job, ...zone, ...dice.bounds('callTimeoutMs') } };
    },
  },
  'queue.unschedule': bounded('Queue.unschedule', 0.4, (dice) => [dice.pick(scheduleNames)]),
  'queue.schedules': bounded('Queue.schedules', 0.2),
};

/** The first call of each client, which opens the queue. All clients use the same options. */
export const openCalls: Table<undefined> = {
  openQueue: {
    member: 'openQueue',
    types: ['QueueOptions'],
    draw: (dice) => ({
      args: [],
      options: {
        ...(dice.chance(0.5) && { failedMax: dice.pick([0, 2]) }),
        ...(dice.chance(0.3) && { callTimeoutMs: 6_000 }),
        ...featured(dice, {
          failedBytesMax: () => dice.pick([100, 15_000, 50_000]),
          failedKeepMs: () => dice.pick([50, 3_000]),
        }),
      },
    }),
  },
};
