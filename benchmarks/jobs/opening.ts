/**
 * Times the opening of a store. All benchmarks that report an opening time use this function, so
 * that they measure it in the same way.
 */
import type { Store } from '../../src/api/store.ts';
import { type Elapsed, stopwatch } from '../../src/lab/measure/stopwatch.ts';

/**
 * Opens a store and measures the time until its first call succeeds, by default a linearizable
 * read. The caller must close the returned store. If the first call fails, the store is closed
 * here.
 */
export async function timeOpening<Opened extends Store>(
  open: () => Promise<Opened>,
  firstCall = (store: Opened): Promise<unknown> => store.get('key0'),
): Promise<{ readonly store: Opened; readonly elapsed: Elapsed }> {
  const sinceStart = stopwatch();
  const store = await open();
  try {
    await firstCall(store);
    return { store, elapsed: sinceStart() };
  } catch (error) {
    await store.close();
    throw error;
  }
}
