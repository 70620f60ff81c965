/**
 * The trials: experiments that `simulate` runs on a user's state machine to find bugs that would
 * make the nodes of a cluster diverge.
 *
 * Each trial replays recorded commands on two instances (`replay.ts`). The control only applies
 * them. The subject also undergoes something that can happen to a single node, such as a different
 * clock, a query or a restore. Both must behave the same, and each trial carries the diagnosis and
 * advice to show if they do not.
 *
 * The commands come in `rounds`, after each of which the states are compared. `repeats` are recent
 * commands that are applied again at the end. `replay.event` is the sentence that an error message
 * uses to say what was done to the subject.
 */

import { untilSettled } from '../../../base/time/microtasks.ts';
import { firstWallClockMs } from '../../sim/process-host.ts';
import { framesText, userFramesOf } from '../calls/call-site.ts';
import { compareResponses, compareSnapshots } from './compare.ts';
import { dayMs, type Input, yearMs } from './environment.ts';
import { applyText, queryText, type Replay, type Script } from './replay.ts';

/** The explanation of a failure. */
export interface Diagnosis {
  readonly mistake: string;
  /** The lines of the user's code that are responsible, each after a line break. */
  readonly location?: string;
  readonly advice: string;
}

export interface Trial extends Diagnosis {
  /**
   * The input that the trial varies. The trial is skipped unless an earlier one saw the state
   * machine use that input.
   */
  readonly varies?: Input;
  /** Returns the initial offset of the subject's clock from the time in the log. */
  clockOffsetMs?(script: Script): number;
  /**
   * The trial to run instead if the subject throws an error, which in this trial does not prove a
   * bug.
   */
  readonly ifSubjectThrows?: Trial;
  run(replay: Replay): void | Promise<void>;
}

/**
 * Limits for `grow`. They are enough to fill a second snapshot piece if a piece holds 1,024 rows or
 * 64 KiB.
 */
const growth = { commands: 2_048, bytes: 2 ** 17, measuredEvery: 32 } as const;

/**
 * How often pending timers are fired in a row. This lets a timer start further timers, as a
 * debounced function does.
 */
const timerRounds = 3;

export const differentNodes: Diagnosis = {
  mistake: 'two nodes diverged after applying the same commands',
  advice:
    'Look for a module-level variable, use of the clock or of random numbers, a query() that ' +
    'changes the state, or a field that restore() does not set.',
};

export const sharedState: Diagnosis = {
  mistake: 'its instances share state, such as a module-level variable',
  advice: 'Create all state inside createStateMachine().',
};

const oldState: Diagnosis = {
  mistake: 'restore() keeps part of the previous state',
  advice: 'Make restore() replace all state, including indexes and caches.',
};

/** The baseline trial: both instances are treated alike, apart from their random numbers. */
export const plainReplay: Trial = {
  mistake: 'apply() depends on something outside its instance, such as a module-level variable',
  advice:
    'Create all state inside createStateMachine(). If a library generates random values, ' +
    "as uuid, nanoid and SQLite's random() do, pass them in the command instead.",
  run: applyAlike,
};

const readsClock: Trial = {
  mistake: 'apply() depends on the local clock or on random numbers',
  advice: 'Use context.nowMs and context.random() instead, which are the same on every node.',
  varies: 'clock',
  run: driftClock,
};

/**
 * A trial that shifts the subject's clock by some years, to a random day and hour. The simulated
 * clock starts in 2027.
 */
function shiftedBy(years: number): Trial {
  return { ...readsClock, clockOffsetMs: ({ jitter }) => Math.round((years + jitter) * yearMs) };
}

const lateChange: Diagnosis = {
  mistake: 'a callback changes the state after the method that scheduled it has returned',
  advice: 'Change the state only synchronously, never in a timer or promise callback.',
};

/**
 * All trials. The order matters, because a bug may also fail the trials after the one that
 * diagnoses it.
 */
