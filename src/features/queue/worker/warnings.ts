/**
 * Turns the errors of a job queue worker that has no `error` listener into process warnings. To
 * keep an outage from flooding the log, similar messages are deduplicated and the number of
 * warnings per minute is limited.
 */

import { nowMs } from '../../shared/ambient.ts';
import { isStoreFull } from '../changes.ts';
import { jobErrorOf } from '../records.ts';

/** A worker does not repeat a warning within this interval. */
const intervalMs = 60_000;
/** The number of different warnings per interval. Messages often contain addresses or names. */
const warningsPerInterval = 10;

/**
 * The parts of a message that are ignored when comparing warnings: a generated job id, a UUID, a
 * long hexadecimal token, or a run of digits.
 */
const variablePart =
  /\b[\da-z]{7}-[\da-z]+-[\da-z]+-[\da-f]{12}(?:_[\da-f]{16})?(?:-[\da-z]{9})?|\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\b[\da-f]{12,}|\d+/gi;

const advice =
  "To receive every error instead of this warning, listen for the worker's 'error' event.";

export class Warnings {
  readonly #queueName: string;
  /**
   * The warnings emitted in this interval. Full-store errors have their own limit, so that other
   * errors cannot crowd them out.
   */
  readonly #emitted = { fullStore: new Set<string>(), other: new Set<string>() };
  #intervalStartMs = -Infinity;

  constructor(queueName: string) {
    this.#queueName = queueName;
  }

  /** Emits a warning, unless this interval has had a similar one or has reached its limit. */
  emit(error: unknown): void {
    if (Math.abs(nowMs() - this.#intervalStartMs) >= intervalMs) {
      this.#intervalStartMs = nowMs();
      for (const keys of Object.values(this.#emitted)) keys.clear();
    }
    const { name, code = name, message } = jobErrorOf(error);
    const key = `${code} ${message.replace(variablePart, '#')}`;
    const emitted = this.#emitted[isStoreFull(error) ? 'fullStore' : 'other'];
    if (emitted.has(key) || emitted.size >= warningsPerInterval) return;
    emitted.add(key);
    const { cause } = Object(error);
    const detail = cause instanceof Error ? `Caused by: ${cause.message}\n${advice}` : advice;
    const summary = `A worker of queue ${JSON.stringify(this.#queueName)} encountered ${code}`;
    process.emitWarning(`${summary}: ${message}`, { code: 'BALSA_WORKER_ERROR', detail });
  }
}
