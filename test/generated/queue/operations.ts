/** Turns the history of a queue into the operations of each id, and of each schedule. */
import { type History, type Made, timesOf } from '../history.js';
import type { Operation } from '../search.js';
import { scheduleNames } from './calls.js';
import { identityOf } from './methods.js';

/** One run of a handler: its events, by their type. */
export type Runs = ReadonlyMap<string, Record<string, object>>;

/** `keys`: the key of each id. `marks`: the values that the store has at the end. */
export function jobOperations(history: History, { keys, runs, marks }): Map<string, Operation[]> {
  const byKey = new Map<string, Operation[]>();
  const tokens = new Map<string, string>();
  const scheduled = new Map<string, object>();
  const push = (key: string, operation: object) =>
    byKey.set(key, [...(byKey.get(key) ?? []), operation]);
  const sees = (job, options) => {
    tokens.set(job.token, job.key);
    if (job.schedule !== undefined) scheduled.set(job.key, { ...job, options });
  };
  const clears = [];
  for (const made of history.calls.filter(hasEffectOrResult)) {
    if (made.call.method === 'queue.clear') clears.push({ type: 'clear', ...commonOf(made) });
    for (const [key, operation] of operationsOf(made, keys, history)) push(key, operation);
    for (const info of infosIn(made)) sees({ ...info, ...identityOf(info) }, info.data?.options);
    for (const data of addedBy(made)) sees(data);
  }
  for (const run of runs.values()) {
    const { key, options } = run.start;
    for (const operation of operationsOfRun(run)) push(key, operation);
    sees(run.start, options);
  }
  for (const [key, { token, options, addedAt }] of scheduled) {
    // It may come at any later time, but only once.
    const atMs = addedAt + history.dateToNowMs;
    const times = { beginMs: atMs - 3, latestMs: atMs, endMs: Infinity };
    push(key, { type: 'add', data: { token, options }, isUnknown: true, ...times });
  }
  for (const [key, operations] of byKey) {
    const own = marks.list.filter((mark) => tokens.get(mark.split('/')[1]) === key);
    operations.push(...clears, { type: 'marks', marks: own, isRead: true, ...marks.times });
  }
  const strange = marks.list.find((mark) => !tokens.has(mark.split('/')[1]));
  if (strange) history.fail(`${strange} was written, but its call was rejected`);
  return byKey;
}

function hasEffectOrResult({ outcome }: Made): boolean {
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

function* operationsOf(made: Made, keys, { dateToNowMs }: History) {
  const { method, args, options = {} } = made.call;
  const common = commonOf(made);
  const key = keys.get(args[0]) ?? args[0];
  for (const data of options.tx === 'throws' ? [] : addedBy(made)) {
    const mark = options.tx && `added/${data.token}`;
    const result = common.result?.added ?? true;
    // `settle()` tells of a commit, which may be that of other jobs, too.
    const times = common.isUnknown && { endMs: Infinity };
    yield [data.key, { ...common, ...times, type: 'add', data, mark, result }];
  }
  if (method === 'queue.retry') yield [key, { ...common, type: 'retry' }];
  if (method === 'queue.remove') yield [key, { ...common, type: 'remove', state: options.state }];
  const read = { ...common, type: 'read', isRead: true };
  if (method === 'queue.job' && !common.isUnknown && !common.result) yield [key, read];
  for (const one of infosIn(made)) {
    const { state, attempts, error, priority, attemptsMax, dueAt } = one;
    const { key, token } = identityOf(one);
    const info = { token, state, attempts, error: error?.code, priority, attemptsMax };
    yield [key, { ...read, made: undefined, info: { ...info, dueAtMs: dueAt + dateToNowMs } }];
  }
}

function* operationsOfRun({ start, stop, finishing, finished, worker }) {
  const { handle } = start;
  // The claim comes at some time before the handler.
  yield { ...start, beginMs: worker.beginMs, endMs: start.atMs };
  if (stop && stop.how !== 'RAFT_LEASE_ENDED') {
    // The worker decides a moment before it aborts the signal, and a moment after a handler's end.
    const times = { beginMs: stop.atMs - worker.lagMs, latestMs: stop.atMs + worker.lagMs };
    yield { ...stop, ...times, endMs: Infinity };
  }
  const made = finishing && { sentMs: finishing.atMs, outcome: finished?.outcome };
  if (!made || !hasEffectOrResult(made)) return;
  const { isUnknown, result, beginMs, endMs } = commonOf(made);
  const { next } = finishing;
  yield { type: 'finish', handle, next, isUnknown, result: result?.added, beginMs, endMs };
}

export function scheduleOperations(history: History): Map<string, Operation[]> {
  const calls = history.calls.filter(hasEffectOrResult);
  const operationOf = (name: string, made: Made) => {
    const { method, args, options = {} } = made.call;
    const common = { ...commonOf(made), type: method.slice('queue.'.length) };
    if (method === 'queue.schedules' && !common.isUnknown) {
      const { cron, timeZone } = common.result.find((one) => one.name === name) ?? {};
      return { ...common, type: 'read', isRead: true, pattern: cron ? { cron, timeZone } : null };
    }
    const isOwn = method === 'queue.clear' || (/schedule$/.test(method) && args[0] === name);
    return isOwn
      ? { ...common, pattern: { cron: args[1], timeZone: options.timeZone ?? 'UTC' } }
      : [];
  };
  return new Map(
    scheduleNames.map((name) => [name, calls.flatMap((made) => operationOf(name, made))]),
  );
}