export const trials: readonly Trial[] = [
  plainReplay,
  { ...readsClock, clockOffsetMs: () => 0 },
  // These offsets put the subject after and before the deadlines, from 1970 to beyond 2030.
  shiftedBy(0),
  // A metric such as `Date.now() - context.nowMs` may throw on a negative value, so there is a
  // fallback.
  { ...shiftedBy(-57), ifSubjectThrows: { ...shiftedBy(-57), run: backdateLog } },
  // A metric with time buckets may loop once per second of this jump, so it must not be decades.
  shiftedBy(3),
  {
    mistake: 'query() changes the state',
    advice:
      'A query runs on only one node, so the nodes would diverge. Make the change in apply(), or work on a copy.',
    run: runQueries,
  },
  { ...lateChange, varies: 'timer', run: (replay) => runCallbacks(replay, { restores: false }) },
  {
    mistake: 'apply() changes the state and then throws',
    advice:
      'When apply() throws, the caller is told that nothing changed. Validate the command before changing the state.',
    run: skipFailures,
  },
  {
    mistake: 'the pieces that snapshot() yields include changes made after the snapshot started',
    advice: 'Yield the pieces from a copy of the state, or from data that apply() never modifies.',
    run: saveSlowly,
  },
  {
    mistake: 'snapshot() omits part of the state, or restore() does not load it',
    advice: 'Save every field in snapshot(), and replace every field in restore().',
    run: restart,
  },
  { ...oldState, run: (replay) => lag(replay, 0) },
  { ...oldState, run: (replay) => lag(replay, 1) },
  { ...oldState, run: restoreOlderSnapshot },
  { ...lateChange, varies: 'timer', run: (replay) => runCallbacks(replay, { restores: true }) },
  { ...lateChange, run: (replay) => runCallbacks(replay, { restores: false }) },
];

/**
 * The trial for shared state: applies the commands to the control only, and expects the subject not
 * to change. Returns false if this proves nothing, because an idle instance is not stable anyway.
 */
export function stayIdle(replay: Replay): boolean {
  const { subject, script } = replay;
  const results = script.queries.map(
    (encodedQuery) => [encodedQuery, subject.query(encodedQuery)] as const,
  );
  const blank = subject.snapshot();
  // A query that changes the state is diagnosed by another trial.
  const isSteady =
    results.every(([one, result]) => compareResponses(subject.query(one), result) === 'equal') &&
    compareSnapshots(subject.snapshot(), blank) === 'equal';
  if (!isSteady) return false;
  for (const round of script.rounds.slice(1)) {
    for (const command of round) replay.applyToControl(command);
    replay.event = idleText(replay);
    for (const [encodedQuery, result] of results) replay.expectQueryResult(encodedQuery, result);
    replay.expectSnapshot(blank);
  }
  return true;
}

/** Describes the trial for shared state, as a `replay.event`. */
export function idleText({ position }: Replay): string {
  return `Only the first instance applied the commands. The second was checked ${position}.`;
}

function applyAlike(replay: Replay): void {
  const event = 'Both instances applied the same commands';
  for (const round of replay.script.rounds) {
    replay.event = `${event}.`;
    replay.apply(round);
    replay.event = `${event}, and were compared ${replay.position}.`;
    replay.compareStates();
  }
  replay.apply(replay.script.repeats);
}

/**
 * Advances the subject's clock by 1 ms to two days before each round. Queries are not compared,
 * because they may report the time.
 */
function driftClock(replay: Replay): void {
  const { script, subject, control } = replay;
  const event = 'The second instance applied the same commands with a different clock';
  for (const round of [...script.rounds, script.repeats]) {
    subject.environment.clockOffsetMs += Math.round((2 * dayMs) ** script.jitter);
    replay.event = `${event}.`;
    replay.apply(round);
    replay.event = `${event}, and was checked ${replay.position}.`;
    replay.expectSnapshot(control.snapshot());
  }
}

/**
 * A variant of the trial with a clock in the past, for state machines that throw if their clock is
 * behind the log. It gives all commands the time of the subject's clock. No deadline then passes on
 * the subject, and neither clock is behind the log.
 */
function backdateLog(replay: Replay): void {
  const { script, subject, control } = replay;
  const nowMs = firstWallClockMs + subject.environment.clockOffsetMs;
  replay.event =
    `Both instances applied the commands with context.nowMs set to ${nowMs}. ` +
    'The clock of the second showed that time, and the clock of the first a later one.';
  for (const round of [...script.rounds, script.repeats]) {
    replay.apply(round.map((command) => ({ ...command, nowMs })));
    replay.expectSnapshot(control.snapshot());
  }
}

/**
 * Fires the subject's timers and lets promise callbacks run, which must not change the state.
 * Promise callbacks also run on the control, so the expected state is read before they do. Queries
 * are not compared, because they may report metrics that a timer collects.
 */
async function runCallbacks(replay: Replay, { restores }: { restores: boolean }): Promise<void> {
  const { script, subject, control } = replay;
  replay.mayReorder = restores;
  for (const round of script.rounds) {
    replay.apply(round);
    const state = control.snapshot();
    if (restores) subject.restore(state);
    for (let count = 0; count < timerRounds; count += 1) {
      subject.environment.fireTimers();
      await untilSettled();
    }
    control.environment.catchUpWith(subject.environment);
    replay.event = `The second instance ran its pending timers and callbacks ${replay.position}.`;
    replay.expectSnapshot(state);
  }
  replay.apply(script.repeats);
}

