/**
 * Checks the rules that make a job wait: a pause, the limits, its group, and a schedule that skips
 * overlapping runs. The exact time of a claim is unknown, so each check assumes the time that is
 * most favorable to the queue.
 */
import { isDeepStrictEqual as isSame } from 'node:util';
import { type History, lineOf, type Made, shown, timesOf } from '../history.ts';
import { roundingMs } from './model.ts';
import { type Attempt, hasEffectOrResult, type Runs } from './operations.ts';
import { orderOf, type Sight, tokenOf } from './rests.ts';

export interface Past {
  readonly history: History;
  readonly runs: Runs;
  readonly sights: readonly Sight[];
  readonly isRealTime: boolean;
}

/** A run whose worker certainly owned the job from `startMs` to `heldMs`. */
interface Hold {
  readonly start: Attempt['start'];
  /** Its claim has committed after this time. */
  readonly claimMs: number;
  readonly startMs: number;
  readonly heldMs: number;
}

export interface Fault {
  readonly text: string;
  readonly atMs: number;
}

export function faultOfRules(past: Past): Fault | undefined {
  const holds = holdsOf(past);
  const pause = new Setting(
    past,
    /^queue\.(?:pause|resume)$/,
    ({ call }) => call.method === 'queue.pause',
    false,
  );
  const limits = new Setting(past, /^queue\.setLimits$/, ({ call }) => call.args[0], {});
  const paused = holds.find((one) =>
    pause.within(one.claimMs, one.startMs).every(({ value }) => value),
  );
  if (paused) return { text: `${nameOf(paused)} in a pause`, atMs: paused.startMs };
  const wrong = pause.wrongRead('queue.isPaused') ?? limits.wrongRead('queue.limits');
  if (wrong) return { text: `the model cannot explain ${lineOf(wrong)}`, atMs: wrong.sentMs };
  return (
    faultOfActiveMax(holds, limits) ?? faultOfStartsMax(holds, limits) ?? faultOfTurns(holds, past)
  );
}

const nameOf = ({ start }: Hold) =>
  `${start.token} has started as ${start.handle} at ${start.atMs}`;

/** Tracks a queue-wide setting, such as the limits, through the calls that change it. */
class Setting {
  readonly #calls: readonly Made[];
  readonly #writes: { beginMs: number; endMs: number; isSure: boolean; value: unknown }[];

  constructor({ history, isRealTime }: Past, methods: RegExp, valueIn, initial: unknown) {
    this.#calls = history.calls;
    const writeOf = (made: Made) => {
      const { beginMs, endMs } = timesOf(made);
      // In virtual time, no request outlasts the round after its end.
      const index = history.rounds.findIndex((round) => round.endMs > made.outcome?.endMs);
      const lastMs = isRealTime || index < 0 ? undefined : history.rounds[index + 1]?.endMs;
      const isSure = made.outcome?.kind === 'ok';
      return { beginMs, endMs: Math.min(endMs, lastMs ?? Infinity), isSure, value: valueIn(made) };
    };
    const own = history.calls.filter(
      (made) => methods.test(made.call.method) && hasEffectOrResult(made),
    );
    this.#writes = [{ beginMs: -Infinity, endMs: -Infinity, value: initial }, ...own.map(writeOf)];
  }

  /** Returns the writes that may be in effect at some time in the interval. */
  within(fromMs: number, toMs: number): { value: unknown }[] {
    const done = this.#writes.filter(({ isSure, endMs }) => isSure && endMs < fromMs);
    const newestMs = Math.max(...done.map(({ beginMs }) => beginMs));
    return this.#writes.filter(({ beginMs, endMs }) => beginMs <= toMs && endMs >= newestMs);
  }

  wrongRead(method: string): Made | undefined {
    const fits = ({ beginMs, endMs, result }) =>
      this.within(beginMs, endMs).some(({ value }) => isSame(value, result));
    return this.#calls.find(
      ({ call, outcome }) => call.method === method && outcome?.kind === 'ok' && !fits(outcome),
    );
  }
}

/** Returns the runs in start order, omitting handlers that started after their job was lost. */
function holdsOf({ history, runs, sights }: Past): Hold[] {
  const { sentMsOf } = orderOf(history);
  const lastOf = new Map<string, number>();
  const ordered = [...runs.values()].sort((a, b) => a.start.atMs - b.start.atMs);
  return ordered.flatMap((run) => {
    const { start } = run;
    const heldMs = heldMsOf(run);
    if (heldMs === undefined) return [];
    const isIdle = (info) => tokenOf(info) === start.token;
    const idle = sights.findLast(
      ({ endMs, waiting, delayed }) =>
        endMs < start.atMs && (waiting.some(isIdle) || delayed.some(isIdle)),
    );
    const times = [run.claimMs, sentMsOf(start.token), lastOf.get(start.token), idle?.nowMs];
    const claimMs = Math.max(...times.filter(Boolean));
    lastOf.set(start.token, heldMs);
    return [{ start, claimMs, startMs: start.atMs, heldMs }];
  });
}

