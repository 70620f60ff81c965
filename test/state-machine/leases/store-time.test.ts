/**
 * Tests the store's three clocks (for TTLs, for sessions, and the wall clock) when the system's
 * wall clock jumps and when a new run starts. A run is the time from opening a cluster to closing
 * it. Sessions are the records by which nodes recognize a retried write, and they expire after a
 * time.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { StoreTime } from '../../../src/state-machine/store-time.ts';

const dayMs = 86_400_000;
const epochMs = 20_000 * dayMs;

/** Returns the clocks of a store that has run from 1,000 to 2,000 ms after the computer booted. */
function running(): StoreTime {
  const time = new StoreTime();
  time.beginRun({ run: 'first', clockMs: 1_000, offsetMs: epochMs });
  time.advance(2_000);
  return time;
}

/** Returns how far `deed` advances the TTL clock, the session clock and the wall clock. */
function movesOf(time: StoreTime, deed: () => void): number[] {
  const read = (): number[] => [time.nowMs, time.sessionMs, time.wallClockMs];
  const before = read();
  deed();
  return read().map((ms, at) => ms - (before[at] ?? 0));
}

test('a wall-clock correction moves only the wall clock, and is not counted again by the next run', (t) => {
  const time = running();
  const offsetMs = epochMs + dayMs;

  t.deepEqual(
    movesOf(time, () => time.correctWallClock(offsetMs)),
    [0, 0, dayMs],
  );
  const next = { run: 'second', clockMs: 2_500, offsetMs };
  t.deepEqual(
    movesOf(time, () => time.beginRun(next)),
    [500, 500, 500],
  );
});

test("between runs, the session clock advances only by the time that the computer's uptime confirms", (t) => {
  for (const [clockMs, provenMs] of [
    [2_700, 700],
    [300, 300],
  ] as const) {
    const time = running();
    const next = { run: 'second', clockMs, offsetMs: epochMs + 2_000 + 9 * dayMs - clockMs };

    t.deepEqual(
      movesOf(time, () => time.beginRun(next)),
      [9 * dayMs, provenMs, 9 * dayMs],
    );
  }
});

test('if the wall clock is behind when a new run starts, the clocks continue from where the last run ended', (t) => {
  const time = running();

  const next = { run: 'second', clockMs: 5_000, offsetMs: epochMs - dayMs };
  t.deepEqual(
    movesOf(time, () => time.beginRun(next)),
    [0, 0, 0],
  );
  t.deepEqual(
    movesOf(time, () => time.advance(6_000)),
    [1_000, 1_000, 1_000],
  );
});

test("after the system's wall clock is set back a little, the store's wall clock runs at half speed until they match again", (t) => {
  const time = running();
  time.correctWallClock(epochMs - 400);

  t.deepEqual(
    movesOf(time, () => time.advance(2_600)),
    [600, 600, 300],
  );
  time.advance(3_000);
  t.is(time.wallClockMs, epochMs - 400 + 3_000);
});

test('none of the three clocks ever goes backwards, and a copy restored from a snapshot advances identically', async (t) => {
  const ms = fc.integer({ min: 0, max: 3 * dayMs });
  const deeds = fc.array(fc.tuple(fc.constantFrom('batch', 'jump', 'run'), ms, ms));
  const property = fc.property(deeds, (all) => {
    const time = running();
    return all.every(([kind, clockMs, jumpMs], at) => {
      const copy = new StoreTime(time.row);
      const offsetMs = epochMs + jumpMs - dayMs;
      const [moves = [], copyMoves = []] = [time, copy].map((one) =>
        movesOf(one, () => {
          if (kind === 'batch') one.advance(clockMs);
          else if (kind === 'jump') one.correctWallClock(offsetMs);
          else one.beginRun({ run: `${at}`, clockMs, offsetMs });
        }),
      );
      return moves.every((moved, place) => moved >= 0 && moved === copyMoves[place]);
    });
  });

  await t.notThrowsAsync(fc.assert(property, { seed: 1 }));
});
