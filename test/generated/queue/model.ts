/**
 * What may happen to the jobs of one id, as docs/guide/queues.md says it. Jobs of different ids do
 * not affect each other's states, so each id is searched by itself.
 */
import { isDeepStrictEqual as isSame } from 'node:util';
import type { Model, Moment } from '../search.js';

interface Job {
  readonly token: string;
  readonly state: 'waiting' | 'delayed' | 'active' | 'failed';
  readonly options: { priority; attemptsMax; backoffMs; timeoutMs? };
  /** Those that have failed. */
  readonly attempts: number;
  /** The code of the last failure. */
  readonly error?: string;
  /** The earliest and the latest time at which it is due. */
  readonly dueMs: readonly [number, number];
  /** Of an active job. Absent until its handler has begun. */
  readonly run?: string;
}

export interface State {
  readonly job?: Job;
  /** The keys that have committed together with an `add` or a `finish`. Sorted. */
  readonly marks: readonly string[];
}

/** What the model cannot see in one id. */
export interface Facts {
  /** A worker may lose its jobs. */
  mayLose(moment: Moment): boolean;
  /** There may be more failed jobs than are kept. */
  mayTrim(moment: Moment): boolean;
}

/** The run of a job whose worker is lost. It stays active until another worker takes it over. */
const orphan = 'lost';
const defaults = { priority: 0, attemptsMax: 3, backoffMs: 1_000 };
/** The times of a job are whole milliseconds of `Date`. */
const roundingMs = 3;
/** Jobs that have lost two workers become due within this time. */
const suspectMsMax = 10_000;

const dueIn = ([fromMs, toMs]: number[], pauseMs: number, spreadMs = 0): Job['dueMs'] => [
  fromMs + pauseMs - roundingMs,
  Math.min(toMs + pauseMs + spreadMs + roundingMs, Number.MAX_SAFE_INTEGER),
];

function added({ token, options: { delayMs = 0, ...own } = {} }, timesMs: number[]): Job {
  const state = delayMs > 0 ? 'delayed' : 'waiting';
  return {
    token,
    state,
    options: { ...defaults, ...own },
    attempts: 0,
    dueMs: dueIn(timesMs, delayMs),
  };
}

function afterFailure({ run, ...job }: Job, error: string, state: Job['state'], dueMs): Job {
  const attempts = job.attempts + 1;
  if (attempts >= job.options.attemptsMax) return { ...job, attempts, error, state: 'failed' };
  return { ...job, attempts, error, state, dueMs };
}

const marked = ({ marks }: State, mark: string | undefined) =>
  mark ? [...marks, mark].sort() : marks;

/** Without an answer, any result will do. */
const gives = ({ isUnknown, result }, expected: unknown) => isUnknown || result === expected;

/** Each returns the states after one operation. */
const steps = {
  add(state: State, add) {
    if (state.job) return !add.isUnknown && add.result === false ? [state] : [];
    const job = added(add.data, [add.beginMs, add.latestMs ?? add.endMs]);
    return gives(add, true) ? [{ job, marks: marked(state, add.mark) }] : [];
  },
  start({ job, marks }: State, { token, attempt, attemptsMax, handle }) {
    const isFree = job?.state === 'waiting' && job.token === token;
    if (!isFree || attempt !== job.attempts + 1 || attemptsMax !== job.options.attemptsMax)
      return [];
    return [{ job: { ...job, state: 'active', run: handle }, marks }];
  },
  /** A worker that has lost the job changes nothing, so this operation need not happen. */
  stop({ job, marks }: State, { handle, how, beginMs, latestMs }) {
    if (job?.run !== handle) return [];
    if (how === 'returned') return [{ marks }];
    // An attempt that `close` has interrupted has no backoff.
    const pauseMs = how === 'RAFT_STOPPED' ? 0 : job.options.backoffMs * 2 ** job.attempts;
    const dueMs = dueIn([beginMs, latestMs], pauseMs, pauseMs / 2);
    return [{ job: afterFailure(job, how, pauseMs > 0 ? 'delayed' : 'waiting', dueMs), marks }];
  },
  finish(state: State, finish) {
    const { handle, next, beginMs, endMs } = finish;
    if (state.job?.run !== handle || (next && !gives(finish, true))) return [];
    const marks = marked(state, `finished/${state.job.token}`);
    return [{ ...(next && { job: added(next, [beginMs, endMs]) }), marks }];
  },
  retry(state: State, retry) {
    const { job } = state;
    if (job?.state !== 'failed' && job?.state !== 'delayed')
      return retry.result === false ? [state] : [];
    const attempts = job.state === 'failed' ? 0 : job.attempts;
    const dueMs = dueIn([retry.beginMs, retry.endMs], 0);
    return gives(retry, true)
      ? [{ ...state, job: { ...job, state: 'waiting', attempts, dueMs } }]
      : [];
  },
  remove(state: State, remove) {
    const { job, marks } = state;
    const fits = job !== undefined && (remove.state ?? job.state) === job.state;
    if (remove.result === false) return !fits || job.state === 'active' ? [state] : [];
    return fits && (job.state !== 'active' || job.run === orphan) ? [{ marks }] : [];
  },
  clear: ({ job, marks }: State, { endMs }) => (job || endMs < Infinity ? [{ marks }] : []),
  read(state: State, { info }) {
    const { job } = state;
    if (!job || !info) return !job && !info ? [state] : [];
    const { token, attempts, error, dueMs, options } = job;
    const { priority, attemptsMax } = options;
    const expected = { token, state: job.state, attempts, error, priority, attemptsMax };
    const { dueAtMs, ...found } = info;
    return isSame(found, expected) && dueAtMs >= dueMs[0] && dueAtMs <= dueMs[1] ? [state] : [];
  },
  marks: (state: State, { marks }) => (isSame(marks, state.marks) ? [state] : []),
};

/** What the workers do between the runs of handlers. */
function upkeep({ job }: State, moment: Moment, facts: Facts): (Job | undefined)[] {
  if (job.state === 'waiting') return [{ ...job, state: 'active' }];
  if (job.state === 'delayed')
    return job.dueMs[0] <= moment.untilMs ? [{ ...job, state: 'waiting' }] : [];
  if (job.state === 'failed') return facts.mayTrim(moment) ? [undefined] : [];
  // A job whose handler has not begun may be given back. `start` claims it again.
  const returned = job.run === undefined ? [{ ...job, state: 'waiting' }] : [];
  if (job.run !== orphan)
    return [...returned, ...(facts.mayLose(moment) ? [{ ...job, run: orphan }] : [])];
  const dueMs = dueIn([job.dueMs[0], moment.untilMs], 0, suspectMsMax);
  const lost = (state) => afterFailure(job, 'RAFT_LEASE_ENDED', state, dueMs);
  return [lost('waiting'), lost('delayed')];
}

export function jobModel(facts: Facts): Model<State> {
  return {
    initial: { marks: [] },
    step: (state, operation) => steps[operation.type](state, operation),
    meanwhile: (state, moment) =>
      state.job ? upkeep(state, moment, facts).map((job) => ({ ...state, job })) : [],
  };
}

/** The schedule of one name: its pattern and its zone, or `null`. */
export const scheduleModel: Model<object | null> = {
  initial: null,
  step(state, operation) {
    const { type, pattern } = operation;
    if (type === 'schedule') return [pattern];
    if (type === 'read') return isSame(pattern, state) ? [state] : [];
    return type === 'clear' || gives(operation, state !== null) ? [null] : [];
  },
  meanwhile: () => [],
};
