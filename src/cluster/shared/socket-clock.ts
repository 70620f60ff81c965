/**
 * The clock for the call timeouts of a shared store's client, whose responses arrive over a socket.
 * Its timers let the thread read pending input before they fire.
 */
import {
  afterInput,
  type Cancel,
  type Clock,
  systemClock,
  timeoutClock,
} from '../../base/time/clock.ts';

/**
 * If reading the input took longer than this, more may have arrived in the meantime, so it is read
 * once more.
 */
const busyMs = 50;

/**
 * A clock whose timers fire only after the thread has read its sockets. Otherwise, a thread that
 * was busy would time out calls whose responses arrived long ago.
 */
export const socketClock: Clock = {
  nowMs: timeoutClock.nowMs,
  steady: systemClock,
  setTimer(delayMs, callback, options) {
    let cancel: Cancel | undefined;
    const afterReading = (then: () => void): void => {
      cancel = afterInput(then);
    };
    const timer = timeoutClock.setTimer(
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
