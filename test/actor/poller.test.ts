/**
 * Tests `Poller`. Before an idle thread blocks, it polls (spins) briefly in case more work arrives.
 * If polling keeps finding nothing, the thread backs off by skipping the poll before most of its
 * waits.
 */
import test from 'ava';
import { Poller } from '../../src/actor/poller.ts';

/**
 * Returns a function that runs one wait of a poller, in which work arrives after `arrivalMs`. Each
 * check for work takes 1 µs on the poller's clock.
 */
function waiter(earlierWaits = 4_096): (arrivalMs: number) => { isFound: boolean; tookMs: number } {
  let [nowMs, workAtMs] = [0, 0];
  const hasWork = (): boolean => {
    nowMs += 0.001;
    return nowMs >= workAtMs;
  };
  const poller = new Poller(hasWork, () => nowMs);
  workAtMs = Number.POSITIVE_INFINITY;
  for (let at = 0; at < earlierWaits; at += 1) poller.poll();
  return (arrivalMs) => {
    const beganMs = nowMs;
    workAtMs = nowMs + arrivalMs;
    return { isFound: poller.poll(), tookMs: nowMs - beganMs };
  };
}

test('a new thread begins to poll only after 4,096 waits', (t) => {
  const wait = waiter(4_095);

  t.deepEqual([wait(0.05).isFound, wait(0.05).isFound], [false, true]);
});

test('a poll finds work that arrives within 0.1 ms, and gives up before later work arrives', (t) => {
  const wait = waiter();

  t.true(wait(0.09).isFound);
  const { isFound, tookMs } = wait(1);
  t.false(isFound);
  t.true(tookMs < 0.13, `${tookMs}`);
});

test('a thread keeps polling if only one poll in four finds no work', (t) => {
  const wait = waiter();

  const found = Array.from({ length: 1_000 }, (_, at) => wait(at % 4 === 0 ? 1 : 0.05).isFound);

  t.is(found.filter(Boolean).length, 750);
});

test('a thread whose polls never find work backs off to polling in one of every 257 waits', (t) => {
  const wait = waiter();
  for (let count = 0; count < 2_000; count += 1) wait(1);

  const times = Array.from({ length: 4 * 257 }, () => wait(1).tookMs);

  t.is(times.filter((ms) => ms > 0.01).length, 4);
});

test('work that is already waiting does not end the back-off', (t) => {
  const wait = waiter();
  for (let count = 0; count < 2_000; count += 1) wait(1);

  const times = Array.from({ length: 257 }, () => {
    t.true(wait(0).isFound);
    return wait(1).tookMs;
  });

  t.is(times.filter((ms) => ms > 0.01).length, 1);
});

test('a thread that has backed off polls again once work arrives quickly', (t) => {
  const wait = waiter();
  for (let count = 0; count < 2_000; count += 1) wait(1);

  const found = Array.from({ length: 1_000 }, () => wait(0.05).isFound);

  t.true(found.slice(256).every(Boolean));
});
