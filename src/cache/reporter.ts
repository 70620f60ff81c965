/** Reports the notes of a handle in the background. It keeps no thread alive. */
import { isRaftError } from '../errors.js';
import { afterInBackground } from '../feature/ambient.js';
import type { Notes } from './notes.js';
import type { Writer } from './writes/writer.js';

const delayMs = { min: 50, max: 1_000 } as const;

export class Reporter {
  readonly #notes: Notes;
  readonly #writer: Writer;
  readonly #onError: (error: unknown) => void;
  #isDue = false;
  #delayMs: number = delayMs.min;
  #activity = 0;

  constructor(notes: Notes, writer: Writer, onError: (error: unknown) => void) {
    this.#notes = notes;
    this.#writer = writer;
    this.#onError = onError;
  }

  /** Call it after each new note. */
  wake(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    afterInBackground(this.#delayMs, () => void this.#report());
  }

  /** After an error it waits for the next note, so it does not outlast its store. */
  async #report(): Promise<void> {
    let hasMore = false;
    try {
      if (!this.#notes.isEmpty) await this.#writer.report();
      hasMore = this.#notes.hasPages;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_STOPPED')) this.#onError(error);
    }
    // Hits matter only to an eviction, so they can wait while nobody writes.
    const { activity } = this.#writer;
    const isQuiet = activity === this.#activity;
    this.#delayMs = isQuiet ? Math.min(2 * this.#delayMs, delayMs.max) : delayMs.min;
    this.#activity = activity;
    this.#isDue = false;
    if (hasMore) this.wake();
  }
}
