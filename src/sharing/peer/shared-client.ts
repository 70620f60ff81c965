/** The client of a store that processes share, and the clock of its time limits. */
import type { Client } from '../../client/client.js';
import { EmbeddedClient } from '../../client/embedded-client.js';
import type { ClientSetup } from '../../client/setup.js';
import { afterInput, type Cancel, type Clock, limitClock, systemClock } from '../../time/clock.js';

/** A store that the processes of a machine share: what `openStore({ shared: true })` opens. */
export interface SharedStore extends Client {
  /** Whether the nodes run for this store now. That changes when it takes over. */
  readonly isHost: boolean;
}

export class SharedClient extends EmbeddedClient implements SharedStore {
  readonly #isHost: () => boolean;

  constructor(setup: Omit<ClientSetup, 'clock'>, isHost: () => boolean) {
    super({ ...setup, clock: socketClock });
    this.#isHost = isHost;
  }

  get isHost(): boolean {
    return this.#isHost();
  }
}

/** If the thread was busy for longer than this, more may have come in the meantime. */
const busyMs = 50;

/**
 * A timer fires only after the thread has read its sockets. Otherwise a thread that was busy would
 * give up calls whose answers have long arrived.
 */
const socketClock: Clock = {
  nowMs: limitClock.nowMs,
  steady: systemClock,
  setTimer(delayMs, callback, options) {
    let cancel: Cancel | undefined;
    const afterReading = (then: () => void): void => {
      cancel = afterInput(then);
    };
    const timer = limitClock.setTimer(
      delayMs,
      () => {
        const firedMs = systemClock.nowMs();
        afterReading(() =>
          systemClock.nowMs() - firedMs < busyMs ? callback() : afterReading(callback),
        );
      },
      options,
    );
    return {
      [Symbol.dispose]: () => {
        timer[Symbol.dispose]();
        cancel?.();
      },
    };
  },
};
