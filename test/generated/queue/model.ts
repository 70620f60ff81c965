/**
 * The reference model for the jobs of one id, following docs/guide/queues.md. Jobs with different
 * ids only delay each other (see `rules.ts`), so each id is checked separately. An "heir" is a job
 * that has replaced a running job and is waiting for it.
 */
import { isDeepStrictEqual as isSame } from 'node:util';
import type { Model, Moment } from '../search.ts';
import { resultOfFinish } from './handlers.ts';

interface Job {
  readonly token: string;
  readonly state: 'waiting' | 'delayed' | 'active' | 'failed' | 'completed';
  readonly options: { priority; attemptsMax; backoffMs; timeoutMs?; keepMs?; group? };
  /** The number of failed attempts. */
  readonly attempts: number;
  /** The code of the last failure, or of the reason why a completed job has no result. */
  readonly error?: string;
  /** The earliest and the latest time at which it is due. */
  readonly dueMs: readonly [number, number];
  /** The earliest time at which the job can have failed permanently or completed. */
  readonly endedMs?: number;
  /** The current run, from the start of its handler until the handler ends, even after `finish`. */
  readonly run?: string;
  readonly progress?: string;
  readonly result?: string;
}

export interface State {
  readonly job?: Job;
  /** The job that has replaced the running job, and takes its place when that attempt ends. */
  readonly heir?: Job;
  /** The keys that have committed together with a call or a `finish`. Sorted. */
  readonly marks: readonly string[];
}

/** Facts that the history of a single id does not reveal. */
export interface Facts {
  /** Whether a worker may lose its jobs in this interval. */
  mayLose(moment: Moment): boolean;
  /** Whether a job that failed at `failedMs` may have been removed by the retention limits. */
  mayTrim(moment: Moment, failedMs: number): boolean;
}

/** The run of a job whose worker is lost. It stays active until another worker takes it over. */
const orphan = 'lost';
const defaults = { priority: 0, attemptsMax: 3, backoffMs: 1_000 };
/** A tolerance, because a job's timestamps are integer milliseconds. */
export const roundingMs = 3;
/** Jobs that have lost two workers become due within this time. */
const suspectMsMax = 10_000;
/** Why a result cannot be stored. */
export const codesOfResults = {
  'too large': 'RAFT_VALUE_TOO_LARGE',
  'no value': 'RAFT_VALUE_NOT_CLONEABLE',
};

const dueIn = ([fromMs, toMs]: number[], pauseMs: number, spreadMs = 0): Job['dueMs'] => [
  fromMs + pauseMs - roundingMs,
  Math.min(toMs + pauseMs + spreadMs + roundingMs, Number.MAX_SAFE_INTEGER),
];

const stateAfter = (pauseMs: number) => (pauseMs > 0 ? 'delayed' : 'waiting');

function added({ token, options: { delayMs = 0, ...own } = {} }, timesMs: number[]): Job {
  const options = { ...defaults, ...own };
  return {
    token,
    state: stateAfter(delayMs),
    options,
    attempts: 0,
    dueMs: dueIn(timesMs, delayMs),
  };
}

/** Returns the job after a failed attempt. `next` applies unless that was its last attempt. */
function afterFailure(job: Job, error: string, endedMs: number, next: Partial<Job>): Job {
  const attempts = job.attempts + 1;
  const isLast = attempts >= job.options.attemptsMax || error === 'permanent';
  return {
    ...job,
    run: undefined,
    attempts,
    error,
    ...(isLast ? { state: 'failed', endedMs } : next),
  };
}

function completed(job: Job, endedMs: number, result?: string, run?: string): Job | undefined {
  if (job.options.keepMs === undefined) return undefined;
  const error = codesOfResults[result];
  return { ...job, state: 'completed', endedMs, run, error, result: error ? undefined : result };
}

/** Returns the job after its handler has ended or was aborted, while the run still owned it. */
function afterStop(job: Job, { how, result, snoozeMs, beginMs, latestMs }): Job | undefined {
  if (job.state === 'completed')
    return completed(job, job.endedMs, how === 'returned' ? result : job.result);
  if (how === 'returned') return completed(job, beginMs, result);
  const timesMs = [beginMs, latestMs];
  if (how === 'snoozed')
    return { ...job, run: undefined, state: stateAfter(snoozeMs), dueMs: dueIn(timesMs, snoozeMs) };
  // An attempt that `close` has interrupted has no backoff.
  const pauseMs = how === 'RAFT_STOPPED' ? 0 : job.options.backoffMs * 2 ** job.attempts;
  const next = { state: stateAfter(pauseMs), dueMs: dueIn(timesMs, pauseMs, pauseMs / 2) };
  return afterFailure(job, how, beginMs, next);
}

