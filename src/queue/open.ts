/** Checks the arguments of `openQueue`, and makes the handle. */
import type { BalsaStore } from '../api/balsa-store.js';
import { type StoreTraits, traitsOf } from '../api/write-limits.js';
import { checkOption, checkOptions, invalidValue } from '../options/options.js';
import { Ledger } from './ledger.js';
import type { QueueLimits } from './limits.js';
import { observer } from './observed.js';
import { nameOption, queueOptions } from './options.js';
import { StoreQueue } from './queue.js';
import type { Queue, QueueOptions } from './types.js';

/** All methods but `work`, which returns at once. */
const callNames = Object.getOwnPropertyNames(StoreQueue.prototype).filter(
  (name) => name !== 'constructor' && name !== 'work',
);

export function queueOf<T>(
  store: BalsaStore,
  name: string,
  options: QueueOptions,
  limits: QueueLimits,
): Queue<T> {
  const traits = checkStore(store);
  const ledger = new Ledger(store, checkOption(nameOption, 'name', name), traits, { limits });
  const queue = new StoreQueue<T>(ledger, checkOptions(queueOptions, options));
  observer()?.methods(queue, ledger.name, callNames);
  return queue;
}

export function checkStore(store: BalsaStore): StoreTraits {
  const traits = typeof store?.lease === 'function' ? traitsOf(store) : undefined;
  if (traits) return traits;
  throw invalidValue('store', store, 'a store of balsa; await the result of openStore');
}
