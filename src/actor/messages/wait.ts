/** How a question ends: once, by its answer, a time limit, an abort, or a death. */

import { RaftError } from '../../base/errors.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import type { Clock } from '../../base/time/clock.js';

/** How long to wait for an answer. */
export interface AskOptions {
  /**
   * Rejects with `RAFT_TIMEOUT` after this many ms (> 0). Default for `ask`: 5,000; `Child.call`
   * waits for as long as the actor lives.
   */
  readonly timeoutMs?: number;
  /** Rejects with the signal's reason; the request itself is not cancelled. */
  readonly signal?: AbortSignal;
}

export interface WaitSetup extends AskOptions {
  readonly clock: Clock;
  /** Who was asked, for messages. */
  readonly name: string;
  /** Called when the wait is over, before its promise settles. */
  onEnd(): void;
}

export class Wait {
  readonly promise: Promise<unknown>;
  readonly #setup: WaitSetup;
  readonly #deadline: CallDeadline;
  #resolve: (value: unknown) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  /** The signal must not be aborted yet. */
  constructor(setup: WaitSetup) {
    const { clock, name, timeoutMs, signal } = setup;
    this.#setup = setup;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    const late = (): RaftError => {
      const details = { outcome: 'unknown', nodeId: name, timeoutMs: timeoutMs ?? 0 } as const;
      const message = `${name} did not answer within ${timeoutMs} ms`;
      return new RaftError('RAFT_TIMEOUT', message, { details });
    };
    const onReach = (reason: unknown): void => this.reject(reason);
    this.#deadline = new CallDeadline({ clock, signals: [signal], timeoutMs, late, onReach });
  }

  resolve(value: unknown): void {
    this.#end();
    this.#resolve(value);
  }

  reject(error: unknown): void {
    this.#end();
    this.#reject(error);
  }

  #end(): void {
    this.#deadline[Symbol.dispose]();
    this.#setup.onEnd();
  }
}