/** Returns the possible states of a dead worker's job after a takeover that counts the attempt. */
function afterLoss(job: Job, { sinceMs, untilMs }: Moment): Job[] {
  const dueMs = [job.dueMs[0], dueIn([0, untilMs], 0, suspectMsMax)[1]];
  return ['waiting', 'delayed'].map((state) =>
    afterFailure(job, 'RAFT_LEASE_ENDED', Math.max(0, sinceMs), { state, dueMs }),
  );
}

/** A last attempt is repeated if other jobs were running when its worker died. */
function repeated(job: Job): Job[] {
  const isLast = job.attempts >= 2 && job.attempts + 1 >= job.options.attemptsMax;
  return isLast ? [{ ...job, run: undefined, state: 'waiting' }] : [];
}

/** An attempt has ended. A job with an heir does not run again. */
function ended({ heir, marks }: State, job: Job | undefined): State {
  const isOver = job?.state === 'failed' || job?.state === 'completed';
  return { job: heir && !isOver ? undefined : job, heir, marks };
}

/** The job that the id refers to. An heir counts as waiting until a worker has promoted it. */
const currentOf = ({ job, heir }: State): Job | undefined =>
  heir && job?.state !== 'active' ? { ...heir, state: 'waiting' } : job;

const marked = ({ marks }: State, mark: string | undefined) =>
  mark ? [...marks, mark].sort() : marks;

/** Whether the result is as expected. With an unknown outcome, any result is allowed. */
const gives = ({ isUnknown, result }, expected: unknown) => isUnknown || result === expected;

/** When an attempt ends, the job keeps the last value of its progress. */
const withProgress = (job: Job, { progress = job.progress }): Job => ({ ...job, progress });

function shows(job: Job, { info: { dueAtMs, ...found }, isOfList }): boolean {
  const { token, state, attempts, error, dueMs, options, progress, result } = job;
  const { priority, attemptsMax, group } = options;
  const expected = {
    token,
    state,
    attempts,
    error,
    priority,
    attemptsMax,
    group,
    progress,
    result,
  };
  // A list may read the progress when the attempt has ended.
  const isBlind = isOfList && state === 'active' && found.progress === undefined;
  const isDue = dueAtMs >= dueMs[0] && dueAtMs <= dueMs[1];
  return isDue && isSame({ ...found, ...(isBlind && { progress }) }, expected);
}

/** What `result(id)` settles with, if it does. */
function responseOf(job: Job | undefined): object | undefined {
  if (!job) return { error: 'RAFT_NO_JOB' };
  if (job.state !== 'failed' && (job.state !== 'completed' || job.run)) return undefined;
  return job.error ? { error: job.error } : { value: job.result };
}

