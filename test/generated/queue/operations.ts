/** Splits a queue's history into the operations of each job id and each schedule, for the model. */
import { type History, type Made, timesOf } from '../history.ts';
import type { Operation } from '../search.ts';
import { scheduleNames } from './calls.ts';
import { identityOf } from './handlers.ts';

/** One run of a handler: its events by their type, its calls of `progress`, and its worker. */
export type Attempt = Record<string, object>;
export type Runs = ReadonlyMap<string, Attempt>;

/** The calls that change one job. */
export const changes = /^queue\.(?:retry|remove|cancel)$/;

/** `keys`: the key of each id. `marks`: the values that the store has at the end. */
export function jobOperations(history: History, { keys, runs, marks }): Map<string, Operation[]> {
  const byKey = new Map<string, Operation[]>();
  /** The key whose model accounts for each mark. */
  const owners = new Map<string, string>();
  const scheduled = new Map<string, object>();
  const arrivals = arrivalsIn(history);
  const push = (key: string, operation: object) =>
    byKey.set(key, [...(byKey.get(key) ?? []), operation]);
  const sees = (job, options) => {
    if (job.schedule !== undefined && !arrivals.has(job.key))
      scheduled.set(job.key, { ...job, options });
  };
  for (const [key, arrival] of arrivals) push(key, arrival);
  // A completed job is still listed if its `finish` has given its id to another job.
  const givers = [...runs.values()].filter(({ finishing }) => finishing?.next);
  const isFormer = ({ isOfList, info }) =>
    isOfList &&
    info.state === 'completed' &&
    givers.some(({ start }) => start.token === info.token);
  const clears = [];
  const shown = new Set(history.calls.flatMap(infosIn).map(({ progress }) => progress));
  for (const made of history.calls.filter(hasEffectOrResult)) {
    if (made.call.method === 'queue.clear') clears.push({ type: 'clear', ...commonOf(made) });
    for (const [key, operation] of operationsOf(made, keys, history))
      if (!isFormer(operation)) push(key, operation);
    for (const info of infosIn(made)) sees({ ...info, ...identityOf(info) }, info.data?.options);
    for (const { token, key } of addedBy(made)) owners.set(`added/${token}`, key);
    const { method, handle, args } = made.call;
    if (changes.test(method)) owners.set(`changed/${handle}`, keys.get(args[0]) ?? args[0]);
  }
  for (const run of runs.values()) {
    const { key, token, options } = run.start;
    // A job that has finished cannot fail, and so cannot move to another key.
    owners.set(`finished/${token}`, key);
    for (const operation of operationsOfRun(run)) push(key, operation);
    for (const operation of operationsOfProgress(run, shown)) push(key, operation);
    sees(run.start, options);
  }
  for (const event of history.events.filter(({ type }) => type === 'taken')) {
    push(event.key, { ...event, beginMs: event.sinceMs, endMs: event.atMs });
    sees(event, event.options);
  }
  for (const [key, { token, options, addedAt }] of scheduled) {
    // A scheduled job may be added at any time after it is due, but only once.
    const atMs = addedAt + history.dateToNowMs;
    const times = { beginMs: atMs - 3, latestMs: atMs, endMs: Infinity };
    push(key, { type: 'add', data: { token, options }, isUnknown: true, ...times });
  }
  for (const [key, operations] of byKey) {
    const own = marks.list.filter((mark) => owners.get(mark) === key);
    // A call whose marker key is missing did not commit. The search would only find that out last.
    const open = operations.filter(
      ({ isUnknown, mark }) => !isUnknown || !mark || own.includes(mark),
    );
    byKey.set(key, [
      ...open,
      ...clears,
      { type: 'marks', marks: own, isRead: true, ...marks.times },
    ]);
  }
  const strange = marks.list.find((mark) => !owners.has(mark));
  if (strange) history.fail(`${strange} was written, but its call was rejected`);
  return byKey;
}

export function hasEffectOrResult({ outcome }: Made): boolean {
  return outcome?.kind !== 'rejected' && outcome?.done !== false;
}

function commonOf(made: Made) {
  const { outcome } = made;
  return { made, ...timesOf(made), isUnknown: outcome?.kind !== 'ok', result: outcome?.result };
}

export function addedBy({ call }: Made): object[] {
  return /^queue\.add/.test(call.method) ? call.args.flat() : [];
}

/** The jobs that a read has shown. */
export function infosIn({ call, outcome }: Made): object[] {
  if (outcome?.kind !== 'ok') return [];
  if (call.method === 'queue.jobs') return outcome.result.jobs;
  return call.method === 'queue.job' && outcome.result ? [outcome.result] : [];
}

/**
 * A failed job appears under a generated id when another job takes its own. No call can name that
 * id before a read has shown it, so the first such read shows the job as it arrived.
 */
function arrivalsIn({ calls, dateToNowMs }: History): Map<string, object> {
  const arrivals = new Map<string, object>();
  const reads = calls.filter((made) => infosIn(made).length > 0);
  for (const made of reads.sort((a, b) => a.outcome.endMs - b.outcome.endMs)) {
    for (const one of infosIn(made).filter(({ originalId }) => originalId !== undefined)) {
      arrivals.getOrInsert(one.id, {
        ...timesOf(made),
        type: 'arrive',
        info: infoOf(one, dateToNowMs),
        options: one.data?.options,
        endedMs: one.failedAt + dateToNowMs,
      });
    }
  }
  return arrivals;
}

