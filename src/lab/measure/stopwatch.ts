/**
 * Timing functions for benchmarks and CLI commands: a stopwatch that measures elapsed time and CPU
 * time, and an abortable sleep.
 */
import { sleep, systemClock } from '../../base/time/clock.ts';

/** Elapsed real time, and the CPU time of the whole process, both in ms. */
export interface Elapsed {
  readonly ms: number;
  readonly cpuMs: number;
}

/** Starts a stopwatch. The returned function reports the time elapsed since this call. */
export function stopwatch(): () => Elapsed {
  const beganMs = systemClock.nowMs();
  const cpuBefore = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(cpuBefore);
    return { ms: systemClock.nowMs() - beganMs, cpuMs: (user + system) / 1_000 };
  };
}

/** Sleeps for `ms`. Rejects with the signal's reason if aborted. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(systemClock, ms, { signal });
  signal.throwIfAborted();
}
