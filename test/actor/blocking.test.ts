/**
 * Tests for how long a `Loop` blocks its thread when its only actor has nothing to do. A thread that
 * blocks cannot serve its event loop, so only an actor that has nothing there may block for long.
 */
import test from 'ava';
import { Loop, type Runnable } from '../../src/actor/loop.ts';
import { Space } from '../../src/actor/space.ts';
import { until } from '../support/until.ts';
import { pair } from './fixtures/one-thread.ts';

/** A space whose clock advances only while the thread blocks, and whose doorbell never rings. */
class TimedSpace extends Space {
  nowMs = 0;
  slowness = 1;
  readonly blocksMs: number[] = [];

  constructor(buffers) {
    super(buffers);
    this.clock.nowMs = () => this.nowMs;
  }

  override blockForRing(_bell: number, timeoutMs: number): boolean {
    this.blocksMs.push(timeoutMs);
    this.nowMs += timeoutMs / this.slowness;
    return false;
  }
}

/** Runs an actor that has three deadlines, until its thread has returned to the event loop. */
async function run(part: Partial<Runnable>, prepare?: (space: TimedSpace, id: number) => void) {
  const { mailbox, space: other } = pair();
  const space = new TimedSpace(other.buffers);
  const turnsMs: number[] = [];
  prepare?.(space, mailbox.owner);
  using _registration = new Loop(space, mailbox.owner, { canBlock: true }).enter({
    mailbox,
    turn: () => turnsMs.push(space.nowMs) < 0,
    dueMs: () => [50, 60, 110].find((ms) => ms > space.nowMs) ?? Number.POSITIVE_INFINITY,
    fail: () => {},
    ...part,
  });
  await until(() => space.blocksMs.length > 0);
  return { blocksMs: space.blocksMs, turnsMs };
}

const selfContained = { needsEventLoop: () => false };
const brief = { blocksMs: [1], turnsMs: [0] };

test('an actor with nothing in the event loop blocks until each deadline, and gets a turn then', async (t) => {
  t.deepEqual(await run(selfContained), { blocksMs: [50, 10, 50, 1], turnsMs: [0, 50, 60, 110] });
});

test('by default, and while an actor needs the event loop, its thread blocks for only 1 ms', async (t) => {
  t.deepEqual(await run({}), brief);
  t.deepEqual(await run({ needsEventLoop: () => true }), brief);
});

test('a thread blocks for only 1 ms while a control call is pending', async (t) => {
  t.deepEqual(await run(selfContained, (space, id) => space.countControlCalls(id, 1)), brief);
});

test('a distant deadline is awaited in the event loop', async (t) => {
  t.deepEqual(await run({ ...selfContained, dueMs: () => 101 }), brief);
});

test('on a slowed clock, the end of a block gives the actor no early turn', async (t) => {
  const slowed = await run(selfContained, (space) => {
    space.slowness = 2;
  });
  t.deepEqual(slowed, { blocksMs: [50], turnsMs: [0] });
});
