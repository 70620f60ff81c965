/**
 * Tests `Loop`, which schedules the actors of one thread. A turn is one call of an actor's `turn()`
 * function. An idle loop sleeps until a sender rings its doorbell, a word in shared memory.
 *
 * Actors exchange messages called frames through bounded buffers. An incarnation is one life of an
 * actor between restarts.
 */
import test from 'ava';
import { Loop, type Runnable } from '../../src/actor/loop.ts';
import { Mailbox } from '../../src/actor/mailbox/mailbox.ts';
import { Space } from '../../src/actor/space.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { until } from '../support/until.ts';
import { livingSpace, type Pair, pair, received } from './fixtures/one-thread.ts';

/** Optional overrides for a `Runnable`, apart from its mailbox. */
type Part = Partial<Omit<Runnable, 'mailbox'>>;

function enter({ mailbox, space }: Pick<Pair, 'mailbox' | 'space'>, part: Part): Disposable {
  return enterLoop(loopOf(space, mailbox.owner), mailbox, part);
}

function enterLoop(loop: Loop, mailbox: Mailbox, part: Part): Disposable {
  const fail = (error: unknown): void => {
    throw error;
  };
  return loop.enter({ mailbox, turn: () => false, fail, ...part });
}

/** Creates a loop that acts as if it were in another thread, so that `space` uses the doorbell. */
function loopOf({ buffers }: Space, bell: number): Loop {
  return new Loop(new Space(buffers), bell);
}

test('a frame that arrives just before the loop sleeps does not cause a lost wakeup', async (t) => {
  const { space, writer, mailbox } = pair();
  const seen: string[] = [];
  const { turns, turn } = counted(() => {
    seen.push(...received(mailbox));
    // The loop is awake, so this send does not ring the doorbell.
    if (turns() === 1) writer.send('bulk', 1, Buffer.from('late'));
    return false;
  });
  using _lodging = enter({ space, mailbox }, { turn });

  await until(() => turns() >= 2);

  t.deepEqual(seen, ['late']);
});

test('a sender that waits for buffer space is woken, even if the space is freed just before its loop sleeps', async (t) => {
  const { space, writer, mailbox } = pair({ bulkBytes: 256 });
  const { turns, turn } = counted(() => {
    if (turns() === 1) {
      while (writer.send('bulk', 1, Buffer.alloc(32)));
      received(mailbox);
    }
    return false;
  });
  using _lodging = enter({ space, mailbox: new Mailbox(space, 1) }, { turn });

  await until(() => turns() >= 2);

  t.is(turns(), 2);
});

test('a frame sent with isQuiet, which skips the wakeup, stays unread until its actor is woken, even if the loop is running', async (t) => {
  const { space, writer, mailbox } = pair();
  const loop = loopOf(space, 0);
  const seen: string[] = [];
  const reader = counted(() => seen.push(...received(mailbox)) < 0);
  const busy = counted(() => busy.turns() < 10);
  using _reader = enterLoop(loop, mailbox, reader);
  await until(() => reader.turns() === 1);

  writer.isQuiet = true;
  writer.send('bulk', 1, Buffer.from('quiet'));
  using _busy = enterLoop(loop, new Mailbox(space, 3), busy);
  await until(() => busy.turns() === 10);

  t.deepEqual(seen, []);
  space.ring(mailbox.owner);
  await until(() => seen.length === 1);
});

test('a sleeping loop wakes up and gives the actor exactly one turn for each frame', async (t) => {
  const { space, writer, mailbox } = pair();
  const { turns, turn } = counted(() => received(mailbox).length < 0);
  using _lodging = enter({ space, mailbox }, { turn });
  await until(() => turns() === 1);

  for (let frame = 1; frame <= 50; frame += 1) {
    writer.send('bulk', 1, Buffer.alloc(0));
    await until(() => turns() === 1 + frame);
  }

  t.is(turns(), 51, 'one turn for each frame');
});

test('a frame between actors of one thread arrives by the next tick, and idle actors get no turn', async (t) => {
  const there = pair();
  const { space } = there;
  const loop = new Loop(space, 0);
  const idle = counted(() => false);
  const seen: string[] = [];
  const turn = (): boolean => {
    seen.push(...received(there.mailbox));
    return false;
  };
  using _idle = enterLoop(loop, new Mailbox(space, 3), idle);
  using _reader = enterLoop(loop, there.mailbox, { turn });
  await until(() => idle.turns() === 1);

  there.writer.send('bulk', 1, Buffer.from('a'));
  await Promise.resolve();
  await new Promise((resolve) => process.nextTick(resolve));

  t.deepEqual(seen, ['a']);
  t.is(idle.turns(), 1);
});

test("after an actor has left its loop, another thread's loop can serve the same actor id", async (t) => {
  const { space, writer, mailbox } = pair();
  const first = counted(() => received(mailbox).length < 0);
  const left = enter({ space, mailbox }, first);
  await until(() => first.turns() === 1);
  left[Symbol.dispose]();

  const second = counted(() => received(mailbox).length < 0);
  using _there = enterLoop(loopOf(space, 4), mailbox, second);
  await until(() => second.turns() === 1);
  writer.send('bulk', 1, Buffer.alloc(0));

  await until(() => second.turns() === 2);
  t.is(first.turns(), 1);
});