/** Returns until when a run certainly owned its job. Only the owner can commit the outcome. */
function heldMsOf({ stop, finishing, finished, failed, completed, restMs }: Attempt) {
  if (finished?.outcome.kind === 'ok') return finishing.atMs;
  if (!(failed || completed)) return restMs;
  return Math.min(stop?.atMs ?? Infinity, finishing?.atMs ?? Infinity);
}

/**
 * Checks `activeMax`: the last of several overlapping jobs was claimed while the others were
 * active.
 */
function faultOfActiveMax(holds: readonly Hold[], limits: Setting): Fault | undefined {
  for (const [at, hold] of holds.entries()) {
    const running = [...holds.slice(0, at).filter(({ heldMs }) => heldMs > hold.startMs), hold];
    const fromMs = Math.max(...running.map(({ claimMs }) => claimMs));
    const fits = ({ value }) => running.length <= (value.activeMax ?? Infinity);
    if (!limits.within(fromMs, hold.startMs).some(fits))
      return {
        text: `activeMax is exceeded: ${running.map(nameOf).join(', ')}`,
        atMs: hold.startMs,
      };
  }
}

/** Checks `startsMax`. Across a `setLimits`, the highest number and the shortest window apply. */
function faultOfStartsMax(holds: readonly Hold[], limits: Setting) {
  for (const [at, { startMs }] of holds.entries()) {
    const { startsMax, windowMs } = limits.within(startMs, startMs)[0].value;
    if (startsMax === undefined || at < startsMax) continue;
    const started = holds.slice(at - startsMax, at + 1);
    const fromMs = Math.min(...started.map(({ claimMs }) => claimMs));
    const isLooser = ({ value }) => !(value.startsMax <= startsMax && value.windowMs >= windowMs);
    if (limits.within(fromMs, startMs).some(isLooser)) continue;
    if (startMs - fromMs + roundingMs < windowMs)
      return {
        text: `${shown({ startsMax, windowMs })} is exceeded: ${started.map(nameOf).join(', ')}`,
        atMs: startMs,
      };
  }
}

/** Names the sequences in which a job must run alone: its group, and a schedule that skips. */
export function linesOf({ group, overlap } = {}, origin: string): string[] {
  return [group && `the group ${group}`, overlap === 'skip' && `the schedule of ${origin}`].filter(
    Boolean,
  );
}

/**
 * Checks that no later job of a group runs between a job's first start and its completion or final
 * failure. Only `retry` brings a job back after that.
 */
function faultOfTurns(holds: readonly Hold[], { history, sights, runs }: Past): Fault | undefined {
  const { isEarlier } = orderOf(history);
  const retries = history.calls.filter(
    (made) =>
      made.call.method === 'queue.retry' &&
      hasEffectOrResult(made) &&
      made.outcome?.result !== false,
  );
  const retriesOf = (id: string, untilMs: number) =>
    retries.filter(({ call, sentMs }) => call.args[0] === id && sentMs <= untilMs);
  /** A failed job that is retried comes before each job of its group that has not begun. */
  function isRetriedBefore(job, { start, claimMs }: Hold): boolean {
    const before = [...runs.values()].filter((run) => run.start.atMs < start.atMs);
    return (
      before.some((run) => run.start.token === job.token && run.failed?.state === 'failed') &&
      retriesOf(job.id, job.untilMs).every((made) => timesOf(made).endMs < claimMs) &&
      start.attempt === 1 &&
      !before.some((run) => run.start.token === start.token) &&
      retriesOf(start.id, start.atMs).length === 0
    );
  }
  const held = holds.map(({ start, startMs, heldMs }) => ({ ...start, startMs, untilMs: heldMs }));
  const listed = sights.flatMap(({ waiting, delayed, nowMs }) =>
    [...waiting, ...delayed].map((info) => ({
      ...{ id: info.id, token: tokenOf(info), origin: info.data?.token },
      ...{ options: info.data?.options, untilMs: nowMs },
    })),
  );
  const alive = [...held, ...listed].filter((job) => linesOf(job.options, job.origin).length > 0);
  for (const hold of holds) {
    const { token, options, origin } = hold.start;
    for (const line of linesOf(options, origin)) {
      const isFirst = (job) => {
        if (job.token === token || job.untilMs <= hold.startMs) return false;
        if (!linesOf(job.options, job.origin).includes(line)) return false;
        if (job.startMs <= hold.startMs) return true;
        if (retriesOf(job.id, job.untilMs).length > 0)
          return line.startsWith('the group') && isRetriedBefore(job, hold);
        const hasBegun = held.some((one) => one.token === job.token && one.startMs < hold.startMs);
        const isRetried = retriesOf(hold.start.id, hold.startMs).length > 0;
        return hasBegun || (!job.options.delayMs && !isRetried && isEarlier(job.token, token));
      };
      const first = alive.find(isFirst);
      if (first)
        return {
          text: `${nameOf(hold)}, but ${first.token} has the turn in ${line}`,
          atMs: hold.startMs,
        };
    }
  }
}
