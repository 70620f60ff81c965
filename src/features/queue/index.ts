/**
 * `balsa/queue`: a job queue whose jobs commit with the data. It stands on the public store, so it
 * works embedded, shared, on etcd and in `simulate`.
 */
import type { BalsaStore } from '../../api/balsa-store.js';
import type { Call } from '../../api/bounds/bounded-call.js';
import { CallLimit } from '../../api/bounds/call-limit.js';
import type { Value } from '../../api/store.js';
import { boundsOf, checkStore } from '../shared/arguments.js';
import type { BalsaQueue } from './balsa-queue.js';
import { queueLimits } from './limits.js';
import { allMetrics, namesIn, prometheusOf } from './metrics.js';
import { observedCall } from './observed.js';
import { queueOf } from './open.js';
import type { PassedOn } from './passed-on.js';
import type { QueueCallOptions, QueueOptions } from './types.js';

export type * from './balsa-queue.js';
export { PermanentError } from './permanent-error.js';
export type * from './types.js';

/**
 * Opens the queue of this name, which has up to 128 bytes. It reads and writes nothing, and needs
 * no closing. All threads and processes of the store see the same jobs. `T` is the type of their
 * data, and `R` that of their results.
 *
 * @example
 * const mails = openQueue<Mail>(store, 'mails');
 * await mails.add({ to: 'ann@example.com' });
 * const worker = mails.work((job) => send(job.data), { concurrency: 8 });
 */
export function openQueue<T = Value, R = unknown>(
  store: BalsaStore,
  name: string,
  options: QueueOptions = {},
): BalsaQueue<T, R> {
  return queueOf<T, R>(store, name, options, queueLimits);
}

/** @hidden For wrappers. */
export function listQueues(store: never, options?: PassedOn): Promise<string[]>;
/** The names of the queues that have had a job, a schedule or a worker since their last `clear`. */
export function listQueues(store: BalsaStore, options?: QueueCallOptions): Promise<string[]>;
/** The same as a callback, as in `stores.map(listQueues)`. */
export function listQueues(store: BalsaStore): Promise<string[]>;
export async function listQueues(store: BalsaStore, options?: QueueCallOptions): Promise<string[]> {
  checkStore(store);
  return await observedCall('listQueues', () =>
    new CallLimit(undefined).run((call) => namesIn(call.bind(store)), boundsOf(options)),
  );
}

/** @hidden For wrappers. */
export function queuePrometheus(store: never, options?: PassedOn): Promise<string>;
/** The metrics of all queues as text for Prometheus. Append it to that of the store. */
export function queuePrometheus(store: BalsaStore, options?: QueueCallOptions): Promise<string>;
/** The same as a callback, as in `stores.map(queuePrometheus)`. */
export function queuePrometheus(store: BalsaStore): Promise<string>;
export async function queuePrometheus(
  store: BalsaStore,
  options?: QueueCallOptions,
): Promise<string> {
  checkStore(store);
  const collect = async (call: Call): Promise<string> =>
    prometheusOf(await allMetrics(call.bind(store)));
  return await observedCall('queuePrometheus', () =>
    new CallLimit(undefined).run(collect, boundsOf(options)),
  );
}
