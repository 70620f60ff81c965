/** The three times of a store, while runs begin and the calendar jumps. */
import test from 'ava';
import fc from 'fast-check';
import { StoreTime } from '../../../src/state-machine/store-time.js';

const dayMs = 86_400_000;
const epochMs = 20_000 * dayMs;

/** A store that has run from 1,000 to 2,000 ms after its machine was switched on. */
function running(): StoreTime {
  const time = new StoreTime();
  time.beginRun({ run: 'first', clockMs: 1_000, offsetMs: epochMs });
  time.advance(2_000);
  return time;
}

/** How far deadlines, sessions and the calendar move by a deed. */
function movesOf(time: StoreTime, deed: () => void): number[] {
  const read = (): number[] => [time.nowMs, time.sessionMs, time.wallClockMs];
  const before = read();
  deed();
  return read().map((ms, at) => ms - (before[at] ?? 0));
}

test('a correction moves only the wall clock, and is not counted again by the next run', (t) => {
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

test('sessions count only as much of a pause as the machine was switched on', (t) => {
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

test('a run whose wall clock is behind continues from where the last run ended', (t) => {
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

test('after the wall clock is set back a little, time runs at half speed until it matches again', (t) => {
  const time = running();
  time.correctWallClock(epochMs - 400);

  t.deepEqual(
    movesOf(time, () => time.advance(2_600)),
    [600, 600, 300],
  );
  time.advance(3_000);
  t.is(time.wallClockMs, epochMs - 400 + 3_000);
});

test('no time ever goes back, and a snapshot has all that decides it', (t) => {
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

  t.notThrows(() => fc.assert(property, { seed: 1 }));
});
