/** Turns the errors of a worker that has no `error` listener into process warnings. */

import { jobErrorOf } from '../records.js';

/** How many distinct warnings a worker remembers. It forgets the least recently seen one first. */
const rememberedWarnings = 100;

/** A word that contains a digit, such as a count, a duration or a generated job id. */
const numberedWord = /(?<![\w-])[a-z_-]*\d[\w-]*/gi;

export class Warnings {
  readonly #queueName: string;
  /** Ordered from the least to the most recently seen. */
  readonly #seen = new Set<string>();

  constructor(queueName: string) {
    this.#queueName = queueName;
  }

  /** Emits a warning, unless an earlier one had the same code and differed only in its numbers. */
  emit(error: unknown): void {
    const { name, code = name, message } = jobErrorOf(error);
    const key = `${code} ${message.replace(numberedWord, '#')}`;
    const isRepeated = this.#seen.delete(key);
    this.#seen.add(key);
    if (isRepeated) return;
    const [oldest = key] = this.#seen;
    if (this.#seen.size > rememberedWarnings) this.#seen.delete(oldest);
    const advice = "Listen to the worker's event 'error' to get each one.";
    const said = `A worker of the queue ${JSON.stringify(this.#queueName)} has met ${code}`;
    process.emitWarning(`${said}: ${message}`, { code: 'BALSA_WORKER_ERROR', detail: advice });
  }
}
