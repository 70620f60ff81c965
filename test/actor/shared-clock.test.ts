/**
 * Tests `SharedClock`, a clock in shared memory that can be slowed down for all threads together.
 */
import test from 'ava';
import { allocateClock, SharedClock } from '../../src/actor/shared-clock.ts';
import { systemClock } from '../../src/base/time/clock.ts';

/** A slowdown factor so large that the clock effectively stops during a test. */
const almostStill = 1e9;

/** Resolves after `delayMs` of real time. */
function passMs(delayMs: number): Promise<void> {
  return new Promise((resolve) => systemClock.setTimer(delayMs, resolve));
}

test('the clock follows the system clock until it is slowed down', (t) => {
  const clock = new SharedClock(allocateClock());

  const before = systemClock.nowMs();
  const shown = clock.nowMs();

  t.true(before <= shown && shown <= systemClock.nowMs());
  t.is(clock.slowness, 1);
});

test('slowDown() affects every instance that shares the memory, and the time never jumps', async (t) => {
  const memory = allocateClock();
  const [own, other] = [new SharedClock(memory), new SharedClock(memory)];

  const before = own.nowMs();
  own.slowDown(almostStill);
  const slow = other.nowMs();
  await passMs(5);
  const still = other.nowMs();
  own.slowDown(1);
  await passMs(5);
  const after = other.nowMs();

  t.true(before <= slow && slow <= systemClock.nowMs());
  t.true(still - slow < 1);
  t.true(after - still >= 5);
  t.true(after < systemClock.nowMs());
});

test('a timer does not fire while the clock is slowed down, and fires once it speeds up again', async (t) => {
  const clock = new SharedClock(allocateClock());
  clock.slowDown(almostStill);
  let hasFired = false;
  const dueMs = clock.nowMs() + 1;

  const fired = new Promise<void>((resolve) => {
    clock.setTimer(1, () => {
      hasFired = true;
      resolve();
    });
  });
  clock.setTimer(1, () => t.fail('it was disposed'))[Symbol.dispose]();
  await passMs(5);
  const hasFiredEarly = hasFired;
  clock.slowDown(1);
  await fired;

  t.false(hasFiredEarly);
  t.true(clock.nowMs() >= dueMs);
});