test('the loop does not keep polling a paused actor whose deadline has passed', async (t) => {
  const { space, mailbox } = pair();
  let asked = 0;
  const dueMs = (): number => {
    asked += 1;
    return 0;
  };
  using _lodging = enter({ space, mailbox }, { turn: () => false, dueMs });
  space.pause(mailbox.owner);
  await space.waitForPause(mailbox.owner);
  const before = asked;

  for (let timer = 0; timer < 5; timer += 1) await new Promise((done) => setTimeout(done, 1));

  t.is(asked, before);
});

test('an actor that is always busy does not starve timers', async (t) => {
  const { turns, turn } = counted(() => true);
  using _lodging = enter(pair(), { turn });

  await new Promise((resolve) => setTimeout(resolve, 1));

  t.true(turns() > 0);
});

test('timers still fire while an actor keeps waking itself through process.nextTick()', async (t) => {
  const { space } = pair();
  const loop = new Loop(space, 0);
  const { turns, turn } = counted(() => {
    process.nextTick(() => space.remind(2));
    return false;
  });
  using _lodging = enterLoop(loop, new Mailbox(space, 2), { turn });

  await new Promise((resolve) => setTimeout(resolve, 1));

  t.true(turns() > 0);
});

test('an actor gets a turn at its dueMs() deadline, and not earlier if the timer fires early', async (t) => {
  // Until it is set, the turn is always 2 ms away, however slow the machine is.
  let dueMs: number | undefined;
  const turnsMs: number[] = [];
  const turn = (): boolean => {
    turnsMs.push(systemClock.nowMs());
    if (turnsMs.length === 2) dueMs = Number.POSITIVE_INFINITY;
    return false;
  };
  using _lodging = enter(pair(), { turn, dueMs: () => dueMs ?? systemClock.nowMs() + 2 });
  await until(() => turnsMs.length === 1);
  const start = systemClock.nowMs();
  dueMs = start + 20;

  await until(() => turnsMs.length === 2);

  t.true((turnsMs[1] ?? 0) >= start + 20);
});

test('after a turn triggered by a timer, an incoming frame still wakes the loop', async (t) => {
  const { space, writer, mailbox } = pair();
  let dueMs = systemClock.nowMs() + 1;
  let frames = 0;
  const { turns, turn } = counted(() => {
    if (turns() === 2) dueMs = Number.POSITIVE_INFINITY;
    frames += received(mailbox).length;
    return false;
  });
  using _lodging = enter({ space, mailbox }, { turn, dueMs: () => dueMs });
  await until(() => turns() === 2);

  writer.send('bulk', 1, Buffer.alloc(0));

  await until(() => turns() === 3);
  t.is(frames, 1);
});

test('an actor that has left the loop gets no more turns', async (t) => {
  const { space, writer, mailbox } = pair();
  const { turns, turn } = counted(() => false);
  const registration = enter({ space, mailbox }, { turn });
  await until(() => turns() === 1);

  registration[Symbol.dispose]();
  writer.send('bulk', 1, Buffer.alloc(0));
  for (let round = 0; round < 3; round += 1) await new Promise((resolve) => setImmediate(resolve));

  t.is(turns(), 1);
});

test('an actor that throws is removed from the loop, while the other actors keep running', async (t) => {
  const { space, writer, mailbox } = pair();
  const loop = loopOf(space, 0);
  const errors: unknown[] = [];
  const bad = {
    turn: () => {
      throw new Error('bad');
    },
    fail: (error: unknown) => errors.push(error),
  };
  const { turns, turn } = counted(() => received(mailbox).length < 0);
  using _bad = enterLoop(loop, new Mailbox(space, 1), bad);
  using _good = enterLoop(loop, mailbox, { turn });
  await until(() => turns() === 1);

  space.remind(1);
  writer.send('bulk', 1, Buffer.alloc(0));
  await until(() => turns() === 2);

  t.is(errors.length, 1);
});

test('a paused actor gets no turns until it is resumed, while the others in its thread keep running', async (t) => {
  const { space, writer, mailbox } = pair();
  const loop = loopOf(space, 0);
  const other = counted(() => false);
  const { turns, turn } = counted(() => received(mailbox).length < 0);
  using _other = enterLoop(loop, new Mailbox(space, 1), other);
  using _lodging = enterLoop(loop, mailbox, { turn });
  await until(() => turns() === 1);

  space.pause(2);
  await space.waitForPause(2);
  writer.send('bulk', 1, Buffer.alloc(0));
  space.remind(1);
  await until(() => other.turns() === 2);
  t.is(turns(), 1);

  space.resume(2);
  await until(() => turns() === 2);
});

test('waitForPause() resolves if the actor is resumed before the pause has taken effect', async (t) => {
  const space = livingSpace();
  space.pause(1);
  const stopped = space.waitForPause(1);
  space.resume(1);

  await stopped;

  t.false(space.isPaused(1));
});

function counted(turn: () => boolean): { turns: () => number; turn: () => boolean } {
  let turns = 0;
  return {
    turns: () => turns,
    turn: () => {
      turns += 1;
      return turn();
    },
  };
}

test('a loop whose last actor has left does not interfere with the next thread that uses its doorbell', async (t) => {
  const { space, mailbox } = pair();
  const { turns, turn } = counted(() => false);
  const lodging = enter({ space, mailbox }, { turn });
  await until(() => turns() > 0);

  lodging[Symbol.dispose]();
  const next = new Space(space.buffers);
  next.announceSleep(mailbox.owner);
  // The wait of the old loop has ended, and its callback comes in the next round of the event loop.
  for (let round = 0; round < 3; round += 1) await new Promise((resolve) => setImmediate(resolve));

  t.not(next.waitForRing(mailbox.owner), undefined, 'the doorbell says that its thread is awake');
  space.remind(mailbox.owner);
});
