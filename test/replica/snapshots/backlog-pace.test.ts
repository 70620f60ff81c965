import test from 'ava';
import { BacklogPace } from '../../../src/replica/snapshots/backlog-pace.js';

/** A learner with ticks of 10 ms, whose snapshot of index 1,000 has come at tick 10,000. */
function afterTransferOf(ticks: number): BacklogPace {
  const pace = new BacklogPace(10);
  pace.transferBegan(10_000 - ticks);
  pace.transferEnded(10_000, 1_000);
  return pace;
}

test('each tick gets an equal share of the backlog, however often it is asked for', (t) => {
  const pace = afterTransferOf(10);

  const limits = [0, 1, 1, 3, 4].map((ticks) => pace.limit(10_000 + ticks, 1_400));

  t.deepEqual(limits, [1_000, 1_100, 1_100, 1_300, 1_400]);
});

test('nothing is held back without a snapshot, or after one that came at once', (t) => {
  t.is(new BacklogPace(10).limit(0, 5_000), 5_000);
  t.is(afterTransferOf(2).limit(10_000, 5_000), 5_000);
});

test('after three seconds nothing is held back, whatever the transfer took or is written', (t) => {
  const pace = afterTransferOf(9_000);

  const ticks = Array.from({ length: 400 }, (_, tick) => tick);
  const lags = ticks.map(
    (tick) => 2_000 * (tick + 1) - pace.limit(10_000 + tick, 2_000 * (tick + 1)),
  );

  t.is(lags.indexOf(0), 300);
  t.true(lags.every((lag) => lag >= 0));
});
