/** The clock for the time limits of a client whose answers come over a socket. */
import {
  afterInput,
  type Cancel,
  type Clock,
  limitClock,
  systemClock,
} from '../../base/time/clock.js';

/** If the thread was busy for longer than this, more may have come in the meantime. */
const busyMs = 50;

/**
 * A timer fires only after the thread has read its sockets. Otherwise a thread that was busy would
 * give up calls whose answers have long arrived.
 */
export const socketClock: Clock = {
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
