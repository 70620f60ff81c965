/**
 * Finds the line that made a trial fail by reading the clock, drawing a random number or starting
 * a timer.
 *
 * A state machine may also do those things harmlessly, for example to write a log message. To tell
 * the lines apart, the trial is repeated with one line at a time pinned, so that the line has the
 * same effect on all instances. If the trial then passes, that line is the cause.
 */

import { isRaftError } from '../../../errors.js';
import type { MachineFunction } from '../../../protocol/synchronous.js';
import { currentUserFrames, framesText } from '../calls/call-site.js';
import type { Input } from './environment.js';
import type { Maker } from './instance.js';
import { Replay, type Script } from './replay.js';
import type { Diagnosis, Trial } from './trials.js';

/** A place where a state machine uses an input. */
interface Use {
  readonly input: Input;
  readonly caller: MachineFunction;
  readonly frames: readonly string[];
}

/** Each suspect costs up to two runs of the trial. */
const suspectsMax = 32;

/** Explains a failed trial. Resolves to `undefined` if no use of an input is the cause. */
export async function blame(
  trial: Trial,
  script: Script,
  maker: Maker,
): Promise<Diagnosis | undefined> {
  const uses = new Map<string, Use>();
  const passesWithPinned = async (keys: readonly string[]): Promise<boolean> => {
    const isPinned = (input: Input, caller: MachineFunction): boolean => {
      const use = { input, caller, frames: currentUserFrames() };
      const key = JSON.stringify(use);
      uses.set(key, use);
      return keys.includes(key);
    };
    try {
      await trial.run(new Replay({ ...maker, isPinned }, script));
      return true;
    } catch (error) {
      if (isRaftError(error)) return false;
      throw error;
    }
  };

  await passesWithPinned([]);
  const suspects = [...uses].sort(([, a], [, b]) => rank(a) - rank(b)).slice(0, suspectsMax);
  const tried: string[] = [];
  for (const [key, use] of suspects) {
    tried.push(key);
    if (await passesWithPinned([key])) return diagnosisOf(use);
    // If several lines have the mistake, the trial passes only when all of them are pinned.
    if (tried.length > 1 && (await passesWithPinned(tried))) return diagnosisOf(use);
  }
  return undefined;
}

/** Random numbers come last, because a library that needs unique ones fails if they are pinned. */
function rank({ input, caller }: Use): number {
  if (input !== 'random') return 0;
  return caller === 'apply' ? 1 : 2;
}

function diagnosisOf({ input, caller, frames }: Use): Diagnosis {
  if (input === 'timer') {
    return {
      mistake: `${caller} starts a timer that changes the state`,
      location: framesText('The timer is started', frames),
      advice: 'Store a deadline instead, and compare it with context.nowMs in a later command.',
    };
  }
  const [action, replacement] =
    input === 'clock'
      ? ['The clock is read', 'context.nowMs']
      : ['The random number is drawn', 'context.random()'];
  return {
    mistake: `${caller} reads the clock or random numbers`,
    location: framesText(action, frames),
    advice: `Use ${replacement} in apply instead, which is the same on every node.`,
  };
}
