/**
 * Emits the events of a worker. Code that awaits an event goes on some microtasks after the
 * listeners, and may close the worker. So no job starts until then.
 */
import type { EventEmitter } from 'node:events';
import { throwLater } from '../../../base/time/real-timers.js';
import { afterMicrotasks } from '../../shared/ambient.js';

export class Listeners {
  /** Present from an event that had a listener until all microtasks have run. */
  reacting: Promise<void> | undefined;
  readonly #emitter: EventEmitter;

  constructor(emitter: EventEmitter) {
    this.#emitter = emitter;
  }

  has(event: string): boolean {
    return this.#emitter.listenerCount(event) > 0;
  }

  /** A listener that throws is an uncaught exception, as anywhere. It does not end a task. */
  tell(event: string, ...args: unknown[]): void {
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
