/**
 * Emits the process warning `BALSA_ACTOR_CRASHED` when a supervised actor dies of an error, or the
 * supervisor gives up on it, and the application has no listener for that. Without the warning,
 * automatic restarts would hide the failure. Warnings are rate-limited for each child, so that a
 * crash loop does not flood the log.
 */
import type { ErrorRecord } from '../../base/errors.ts';
import { printableLines } from '../../base/runtime/printable.ts';
import { type Clock, mainProcess } from '../../base/time/clock.ts';
import type { DownNotice } from '../down-notice.ts';

/** A child that keeps crashing with the same error causes one warning in this interval. */
const warningIntervalMs = 60_000;
/**
 * The maximum number of distinct errors reported per interval. A limit is needed because error
 * messages often contain ids.
 */
const errorsMax = 5;
/** The maximum number of intervals that are remembered. The oldest one is dropped first. */
const intervalsMax = 1_024;

interface Interval {
  readonly startMs: number;
  readonly errors: Set<string>;
  /** The number of crashes without a warning since the last warning. */
  skipped: number;
}

const advice =
  'To handle actor crashes yourself, use supervisor.subscribe() or supervisor.monitor().';

export class CrashWarnings {
  readonly #clock: Clock;
  /** The current interval of each child and reason, oldest first. */
  readonly #intervals = new Map<string, Interval>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Warns about a death that no listener handled, unless it was a normal exit or a requested crash.
   */
  report(id: string, { reason, error }: DownNotice): void {
    if (reason !== 'error' && reason !== 'gave-up') return;
    const what = reason === 'error' ? 'crashed' : 'exceeded its restart limit and will stay down';
    const subject = `Actor ${id} ${what}`;
    const interval = this.#intervalOf(subject);
    const { errors, skipped } = interval;
    const errorKey = `${error?.name}: ${error?.message}`;
    if (errors.has(errorKey) || errors.size >= errorsMax) {
      interval.skipped += 1;
      return;
    }
    errors.add(errorKey);
    interval.skipped = 0;
    const count = skipped > 0 ? ` (${skipped + 1} times since the last warning)` : '';
    const text = `${subject}${count}${error ? `: ${error.message}` : '.'}`;
    mainProcess.emitWarning(printableLines(text), {
      code: 'BALSA_ACTOR_CRASHED',
      detail: error ? `${printableLines(stacksOf(error))}\n${advice}` : advice,
    });
  }

  #intervalOf(subject: string): Interval {
    const intervals = this.#intervals;
    const last = intervals.get(subject);
    const startMs = this.#clock.nowMs();
    if (last !== undefined && startMs - last.startMs < warningIntervalMs) return last;
    intervals.delete(subject);
    const [oldest = ''] = intervals.keys();
    if (intervals.size >= intervalsMax) intervals.delete(oldest);
    const interval = { startMs, errors: new Set<string>(), skipped: last?.skipped ?? 0 };
    intervals.set(subject, interval);
    return interval;
  }
}

function stacksOf({ name, message, stack = `${name}: ${message}`, cause }: ErrorRecord): string {
  return cause === undefined ? stack : `${stack}\nCaused by: ${stacksOf(cause)}`;
}
