/**
 * The implementation of `openQueue`: validates the arguments and creates the job queue handle.
 * Unlike the public function, `queueOf` also takes the queue's internal limits, so that tests can
 * shrink them.
 */

import { checkOption, checkOptions } from '../../base/options/options.ts';
import type { Store } from '../../for-features.ts';
import { checkStore, nameOption } from '../shared/arguments.ts';
import { JobStore } from './job-store.ts';
import type { QueueLimits } from './limits.ts';
import { queueOptions } from './options.ts';
import { StoreQueue } from './queue.ts';
import { observer } from './simulation-hooks.ts';
import type { Queue, QueueOptions } from './types/index.ts';

/**
 * The methods that a simulation (`simulate`) reports as calls: all except `work`, which is
 * synchronous.
 */
const callNames = Object.getOwnPropertyNames(StoreQueue.prototype).filter(
  (name) => name !== 'constructor' && name !== 'work',
);

export function queueOf<T, R = unknown>(
  store: Store,
  name: string,
  options: QueueOptions,
  limits: QueueLimits,
): Queue<T, R> {
  const traits = checkStore(store);
  const jobStore = new JobStore(store, checkOption(nameOption, 'name', name), traits, { limits });
  const queue = new StoreQueue<T, R>(jobStore, checkOptions(queueOptions, options));
  observer()?.methods(queue, jobStore.name, callNames);
  return queue;
}
