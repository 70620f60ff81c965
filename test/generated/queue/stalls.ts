/**
 * Finds stalls and inconsistencies in the observer's reads of the queue. Those reads are not
 * atomic, and events arrive after their commits, so a finding counts only if later reads confirm
 * it.
 */
import type { JobInfo, QueueOptions } from '../../../src/features/queue/index.ts';
import { type History, lineOf, shown, timesOf } from '../history.ts';
import { states } from './calls.ts';
import { graceEndOf } from './groups.ts';
import { roundingMs } from './model.ts';
import { type Attempt, hasEffectOrResult } from './operations.ts';
import { isHeir, misplacedIn, orderOf, pendingIn, type Sight, tokenOf } from './rests.ts';
import { linesOf } from './rules.ts';

export interface Scene {
  readonly sight: Sight;
  readonly history: History;
  /** Each worker has `slots` (0 once it is closing), and its `running` and `stopping` runs. */
  readonly workers: readonly object[];
  readonly runs: readonly Attempt[];
  /** For each job token, the first wall clock time at which the job was known to exist. */
  readonly storedAt: ReadonlyMap<string, number>;
  readonly options: QueueOptions;
  /** With tiny limits, the number of starts that the queue counts in the current window. */
  readonly mergedStarts: number | undefined;
}

/** How long a job that must run alone initially blocks its client's other jobs. */
const aloneMs = 15_000;

/**
 * The minimum time for which a job is kept if its worker dies after `finish`, before it returns.
 */
const finishedMs = 60_000;

const attemptOf = (info: JobInfo) => `${tokenOf(info)} after ${info.attempts} attempts`;

export function stallsOf(scene: Scene): string[] {
  const isServed = scene.workers.some(({ slots }) => slots > 0);
  const checks = [
    ofRuns,
    ofJobs,
    ofMetrics,
    ...(isServed ? [ofClaims, ofMaintenance, ofReplacements] : []),
  ];
  return checks.flatMap((check) => [...check(scene)]);
}

/** A replacement is put in order by a separate commit, after the job that it replaces has ended. */
function* ofReplacements({ sight, history }: Scene) {
  const { token } = misplacedIn(history, sight) ?? {};
  if (orderOf(history).replaces(token)) yield `the replacement ${token} has no place`;
}

function* ofRuns({ sight, workers }: Scene) {
  for (const { handle, slots, running, stopping } of workers) {
    if (slots + running.length + stopping.length === 0) yield `${handle} does not close`;
    for (const { start, progress } of running.filter(({ finishing }) => !finishing)) {
      const info = sight.active.find((one) => tokenOf(one) === start.token);
      const newest = progress.at(-1);
      if (!info) yield `${start.handle} runs, but its job is not active`;
      else if (
        newest?.outcome?.kind === 'ok' &&
        info.progress !== `${start.handle}#${newest.serial}`
      )
        yield `the progress ${newest.serial} of ${start.handle} is not stored`;
      if (start.dateMs + start.options?.timeoutMs < sight.atMs)
        yield `${start.handle} outlasts its timeoutMs`;
    }
  }
}

function* ofJobs({ sight, history, runs }: Scene) {
  const { counts, active, completed, atMs } = sight;
  const pending = pendingIn(sight);
  for (const state of states.filter((one) => counts[one] !== sight[one].length))
    yield `${counts[state]} jobs count as ${state}, and ${sight[state].length} are`;
  const turns = [
    ...active.flatMap(({ group }) => linesOf({ group })),
    ...pending
      .filter(
        ({ id }) =>
          !history.calls.some(({ call }) => call.method === 'queue.retry' && call.args[0] === id),
      )
      .flatMap(({ data }) => linesOf({ overlap: data?.options.overlap }, data?.token)),
  ];
  for (const line of turns.filter((one, at) => turns.indexOf(one) < at))
    yield `two jobs have the turn in ${line}`;
  const mayHaveDied = ({ finishing: { atMs: sinceMs }, completed: event }: Attempt) =>
    history
      .roundsAt({ sinceMs, untilMs: event?.atMs ?? Infinity })
      .some(({ hasFaults }) => hasFaults);
  for (const info of completed) {
    const finishes = runs.filter(
      ({ start, finishing }) => start.token === tokenOf(info) && finishing,
    );
    const keepMs = Math.max(info.data.options.keepMs, finishes.some(mayHaveDied) ? finishedMs : 0);
    if (info.completedAt + keepMs < atMs) yield `${tokenOf(info)} outlasts its keepMs`;
  }
  for (const made of history.pending.filter(({ call }) => call.method === 'queue.result'))
    if (!pending.some(({ id }) => id === made.call.args[0])) yield `no response to ${lineOf(made)}`;
}

