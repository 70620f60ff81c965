/** Measures what something takes, and lets time pass. */
import { sleep, systemClock } from '../../base/time/clock.js';

/** In ms: time, and CPU time of the whole process. */
export interface Elapsed {
  readonly ms: number;
  readonly cpuMs: number;
}

/** Gives what went by since this call. */
export function stopwatch(): () => Elapsed {
  const beganMs = systemClock.nowMs();
  const cpuBefore = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(cpuBefore);
    return { ms: systemClock.nowMs() - beganMs, cpuMs: (user + system) / 1_000 };
  };
}

/** Resolves after this time. Rejects with the signal's reason. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(systemClock, ms, { signal });
  signal.throwIfAborted();
}