/** The fields of a job that the model checks. */
function infoOf(job, dateToNowMs: number): object {
  const { state, attempts, error, priority, attemptsMax, dueAt, group, progress, result } = job;
  const { token } = identityOf(job);
  return {
    ...{ token, state, attempts, error: error?.code, priority, attemptsMax },
    ...{ group, progress, result, dueAtMs: dueAt + dateToNowMs },
  };
}

function* operationsOf(made: Made, keys, { dateToNowMs }: History) {
  const { method, args, options = {}, handle } = made.call;
  const common = commonOf(made);
  const key = keys.get(args[0]) ?? args[0];
  if (options.tx === 'throws') return;
  for (const data of addedBy(made)) {
    const mark = options.tx && `added/${data.token}`;
    const result = common.result?.added ?? true;
    // `settle()` reports on a commit, which may also belong to other jobs.
    const times = common.isUnknown && { endMs: Infinity };
    const { replace } = options;
    yield [data.key, { ...common, ...times, type: 'add', data, mark, result, replace }];
  }
  if (changes.test(method)) {
    const mark = options.tx && `changed/${handle}`;
    yield [key, { ...common, type: method.slice('queue.'.length), state: options.state, mark }];
  }
  if (common.isUnknown) return;
  const read = { ...common, type: 'read', isRead: true };
  if (method === 'queue.result') yield [key, { ...read, type: 'result' }];
  if (method === 'queue.job' && !common.result) yield [key, read];
  for (const one of infosIn(made)) {
    const { key } = identityOf(one);
    const info = infoOf(one, dateToNowMs);
    yield [
      key,
      { ...read, made: undefined, result: undefined, info, isOfList: method === 'queue.jobs' },
    ];
  }
}

/** This many `job.progress` calls per run are guaranteed to resolve only after they are stored. */
const promptCalls = 10;

/** `shown` holds the progress values that reads have returned. The search can omit the others. */
function* operationsOfProgress({ start, stop, finishing, progress }: Attempt, shown: Set<string>) {
  const { handle } = start;
  const overMs = Math.min(stop?.atMs ?? Infinity, finishing?.atMs ?? Infinity);
  for (const { serial, atMs, isLate, outcome, hasMetError } of progress) {
    const value = `${handle}#${serial}`;
    // The end of an attempt stores any value still in flight. After an error, it is stored later.
    const isStored =
      outcome?.kind === 'ok' && serial <= promptCalls && outcome.endMs < overMs && !hasMetError;
    if (isLate || !(isStored || shown.has(value))) continue;
    yield {
      type: 'progress',
      handle,
      value,
      beginMs: atMs,
      endMs: isStored ? outcome.endMs : Infinity,
    };
  }
}

function* operationsOfRun(run: Attempt) {
  const { start, stop, finishing, finished, failed, completed, worker } = run;
  const { handle } = start;
  const last = run.progress.findLast(({ isLate }) => !isLate);
  const progress = last && `${handle}#${last.serial}`;
  // The claim comes at some time before the handler.
  const claim = { ...start, beginMs: run.claimMs, endMs: start.atMs };
  yield claim;
  if (stop?.how === 'RAFT_JOB_CANCELLED') {
    const times = { beginMs: start.atMs, endMs: stop.atMs };
    yield { type: 'cancelled', handle, isRead: true, after: [claim], ...times };
  } else if (stop && stop.how !== 'RAFT_LEASE_ENDED') {
    // The worker decides a moment before it aborts the signal, and a moment after a handler's end.
    const times = { beginMs: stop.atMs - worker.lagMs, latestMs: stop.atMs + worker.lagMs };
    // An event comes after its commit. That of `completed` may be the commit of `finish`.
    const event = failed ?? (finishing ? undefined : completed);
    yield { ...stop, ...times, progress, state: event?.state, endMs: event?.atMs ?? Infinity };
  }
  const made = finishing && { sentMs: finishing.atMs, outcome: finished?.outcome };
  if (!made || !hasEffectOrResult(made)) return;
  const { isUnknown, beginMs, endMs } = commonOf(made);
  const times = { beginMs, endMs: Math.min(endMs, completed?.atMs ?? Infinity) };
  const { next } = finishing;
  const mark = `finished/${start.token}`;
  yield {
    type: 'finish',
    handle,
    mark,
    next,
    progress,
    isUnknown,
    result: finished?.added,
    ...times,
  };
}

export function scheduleOperations(history: History): Map<string, Operation[]> {
  const calls = history.calls.filter(hasEffectOrResult);
  const operationOf = (name: string, made: Made) => {
    const { method, args, options = {} } = made.call;
    const common = { ...commonOf(made), type: method.slice('queue.'.length) };
    if (method === 'queue.schedules' && !common.isUnknown) {
      const {
        cron,
        timeZone,
        overlap = 'allow',
      } = common.result.find((one) => one.name === name) ?? {};
      return {
        ...common,
        type: 'read',
        isRead: true,
        pattern: cron ? { cron, timeZone, overlap } : null,
      };
    }
    const isOwn = method === 'queue.clear' || (/schedule$/.test(method) && args[0] === name);
    const { timeZone = 'UTC', overlap = 'allow' } = options;
    return isOwn ? { ...common, pattern: { cron: args[1], timeZone, overlap } } : [];
  };
  return new Map(
    scheduleNames.map((name) => [name, calls.flatMap((made) => operationOf(name, made))]),
  );
}