function* ofMetrics({ sight, history, runs, storedAt }: Scene) {
  const { counts, waiting, delayed, atMs, nowMs, endMs } = sight;
  if (counts.oldestDueMs === undefined) return;
  // A job may count from its call of `add`, or only from the commit of that.
  const jobs = [...waiting, ...delayed];
  const { overlapsClear } = orderOf(history);
  const inPlace = jobs.filter((info) => !overlapsClear(tokenOf(info)));
  const firstAt = Math.min(...jobs.map(({ dueAt }) => dueAt));
  const lastAt = Math.min(
    ...inPlace.map((info) => Math.max(info.dueAt, storedAt.get(tokenOf(info)))),
  );
  const least = Math.max(0, atMs - roundingMs - lastAt);
  const most = Math.max(0, atMs + endMs - nowMs + roundingMs - firstAt);
  if (!(counts.oldestDueMs >= least && counts.oldestDueMs <= most))
    yield `oldestDueMs is not the age of the job that is due at ${firstAt}`;
  const totals = totalsOf(history, runs);
  for (const [name, [least, most]] of Object.entries(totals))
    if (!(counts[name] >= least && counts[name] <= most))
      yield `${name} is ${counts[name]}, and not within ${least} and ${most}`;
}

/** Returns the range of each total. A fault may hide an event, and `clear` resets the totals. */
function totalsOf({ calls, events, rounds }: History, runs: readonly Attempt[]) {
  const clears = calls.filter(
    (made) => made.call.method === 'queue.clear' && hasEffectOrResult(made),
  );
  const keptMs = Math.max(...clears.map((made) => timesOf(made).endMs));
  const lostMs = Math.max(
    ...clears.map(({ outcome }) => (outcome?.kind === 'ok' ? outcome.beginMs : -Infinity)),
  );
  const kept = runs.filter(({ start }) => start.atMs > keptMs);
  const possible = runs.filter(({ completed, failed }) => !((completed ?? failed)?.atMs < lostMs));
  const mayComplete = ({ stop, finishing, finished }) =>
    stop?.how === 'returned' || (finishing && finished?.outcome.kind !== 'rejected');
  const hasFailed = ({ failed }) => failed?.state === 'failed';
  const taken = events.filter(({ type, state }) => type === 'taken' && state === 'failed');
  const wasHurt = rounds.some(({ hasFaults, endMs }) => hasFaults && endMs > lostMs);
  return {
    completedTotal: [
      kept.filter(({ completed }) => completed).length,
      possible.filter(mayComplete).length,
    ],
    failedTotal: [
      kept.filter(hasFailed).length + taken.filter(({ sinceMs }) => sinceMs > keptMs).length,
      wasHurt ? Infinity : possible.filter(hasFailed).length + taken.length,
    ],
  };
}

/**
 * Returns how long a job may block its client's other jobs. It is 0 unless the job's last attempt
 * was repeated after three worker crashes.
 */
export function holdMsOf(
  { token, attempt, attemptsMax },
  runs: Iterable<Attempt>,
  history: History,
) {
  if (attemptsMax < 3 || attempt < attemptsMax) return 0;
  const lost = [...runs].filter(
    ({ start, stop, failed }) => start.token === token && !failed && stop?.how !== 'snoozed',
  );
  const taken = history.events.filter((event) => event.type === 'taken' && event.token === token);
  const unbegun = taken.filter(
    (event) => !lost.some(({ start }) => start.attempt === event.attempt),
  );
  // A last attempt that is lost between its claim and its handler leaves no event.
  const sinceMs = Math.max(
    ...lost.map(({ start }) => start.atMs),
    ...taken.map(({ atMs }) => atMs),
  );
  const unseen = history.roundsAt({ sinceMs, untilMs: Infinity }).some((one) => one.hasOutages);
  const deaths = lost.length + unbegun.length + Number(unseen);
  return deaths < 3 ? 0 : aloneMs * 2 ** (deaths - 3);
}

