/** What one node may meet and another not, and the mistake that it shows if that matters. */
import { compareReplies, compareSnapshots } from './compare.js';
import { applyText, queryText, type Replay } from './replay.js';

export interface Trial {
  readonly mistake: string;
  readonly advice: string;
  run(replay: Replay): void;
}

/** Enough for a second piece, if one has 1,024 rows or 64 KiB. */
const growth = { commands: 2_048, bytes: 2 ** 17, measuredEvery: 32 } as const;

/** A day, an hour, a minute, a second and a millisecond. */
const laterStartMs = 90_061_001;

export const differentNodes: Omit<Trial, 'run'> = {
  mistake: 'two nodes differ after the same commands',
  advice:
    'Look for a variable of the module, a clock, a random number, a change in query, or a field that restore misses.',
};

export const sharedState: Omit<Trial, 'run'> = {
  mistake: 'its instances share state, such as a variable of the module',
  advice: 'Make all state inside createStateMachine.',
};

const oldState: Omit<Trial, 'run'> = {
  mistake: 'restore keeps old state',
  advice: 'Let restore replace all state, also indexes and caches.',
};

/** In this order, because a mistake may also fail the trials after its own. */
export const trials: readonly Trial[] = [
  {
    mistake: 'apply depends on something outside its instance, such as a variable of the module',
    advice: sharedState.advice,
    run: (replay) => applyAlike(replay, 0),
  },
  {
    mistake: 'apply reads the clock or random numbers',
    advice: 'Use context.nowMs and context.random().',
    run: (replay) => applyAlike(replay, 61_001),
  },
  {
    mistake: 'createStateMachine reads the clock or random numbers',
    advice: 'Each node calls it at each start. Use context.nowMs and context.random() in apply.',
    run: startLater,
  },
  {
    mistake: 'query changes the state',
    advice: 'Only one node runs a query. Make the change in a command, or on a copy.',
    run: answerQuestions,
  },
  {
    mistake: 'apply changes the state and then throws',
    advice: 'The caller is told that nothing was done. Check a command before the first change.',
    run: skipFailures,
  },
  {
    mistake: 'a snapshot in pieces sees later commands',
    advice: 'Take the pieces from a copy, or from data that apply never changes.',
    run: saveSlowly,
  },
  {
    mistake: 'snapshot lacks a part of the state, or restore does not bring it back',
    advice: 'Save every field in snapshot, and replace every field in restore.',
    run: restart,
  },
  { ...oldState, run: (replay) => lag(replay, 0) },
  { ...oldState, run: (replay) => lag(replay, 1) },
  { ...oldState, run: goBack },
];

export function stayIdle(replay: Replay): void {
  const { subject, script } = replay;
  const answers = script.questions.map((question) => [question, subject.query(question)] as const);
  const blank = subject.snapshot();
  // A query that changes the state is the mistake of another trial.
  const isSteady =
    answers.every(([one, answer]) => compareReplies(subject.query(one), answer) === 'equal') &&
    compareSnapshots(subject.snapshot(), blank) === 'equal';
  if (!isSteady) return;
  for (const round of script.rounds.slice(1)) {
    for (const command of round) replay.advance(command);
    replay.event = `An instance gets no command. Another one is ${replay.place}.`;
    for (const [question, answer] of answers) replay.expectAnswer(question, answer);
    replay.expectSnapshot(blank);
  }
}

function applyAlike(replay: Replay, lateMs: number): void {
  const event = `A second instance applies the same commands${lateMs > 0 ? ' later' : ''}`;
  replay.subject.lateMs = lateMs;
  for (const round of replay.script.rounds) {
    replay.event = `${event}.`;
    replay.apply(round);
    replay.event = `${event}, and is ${replay.place}.`;
    replay.compareStates();
  }
  replay.apply(replay.script.repeats);
}

/** Answers are not compared: they may tell of the instance, such as of its age. */
function startLater(replay: Replay): void {
  replay.subject = replay.create(laterStartMs);
  replay.event = 'A second instance starts later, and applies the same commands.';
  replay.apply(replay.script.rounds.flat());
  replay.event = `A second instance starts later, and is ${replay.place}.`;
  replay.expectSnapshot(replay.control.snapshot());
}

function answerQuestions(replay: Replay): void {
  const { script, subject, control } = replay;
  for (const round of script.rounds) {
    replay.apply(round);
    const state = control.snapshot();
    for (const question of script.questions) {
      replay.event = `An instance answers ${queryText(question)} ${replay.place}.`;
      const answer = subject.query(question);
      replay.expectSnapshot(state);
      replay.expectAnswer(question, answer);
    }
    replay.event = `An instance answers ${script.questions.map(queryText).join(', ')} between its commands.`;
  }
  replay.compareStates();
  replay.apply(script.repeats);
}

function skipFailures(replay: Replay): void {
  for (const round of replay.script.rounds) {
    for (const command of round) {
      const reply = replay.advance(command);
      if (reply !== 'throws') replay.follow(command, reply);
      else replay.event = `An instance leaves out ${applyText(command)}, which throws.`;
    }
    if (replay.event !== '') replay.compareStates();
  }
  replay.apply(replay.script.repeats);
}

function saveSlowly(replay: Replay): void {
  const { rounds, repeats } = replay.script;
  for (const round of [...rounds, repeats]) {
    const state = replay.control.snapshot();
    const finish = replay.subject.beginSnapshot();
    const begun = `An instance gives the first piece ${replay.place}`;
    replay.event = `${begun}.`;
    replay.apply(round);
    const count = round.length + (round === repeats ? grow(replay, state.length) : 0);
    const later = count > 1 ? ` ${count} commands later,` : '';
    replay.event = `${begun}, and the others${later} ${replay.place}.`;
    replay.expectSnapshot(state, finish());
  }
}

/** The state of a test often fits into one piece. Repeats commands while it grows, and counts them. */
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

function restart(replay: Replay): void {
  for (const round of replay.script.rounds) {
    replay.apply(round);
    replay.compareStates();
    replay.subject = replay.create();
    restore(replay, 'A new instance');
  }
  replay.apply(replay.script.repeats);
}

/** The subject misses every second round. */
function lag(replay: Replay, parity: number): void {
  for (const [at, round] of replay.script.rounds.entries()) {
    if (at % 2 === parity) {
      for (const command of round) replay.advance(command);
      restore(replay, 'An instance that lags');
    } else {
      replay.apply(round);
      replay.compareStates();
    }
  }
  replay.apply(replay.script.repeats);
}

/** An import does this. It shows old state even if no command removes anything. */
function goBack(replay: Replay): void {
  const commands = replay.script.rounds.flat();
  const last = commands.at(-1);
  if (last === undefined) return;
  for (const command of commands) replay.subject.apply(command);
  restore(replay, `As in an import, an instance that has done ${applyText(last)}`);
  replay.apply(commands);
  replay.compareStates();
}

function restore(replay: Replay, who: string): void {
  replay.event = `${who} restores the snapshot from ${replay.place}.`;
  replay.mayReorder = true;
  replay.subject.restore(replay.control.snapshot());
  replay.compareStates();
}
