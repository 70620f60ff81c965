/**
 * Runs long disk operations, such as bootstrapping, upgrading or restoring a cluster's directories,
 * without blocking the application's thread.
 *
 * The operations are generators that use a synchronous `FileSystem` interface. `inSteps` gives them
 * an implementation that queues the slow work, and waits for the queue asynchronously at each
 * `yield`.
 */

import { nextTurn } from '../../base/time/clock.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { QueuedFileSystem } from '../../storage/file-system/queued-file-system.ts';

/**
 * Runs the generator that `work` returns to completion.
 *
 * Each `yield` returns to the event loop until the queued disk work has finished, and throws if
 * that work failed. Yielding a promise also waits for the promise and evaluates to its result.
 * `check` runs before every step, and aborts the work if it throws.
 */
export async function inSteps(
  work: (fs: FileSystem) => Generator<unknown>,
  check: () => void = () => {},
): Promise<void> {
  const queue = new QueuedFileSystem();
  const steps = work(queue);
  try {
    check();
    for (let step = steps.next(); !step.done;) {
      step = await Promise.all([step.value, nextTurn().then(() => queue.flush())])
        .then(
          ([result]) =>
            () =>
              steps.next(result),
          (error: unknown) => () => steps.throw(error),
        )
        .then((resume) => {
          check();
          return resume();
        });
    }
  } finally {
    await queue.settled();
  }
}
