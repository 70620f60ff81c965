/** Runs several test files in one process of ava. */
import { createRequire } from 'node:module';
import { setImmediate } from 'node:timers';
import test from 'ava';
import { CostMeter } from './cost-meter.js';
import './property-seed.js';

const require = createRequire(import.meta.url);

/** Declares the tests of a group. */
export function load(files: readonly string[]): unknown {
  const meter = new CostMeter(files);
  const compiled = files.map((file) => `../${file.replace(/ts$/, 'js')}`);
  if (compiled.length === 1) return import(compiled[0] ?? '');
  // ava accepts tests only in the tick of the first one. `require` throws if a file would await.
  for (const file of compiled) require(file);
  takeTurns(meter);
  return undefined;
}

/**
 * ava starts all tests that are not `serial` at once. Here they wait for each other, so that a busy
 * test of one file cannot use up the timeout of a test in another.
 */
function takeTurns(meter: CostMeter): void {
  let last: Promise<void> = Promise.resolve();
  let endTurn = (): void => {};
  test.beforeEach(async () => {
    const before = last;
    let end = (): void => {};
    last = new Promise((resolve) => {
      end = resolve;
    });
    await before;
    endTurn = end;
    meter.begin();
  });
  test.afterEach.always((t) => {
    meter.end(t.title);
    // The event loop runs between two tests, so that ava hears of each result at once.
    setImmediate(endTurn);
  });
}
