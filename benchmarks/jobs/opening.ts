/** Times the opening of a store, for every benchmark that asks how long that takes. */
import type { Store } from '../../src/api/store.js';
import { type Elapsed, stopwatch } from '../../src/lab/measure/stopwatch.js';

/**
 * An opening lasts until the store has answered its first call, by default a linearizable read.
 * The caller closes the store, unless that call fails.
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
