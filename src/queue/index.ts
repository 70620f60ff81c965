/**
 * `balsa/queue`: a job queue whose jobs commit with the data. It stands on the public store, so it
 * works embedded, shared, on etcd and in `simulate`.
 */
import type { BalsaStore } from '../api/balsa-store.js';
import { CallLimit } from '../api/bounds/call-limit.js';
import type { Value } from '../api/store.js';
import { type StoreTraits, traitsOf } from '../api/write-limits.js';
import { checkOption, checkOptions, invalidValue } from '../options/options.js';
import { Ledger } from './ledger.js';
import { metricsOf, namesIn, prometheusOf } from './metrics.js';
import { boundsOf, nameOption, queueOptions } from './options.js';
import { StoreQueue } from './queue.js';
import type { Queue, QueueCallOptions, QueueOptions } from './types.js';

export type * from './types.js';

/**
 * Opens the queue of this name, which has up to 128 bytes. It reads and writes nothing, and needs
 * no closing. All threads and processes of the store see the same jobs.
 *
 * @example
 * const mails = openQueue<Mail>(store, 'mails');
 * await mails.add({ to: 'ann@example.com' });
 * const worker = mails.work((job) => send(job.data), { concurrency: 8 });
 */
export function openQueue<T = Value>(
  store: BalsaStore,
  name: string,
  options: QueueOptions = {},
): Queue<T> {
  const traits = checkStore(store);
  const ledger = new Ledger(store, checkOption(nameOption, 'name', name), traits);
  return new StoreQueue<T>(ledger, checkOptions(queueOptions, options));
}

/** The names of the queues that have had a job, a schedule or a worker since their last `clear`. */
export function listQueues(store: BalsaStore, options?: QueueCallOptions): Promise<string[]>;
/** The same as a callback, as in `stores.map(listQueues)`. */
export function listQueues(store: BalsaStore): Promise<string[]>;
export async function listQueues(store: BalsaStore, options?: QueueCallOptions): Promise<string[]> {
  checkStore(store);
  return await new CallLimit(undefined).run((call) => namesIn(call.bind(store)), boundsOf(options));
}

/** The metrics of all queues as text for Prometheus. Append it to that of the store. */
export function queuePrometheus(store: BalsaStore, options?: QueueCallOptions): Promise<string>;
/** The same as a callback, as in `stores.map(queuePrometheus)`. */
export function queuePrometheus(store: BalsaStore): Promise<string>;
export async function queuePrometheus(
  store: BalsaStore,
  options?: QueueCallOptions,
): Promise<string> {
  const traits = checkStore(store);
  return await new CallLimit(undefined).run(async (call) => {
    const bound = call.bind(store);
    const queues = [];
    for (const name of await namesIn(bound)) {
      queues.push({ name, ...(await metricsOf(new Ledger(bound, name, traits))) });
    }
    return prometheusOf(queues);
  }, boundsOf(options));
}

function checkStore(store: BalsaStore): StoreTraits {
  const traits = typeof store?.lease === 'function' ? traitsOf(store) : undefined;
  if (traits) return traits;
  throw invalidValue('store', store, 'a store of balsa; await the result of openStore');
}
