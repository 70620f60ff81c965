/** Does long disk work in steps. The caller's thread is free between them. */

import { nextTurn } from '../../base/time/clock.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import { QueuedFileSystem } from '../../storage/file-system/queued-file-system.js';

/**
 * Runs a generator that uses the disk. At each `yield`, the thread does other work until the disk
 * has caught up. If the disk has failed, the `yield` throws its error. A `yield` of a promise waits
 * for that as well, and gives its result. If `check` throws before a step, the work ends there.
 */
export async function inSteps(
  work: (fs: FileSystem) => Generator<unknown>,
  check: () => void = () => {},
): Promise<void> {
  const queue = new QueuedFileSystem();
  const steps = work(queue);
  try {
    check();
    for (let step = steps.next(); !step.done; ) {
      step = await Promise.all([step.value, nextTurn().then(() => queue.flush())])
        .then(
          ([result]) =>
            () =>
              steps.next(result),
          (error: unknown) => () => steps.throw(error),
        )
        .then((goOn) => {
          check();
          return goOn();
        });
    }
  } finally {
    await queue.settled();
  }
}
