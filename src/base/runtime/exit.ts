/** What has to be done when a thread exits without a `close`, also after an uncaught error. */
import { mainProcess } from '../time/clock.js';

/** All that writes is stopped before anything is unlocked. */
const steps: Record<'stop' | 'unlock' | 'last', Set<(code: number) => void>> = {
  stop: new Set(),
  unlock: new Set(),
  last: new Set(),
};

const isEmpty = (): boolean => steps.stop.size + steps.unlock.size + steps.last.size === 0;

/** Calls `action` at the exit, unless disposed before. It cannot wait for a promise. */
export function atExit(step: keyof typeof steps, action: (code: number) => void): Disposable {
  // One listener for all: Node.js takes more than ten for a leak.
  if (isEmpty()) mainProcess.on('exit', exit);
  steps[step].add(action);
  return {
    [Symbol.dispose]: () => {
      if (steps[step].delete(action) && isEmpty()) mainProcess.off('exit', exit);
    },
  };
}

function exit(code: number): void {
  for (const action of [...steps.stop, ...steps.unlock, ...steps.last]) {
    try {
      action(Number(code));
    } catch {
      // Nobody can mend it now, and it must not change the exit code of the program.
    }
  }
}