/** For each operation, a function that returns the possible states after it. */
const steps = {
  add(state: State, add) {
    // A failed job gives up its id. `rests.ts` checks that it stays, and `arrive` continues its life.
    if (currentOf(state) && currentOf(state).state !== 'failed' && !add.replace)
      return !add.isUnknown && add.result === false ? [state] : [];
    if (!gives(add, true)) return [];
    const job = added(add.data, [add.beginMs, add.latestMs ?? add.endMs]);
    const marks = marked(state, add.mark);
    return [state.job?.state === 'active' ? { job: state.job, heir: job, marks } : { job, marks }];
  },
  /** A failed job gets this id, because another job has taken its own. */
  arrive(state: State, { info, options, endedMs }) {
    if (state.job || info.state !== 'failed') return [];
    const { token, attempts, error, progress, dueAtMs } = info;
    const dueMs = [dueAtMs - roundingMs, dueAtMs + roundingMs];
    const past = { state: 'failed', attempts, error, progress, dueMs, endedMs };
    return [{ ...state, job: { ...added({ token, options }, dueMs), ...past } }];
  },
  /** A job that was claimed before a `replace` still runs before its heir. */
  start(state: State, { token, attempt, attemptsMax, group, handle }) {
    const { job } = state;
    const isFree = job?.state === 'waiting' || (job?.state === 'active' && !job.run);
    if (!isFree || job.token !== token || attempt !== job.attempts + 1) return [];
    if (attemptsMax !== job.options.attemptsMax || group !== job.options.group) return [];
    return [{ ...state, job: { ...job, state: 'active', run: handle, progress: undefined } }];
  },
  progress(state: State, { handle, value }) {
    const { job } = state;
    return job?.run === handle ? [{ ...state, job: { ...job, progress: value } }] : [];
  },
  /** A worker that has lost the job changes nothing. So without an event, this need not happen. */
  stop(state: State, stop) {
    if (state.job?.run !== stop.handle) return [];
    const job = afterStop(withProgress(state.job, stop), stop);
    return state.heir || !stop.state || job.state === stop.state ? [ended(state, job)] : [];
  },
  finish(state: State, finish) {
    const { handle, next, beginMs, endMs } = finish;
    const { job, heir } = state;
    // Inside the `finish` callback, the id is free unless an heir has it.
    if (job?.run !== handle || (next && !gives(finish, !heir))) return [];
    const marks = marked(state, finish.mark);
    const kept = completed(withProgress(job, finish), beginMs, resultOfFinish(handle), handle);
    return [ended({ heir, marks }, next && !heir ? added(next, [beginMs, endMs]) : kept)];
  },
  /** The event `failed` for the job of a dead worker. */
  taken(state: State, { token, attempt, state: told }, moment: Moment) {
    const { job, heir } = state;
    if (job?.run !== orphan || job.token !== token || attempt !== job.attempts + 1) return [];
    const jobs = afterLoss(job, moment).filter((one) => heir || one.state === told);
    return jobs.map((one) => ended(state, one));
  },
  /** A run's signal has reported that its job was canceled. */
  cancelled: (state: State, { handle }) => (state.job?.run === handle ? [] : [state]),
  retry(state: State, retry) {
    const job = currentOf(state);
    if (job?.state !== 'failed' && job?.state !== 'delayed')
      return retry.result === false ? [state] : [];
    const attempts = job.state === 'failed' ? 0 : job.attempts;
    const dueMs = dueIn([retry.beginMs, retry.endMs], 0);
    const due = { ...job, state: 'waiting', attempts, dueMs, endedMs: undefined };
    return gives(retry, true) ? [{ job: due, marks: marked(state, retry.mark) }] : [];
  },
  remove(state: State, remove) {
    const job = currentOf(state);
    const fits = job !== undefined && (remove.state ?? job.state) === job.state;
    if (remove.result === false) return !fits || job.state === 'active' ? [state] : [];
    if (!fits || (job.state === 'active' && job.run !== orphan)) return [];
    return [{ marks: marked(state, remove.mark) }];
  },
  cancel(state: State, cancel) {
    const fits = ['waiting', 'delayed', 'active'].includes(currentOf(state)?.state);
    if (cancel.result === false) return fits ? [] : [state];
    return fits ? [{ marks: marked(state, cancel.mark) }] : [];
  },
  clear: (state: State, { endMs }) =>
    currentOf(state) || endMs < Infinity ? [{ marks: state.marks }] : [],
  read(state: State, read) {
    const { job, heir } = state;
    if (!read.info) return currentOf(state) ? [] : [state];
    const jobs = read.isOfList ? [job, heir && { ...heir, state: 'waiting' }] : [currentOf(state)];
    return jobs.some((one) => one && shows(one, read)) ? [state] : [];
  },
  result: (state: State, { result }) =>
    isSame(result, responseOf(currentOf(state))) ? [state] : [],
  marks: (state: State, { marks }) => (isSame(marks, state.marks) ? [state] : []),
};

/** What the workers and the store do between the runs of handlers. */
function maintenance(state: State, moment: Moment, facts: Facts): State[] {
  const { job, heir, marks } = state;
  const as = (fields: Partial<Job>) => ({ ...state, job: { ...job, ...fields } });
  const when = (is: boolean, next: State) => (is ? [next] : []);
  const gone = { marks };
  if (heir && job?.state !== 'active') return [{ job: heir, marks }];
  if (!job) return [];
  if (job.state === 'waiting') return [as({ state: 'active' })];
  if (job.state === 'delayed')
    return when(job.dueMs[0] <= moment.untilMs, as({ state: 'waiting' }));
  if (job.state === 'failed') return when(facts.mayTrim(moment, job.endedMs), gone);
  if (job.state === 'completed') {
    const isOver = job.endedMs + job.options.keepMs - roundingMs <= moment.untilMs;
    return [
      ...when(isOver, gone),
      ...when(job.run && facts.mayLose(moment), as({ run: undefined })),
    ];
  }
  if (job.run === orphan)
    return [...afterLoss(job, moment), ...repeated(job)].map((one) => ended(state, one));
  // A job whose handler has not begun may be given back.
  const unbegun = [ended(state, { ...job, state: 'waiting' }), as({ progress: undefined })];
  return [
    ...(job.run ? [] : unbegun),
    ...when(facts.mayLose(moment), as({ run: orphan, progress: undefined })),
  ];
}

export function jobModel(facts: Facts): Model<State> {
  return {
    initial: { marks: [] },
    step: (state, operation, moment) => steps[operation.type](state, operation, moment),
    meanwhile: (state, moment) => maintenance(state, moment, facts),
  };
}

/** The model of one schedule. Its state is the pattern, time zone and `overlap`, or `null`. */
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