function* ofClaims(scene: Scene) {
  const { sight, workers, runs, history } = scene;
  const running = workers.flatMap((worker) => [...worker.running, ...worker.stopping]);
  const unbegun = sight.active.filter(
    (info) => !running.some(({ start }) => start.token === tokenOf(info)),
  );
  const waits = (info: JobInfo) =>
    holdMsOf({ ...info, token: tokenOf(info), attempt: info.attempts + 1 }, runs, history) > 0;
  // The history doesn't show which client claimed the job.
  if (unbegun.some(waits)) return;
  const alone = running.filter(
    ({ start, holdMs }) => holdMs > 0 && start.atMs + holdMs > sight.nowMs,
  );
  if (alone.length === 0)
    yield* unbegun.map((info) => `${attemptOf(info)} is active, but does not run`);
  const free = workers.find(
    ({ name, slots, running, stopping }) =>
      running.length + stopping.length < slots && !alone.some(({ start }) => start.name === name),
  );
  if (!free || isLimited(scene)) return;
  // Workers that compete for `activeMax` claim one after the other, so each start is progress.
  const open = workers.filter(({ slots }) => slots > 0);
  const slots = open.reduce((sum, worker) => sum + worker.slots, 0);
  const compete = open.length > 1 && slots > sight.limits.activeMax;
  const since = compete ? `, since start ${runs.length}` : '';
  for (const info of sight.waiting.filter((one) => !isBehindAnother(one, scene)))
    yield `${attemptOf(info)} waits beside ${free.handle}${since}`;
}

function isLimited({ sight, runs, history, mergedStarts }: Scene): boolean {
  const { activeMax = Infinity, startsMax, windowMs } = sight.limits;
  if (sight.isPaused || sight.active.length >= activeMax) return true;
  const sinceMs = sight.nowMs - windowMs;
  // A claim counts, even if its worker closes, or its job is taken away, before the handler begins.
  const mayHaveClaimed = ({ call, sentMs, outcome }) =>
    /close|cancel|clear/.test(call.method) && (outcome?.endMs ?? sentMs) > sinceMs;
  const starts = runs.filter(({ start }) => start.atMs > sinceMs);
  const count = starts.length + history.calls.filter(mayHaveClaimed).length;
  // If the queue keeps only a few timestamps, it counts earlier starts at the time of a later one.
  return count >= startsMax || (mergedStarts >= startsMax && count > 0);
}

/**
 * A job blocks its group while it runs, cleans up, awaits a retry, or is an earlier replacement.
 */
function isBehindAnother(info: JobInfo, { sight, runs, history }: Scene): boolean {
  const hasBegun = (one: JobInfo) =>
    one.attempts > 0 || runs.some(({ start }) => start.token === tokenOf(one));
  const { isEarlier } = orderOf(history);
  const heirs = sight.waiting.filter(
    (one) =>
      isHeir(one, sight) && one.dueAt <= sight.atMs && !isEarlier(tokenOf(info), tokenOf(one)),
  );
  const stopping = runs.filter((run) => graceEndOf(run) > sight.nowMs).map(({ start }) => start);
  const turns = [...sight.active, ...sight.delayed.filter(hasBegun), ...heirs, ...stopping];
  return isHeir(info, sight) || (info.group && turns.some(({ group }) => group === info.group));
}

function* ofMaintenance({ sight, options }: Scene) {
  const { delayed, failed, schedules, atMs } = sight;
  const { failedMax, failedBytesMax, failedKeepMs } = options;
  for (const info of delayed) if (info.dueAt < atMs) yield `${attemptOf(info)} is due, but delayed`;
  for (const one of schedules) if (one.nextAt < atMs) yield `${shown(one)} has no job`;
  if (failed.length > failedMax) yield `${failed.length} failed jobs are kept`;
  const bytes = failed.reduce((sum, { data }) => sum + 50 + (data?.padding?.length ?? 0), 0);
  if (bytes > failedBytesMax) yield `failed jobs of ${bytes} bytes are kept`;
  for (const info of failed)
    if (info.failedAt + failedKeepMs < atMs) yield `${tokenOf(info)} outlasts failedKeepMs`;
}
