/**
 * `Wait`, the caller's side of one pending request to an actor: a promise with an optional timeout
 * and abort signal. Both requests sent as messages (`ask`) and the supervisor's calls
 * (`../control.ts`) use it. The code that sent the request resolves the `Wait` with the response,
 * or rejects it if the actor dies. The promise settles once, with whichever outcome comes first.
 */

import { RaftError } from '../../base/errors.ts';
import { withResolvers } from '../../base/runtime/promises.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import type { Clock } from '../../base/time/clock.ts';

/**
 * The timeout and abort signal for a call that waits for a response, such as `Supervisor.ask`. The
 * response comes from an actor, a task that handles messages, usually in another thread.
 */
export interface AskOptions {
  /**
   * How long to wait for the actor's response, in milliseconds. Must be greater than 0. When the
   * timeout expires, the call rejects with `RAFT_TIMEOUT`.
   *
   * The default depends on the method. `ask` waits for 5,000 ms. `Child.call`, which runs a
   * function in the actor's thread, waits for as long as the actor is alive.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Aborting this signal rejects the call with the signal's reason. The request itself is not
   * cancelled.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface WaitSetup extends AskOptions {
  readonly clock: Clock;
  /** The name of the recipient, for error messages. */
  readonly name: string;
  /** Called when the wait is over, before its promise settles. */
  onEnd(): void;
}

export class Wait {
  readonly #result = withResolvers<unknown>();
  readonly promise: Promise<unknown> = this.#result.promise;
  readonly #setup: WaitSetup;
  readonly #deadline: CallDeadline;

  /** Starts the wait. The signal must not already be aborted. */
  constructor(setup: WaitSetup) {
    const { clock, name, timeoutMs, signal } = setup;
    this.#setup = setup;
    const late = (): RaftError => {
      const details = { outcome: 'unknown', nodeId: name, timeoutMs: timeoutMs ?? 0 } as const;
      const message = `The request to ${name} timed out after ${timeoutMs} ms, but may still run.`;
      return new RaftError('RAFT_TIMEOUT', message, { details });
    };
    const onReach = (reason: unknown): void => this.reject(reason);
    this.#deadline = new CallDeadline({ clock, signals: [signal], timeoutMs, late, onReach });
  }

  resolve(value: unknown): void {
    this.#end();
    this.#result.resolve(value);
  }

  reject(error: unknown): void {
    this.#end();
    this.#result.reject(error);
  }

  #end(): void {
    this.#deadline[Symbol.dispose]();
    this.#setup.onEnd();
  }
}
