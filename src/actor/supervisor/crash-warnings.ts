/** The warning for a child that dies of an error while nobody listens. */
import type { ErrorRecord } from '../../errors.js';
import { printableLines } from '../../runtime/printable.js';
import { type Clock, mainProcess } from '../../time/clock.js';
import type { DownNotice } from '../down-notice.js';

/** A child that crashes again and again warns once in this time. */
const warningIntervalMs = 60_000;

const advice = 'To handle this yourself, use supervisor.subscribe() or supervisor.monitor().';

export class CrashWarnings {
  readonly #clock: Clock;
  /** The last warning about each child and reason, and how many were left out since. */
  readonly #last = new Map<string, { readonly atMs: number; skipped: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Warns of a death that nobody has heard of, unless it was normal or ordered. */
  report(id: string, { reason, error }: DownNotice): void {
    if (reason !== 'error' && reason !== 'gave-up') return;
    const what = reason === 'error' ? 'has crashed' : 'has died too often, and stays down';
    const subject = `the actor ${id} ${what}`;
    const last = this.#last.get(subject);
    const atMs = this.#clock.nowMs();
    if (last !== undefined && atMs - last.atMs < warningIntervalMs) {
      last.skipped += 1;
      return;
    }
    this.#last.set(subject, { atMs, skipped: 0 });
    const count = last?.skipped ? ` (${last.skipped + 1} times since the last warning)` : '';
    const text = `${subject}${count}${error ? `: ${error.message}` : ''}`;
    mainProcess.emitWarning(printableLines(text), {
      code: 'BALSA_ACTOR_CRASHED',
      detail: error ? `${printableLines(stacksOf(error))}\n${advice}` : advice,
    });
  }
}

function stacksOf({ name, message, stack = `${name}: ${message}`, cause }: ErrorRecord): string {
  return cause === undefined ? stack : `${stack}\nCaused by: ${stacksOf(cause)}`;
}
