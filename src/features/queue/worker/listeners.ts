/**
 * Emits the events of a job queue worker, and gives user code time to react to them.
 *
 * Code that awaits an event resumes a few microtasks after the listeners have run, and may then
 * close the worker. The worker therefore awaits `reacting` before it takes or starts another job.
 * Otherwise a job could start just before that `close`.
 */
import type { EventEmitter } from 'node:events';
import { throwLater } from '../../../base/time/real-timers.ts';
import { afterMicrotasks } from '../../shared/ambient.ts';

export class Listeners {
  /**
   * Set when an event with a listener is emitted. Resolves, and is cleared, once all microtasks
   * have run.
   */
  reacting: Promise<void> | undefined;
  readonly #emitter: EventEmitter;

  constructor(emitter: EventEmitter) {
    this.#emitter = emitter;
  }

  has(event: string): boolean {
    return this.#emitter.listenerCount(event) > 0;
  }

  /**
   * Emits an event. An error thrown by a listener is rethrown later as an uncaught exception, so it
   * does not interrupt the worker's own task.
   */
  emit(event: string, ...args: unknown[]): void {
    if (this.has(event)) this.reacting ??= this.#react();
    try {
      this.#emitter.emit(event, ...args);
    } catch (error) {
      throwLater(error);
    }
  }

  async #react(): Promise<void> {
    await afterMicrotasks();
    this.reacting = undefined;
  }
}
