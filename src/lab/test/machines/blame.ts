/**
 * Finds the line of a user's state machine that made one of `simulate`'s determinism checks fail by
 * reading the clock, drawing a random number or starting a timer. Such a check, called a trial,
 * replays the same commands on two instances and compares them (`trials.ts`).
 *
 * A state machine may also do those things harmlessly, for example to write a log message. To tell
 * the lines apart, the trial is repeated with one line at a time pinned, so that the line has the
 * same effect on all instances. If the trial then passes, that line is the cause.
 */
import { isRaftError } from '../../../base/errors.ts';
import type { MachineFunction } from '../../../protocol/synchronous.ts';
import { currentStack, framesText, type UserStack } from '../calls/call-site.ts';
import type { Input } from './environment.ts';
import type { InstanceFactory } from './instance.ts';
import { Replay, type Script } from './replay.ts';
import type { ThreadInput } from './thread-inputs.ts';
import { type Diagnosis, plainReplay, type Trial } from './trials.ts';

export interface FailedTrial {
  readonly trial: Trial;
  readonly script: Script;
  readonly maker: InstanceFactory;
  /** The random numbers of the failed run, in order. */
  readonly draws: readonly number[];
}

/** A place where a state machine uses an input: the clock, a random number or a timer. */
interface Use extends UserStack {
  readonly input: Input;
  readonly caller: MachineFunction;
}

/** The maximum number of uses to pin. Each costs up to two runs of the trial. */
const suspectsMax = 32;

/** Explains a failure. If no use of an input is the cause, the trial's own diagnosis applies. */
export async function blame(failed: FailedTrial): Promise<Diagnosis> {
  const { uses, hasPassed } = await rerunTrial(failed, []);
  const suspects = hasPassed ? [] : [...uses].filter(([, use]) => !isLibraryDraw(use));
  suspects.sort(([, a], [, b]) => Number(mayBeUniqueName(a)) - Number(mayBeUniqueName(b)));
  const passes = async (keys: string[]): Promise<boolean> =>
    (await rerunTrial(failed, keys)).hasPassed;
  const tried: string[] = [];
  for (const [key, use] of suspects.slice(0, suspectsMax)) {
    tried.push(key);
    // If several lines have the bug, the trial passes only when all of them are pinned.
    if ((await passes([key])) || (tried.length > 1 && (await passes(tried))))
      return diagnosisOf(use);
  }
  const libraryDraw = [...uses.values()].findLast(isLibraryDraw);
  const mayBeChance = hasPassed || failed.trial === plainReplay;
  if (libraryDraw === undefined || !mayBeChance) return failed.trial;
  const location = framesText(
    'One possible cause is the random number generated',
    libraryDraw.frames,
  );
  const mistake =
    `${libraryDraw.caller}() uses random numbers from a ` +
    'library, or the state depends on a module-level variable';
  return { mistake, location, advice: plainReplay.advice };
}

/**
 * Whether a library draws this random number. A library may need unique numbers
 * (`random-numbers.ts`), so its draws are never pinned or replayed.
 */
function isLibraryDraw({ input, isInLibrary }: Use): boolean {
  return input === 'random' && isInLibrary;
}

/**
 * Whether a random number may be used for a unique name. The user's own code may need that too,
 * mostly during setup, so such uses are pinned last.
 */
function mayBeUniqueName({ input, caller, isInLibrary }: Use): boolean {
  return input === 'random' && (isInLibrary || caller !== 'apply');
}

/** Runs the trial again with some uses pinned, and collects all uses by their keys. */
async function rerunTrial(
  { trial, script, maker, draws }: FailedTrial,
  pinned: readonly string[],
): Promise<{ uses: Map<string, Use>; hasPassed: boolean }> {
  const uses = new Map<string, Use>();
  const recorded = draws.values();
  let needsNewNumber = false;
  const isPinned = (input: Input, caller: MachineFunction): boolean => {
    // Only the instance under test calls `restore`, so any input used there can explain a
    // difference.
    if (input !== 'random' && input !== trial.varies && caller !== 'restore') return false;
    const use = { input, caller, ...currentStack() };
    const key = JSON.stringify(use);
    uses.set(key, use);
    needsNewNumber = mayBeUniqueName(use);
    return pinned.includes(key);
  };
  // Reuse the failed run's numbers, because with different ones the trial could pass by chance.
  const random = (): number => {
    const { value } = recorded.next();
    return needsNewNumber || value === undefined ? maker.random() : value;
  };
  try {
    await trial.run(
      new Replay({ ...maker, isPinned, random }, script, trial.clockOffsetMs?.(script)),
    );
    return { uses, hasPassed: true };
  } catch (error) {
    if (isRaftError(error)) return { uses, hasPassed: false };
    throw error;
  }
}

/** For each input: what the state machine depends on, what a line does with it, and the remedy. */
const inputTexts: Readonly<Record<ThreadInput, readonly [string, string, string]>> = {
  clock: [
    'the local clock',
    'The clock is read',
    'Use context.nowMs in apply() instead. It gives the same value on every node.',
  ],
  random: [
    'random numbers',
    'The random number is generated',
    'Use context.random() in apply() instead. It gives the same value on every node.',
  ],
  process: [
    'the process id or host name',
    'The value is read',
    'Pass the value in a command instead.',
  ],
  locale: [
    'the default locale',
    'The default locale is used',
    "Pass a locale explicitly, as in toLocaleString('en-US') or a.localeCompare(b, 'en-US').",
  ],
  zone: [
    'the local time zone',
    'The time zone is used',
    "Use UTC, as in getUTCHours(), Date.UTC() or a timestamp that ends in 'Z', or pass a time zone, as in toZonedDateTimeISO('UTC') or the timeZone option.",
  ],
};

/** Explains a use of an input that changes the state. Without a `caller`, it is top-level code. */
export function diagnosisOf(use: {
  readonly input: Input | ThreadInput;
  readonly caller: MachineFunction | undefined;
  readonly frames: readonly string[];
}): Diagnosis {
  const { input, caller, frames } = use;
  if (input === 'timer') {
    return {
      mistake: `${caller}() starts a timer that changes the state`,
      location: framesText('The timer is started', frames),
      advice: 'Store a deadline instead, and compare it with context.nowMs in a later command.',
    };
  }
  const [source, action, advice] = inputTexts[input];
  const user = caller ? `${caller}()` : 'a value that is computed when the module loads';
  return { mistake: `${user} depends on ${source}`, location: framesText(action, frames), advice };
}
