/** Runs several test files in one process of ava. */
import { createRequire } from 'node:module';
import { setImmediate } from 'node:timers';
import test from 'ava';
import { CostMeter } from './cost-meter.ts';

const require = createRequire(import.meta.url);

/** Declares the tests of a group. */
export function load(files: readonly string[]): unknown {
  const meter = new CostMeter(files);
  const paths = files.map((file) => `../${file}`);
  if (paths.length === 1) return import(paths[0] ?? '');
  // AVA accepts tests only in the same tick as the first one. `require` throws if a file uses
  // top-level await.
  for (const path of paths) require(path);
  takeTurns(meter);
  return undefined;
}

/**
 * Runs tests one at a time. AVA would start all non-serial tests concurrently, so that a busy test
 * in one file could use up the timeout of a test in another.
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
    // Yield to the event loop between tests, so that AVA receives each result immediately.
    setImmediate(endTurn);
  });
}
