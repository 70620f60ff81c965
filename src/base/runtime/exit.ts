/**
 * Exit hooks, which clean up when a thread exits without closing its store, including after an
 * uncaught exception. Hooks run in three phases: `stop`, `unlock` and `last`.
 */
import { mainProcess } from '../time/clock.ts';

/** The hooks by phase. Everything that writes is stopped before any lock is released. */
const steps: Record<'stop' | 'unlock' | 'last', Set<(code: number) => void>> = {
  stop: new Set(),
  unlock: new Set(),
  last: new Set(),
};

const isEmpty = (): boolean => steps.stop.size + steps.unlock.size + steps.last.size === 0;

/**
 * Registers `action` to run in the given phase at exit, unless the result is disposed first. The
 * action must be synchronous.
 */
export function atExit(step: keyof typeof steps, action: (code: number) => void): Disposable {
  // All hooks share one listener, because Node.js warns of a leak when there are more than ten.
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
      // Ignore the error: nothing can be done about it now, and it must not change the
      // application's exit code.
    }
  }
}