/** Runs queries on the subject alone, which must not change its state. */
function runQueries(replay: Replay): void {
  const { script, subject, control } = replay;
  for (const round of script.rounds) {
    replay.apply(round);
    const state = control.snapshot();
    for (const encodedQuery of script.queries) {
      replay.event = `Only the second instance ran ${queryText(encodedQuery)} ${replay.position}.`;
      const result = subject.query(encodedQuery);
      replay.expectSnapshot(state);
      replay.expectQueryResult(encodedQuery, result);
    }
    replay.event = `Only the second instance ran ${script.queries.map(queryText).join(', ')} between the commands.`;
  }
  replay.compareStates();
  replay.apply(script.repeats);
}

/** Lets the subject skip the commands that throw, which must have had no effect on the control. */
function skipFailures(replay: Replay): void {
  for (const round of replay.script.rounds) {
    for (const command of round) {
      const response = replay.applyToControl(command);
      if (response !== 'throws') replay.applyToSubject(command, response);
      else {
        const origin = framesText('Thrown', userFramesOf(Object(replay.control.thrown)));
        replay.event = `The second instance skipped ${applyText(command)}, which threw on the first.${origin}`;
      }
    }
    if (replay.event !== '') replay.compareStates();
  }
  replay.apply(replay.script.repeats);
}

/** Applies commands between the pieces of the subject's snapshot, which must not include them. */
function saveSlowly(replay: Replay): void {
  const { rounds, repeats } = replay.script;
  for (const round of [...rounds, repeats]) {
    const state = replay.control.snapshot();
    const finish = replay.subject.beginSnapshot();
    const begun = `The second instance yielded the first piece of a snapshot ${replay.position}`;
    replay.event = `${begun}.`;
    replay.apply(round);
    const count = round.length + (round === repeats ? grow(replay, state.length) : 0);
    const later = count > 1 ? ` ${count} commands later,` : '';
    replay.event = `${begun}, and the remaining pieces${later} ${replay.position}.`;
    replay.expectSnapshot(state, finish());
  }
}

/**
 * Repeats commands for as long as the state keeps growing, because a test's state often fits into a
 * single snapshot piece. Returns the number of commands applied.
 */
function grow(replay: Replay, firstBytes: number): number {
  const { control, script } = replay;
  let lastBytes = firstBytes;
  let count = 0;
  for (let pass = 0; control.hasPieces && count < growth.commands; pass += 1) {
    if (pass < growth.measuredEvery || pass % growth.measuredEvery === 0) {
      const { length } = control.snapshot();
      if (length <= lastBytes || length > growth.bytes) break;
      lastBytes = length;
    }
    count += script.repeats.length;
    replay.apply(script.repeats.map((command) => ({ ...command, index: command.index + count })));
  }
  return count;
}

/**
 * After each round, replaces the subject with a new instance that restores the control's snapshot.
 */
function restart(replay: Replay): void {
  for (const round of replay.script.rounds) {
    replay.apply(round);
    replay.compareStates();
    replay.subject = replay.create();
    restore(replay, 'The second instance was recreated and');
  }
  replay.apply(replay.script.repeats);
}

/**
 * Lets the subject miss every second round and catch up from a snapshot, like a lagging follower.
 * `parity` selects the even (0) or the odd (1) rounds.
 */
function lag(replay: Replay, parity: number): void {
  stopClocks(replay);
  for (const [at, round] of replay.script.rounds.entries()) {
    if (at % 2 === parity) {
      for (const command of round) replay.applyToControl(command);
      restore(replay, 'The second instance missed some commands and');
    } else {
      replay.apply(round);
      replay.compareStates();
    }
  }
  replay.apply(replay.script.repeats);
}

/**
 * Restores an older snapshot over a newer state, as importing a backup does. This exposes leftover
 * state even if no command ever removes anything.
 */
function restoreOlderSnapshot(replay: Replay): void {
  const commands = replay.script.rounds.flat();
  const last = commands.at(-1);
  if (last === undefined) return;
  stopClocks(replay);
  for (const command of commands) replay.subject.apply(command);
  restore(
    replay,
    `The second instance applied all commands up to ${applyText(last)} and then, as in a backup import,`,
  );
  replay.apply(commands);
  replay.compareStates();
}

/**
 * Freezes both clocks, so that `restore` sees the same time as `createStateMachine` did. A query
 * may report when the state was loaded, which must not count as a difference. The `restart` trial
 * does not need this, because its new instance has not applied a command yet.
 */
function stopClocks({ control, subject }: Replay): void {
  control.environment.isClockStopped = true;
  subject.environment.isClockStopped = true;
}

function restore(replay: Replay, opening: string): void {
  replay.event = `${opening} restored a snapshot that the first took ${replay.position}.`;
  replay.mayReorder = true;
  replay.subject.restore(replay.control.snapshot());
  replay.compareStates();
}
