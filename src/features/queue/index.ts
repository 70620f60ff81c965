/**
 * The entry point of `balsa/queue`, a job queue whose jobs can be committed atomically with the
 * application's data. The queue uses only the public store API, and no Raft node knows about it. It
 * therefore works on an embedded store, on a shared store, on etcd and inside `simulate`.
 *
 * A job is a single key, whose prefix is the job's state (`keys.ts`):
 *
 *                         ┌──────── worker lost ────────┐
 *                         v                             │
 *     add ──> blocked ──> waiting ── claim ──> active ──┼──> removed, or completed
 *      │         ^          ^                    │      └──> failed
 *      v         │          │                    │
 *     delayed ───┴──────────┘ <─ backoff, snooze ┘
 *
 * Only a job that has to wait for another job is `blocked`. All others skip that state.
 *
 * - `openQueue` returns a `StoreQueue` (`queue.ts`), which implements the public `Queue`.
 * - `JobStore` (`job-store.ts`) reads the queue's keys. `JobWriter` (`writer.ts`) moves jobs
 *   between states, and updates the per-state counters in the same commit.
 * - `queue.work` starts a `QueueWorker` (`worker/worker.ts`). A worker holds a lease and watches
 *   the counters. It claims waiting jobs by moving their keys under its own name, runs the handler,
 *   and commits each outcome (`worker/claim-loop.ts`). `worker/policies.ts` lists the optional
 *   behaviour that is attached to that loop.
 * - Every worker also does maintenance (`maintenance/`): it promotes delayed jobs, recovers the
 *   jobs of dead workers, fires schedules and trims failed jobs. Each of these writes is
 *   conditional on what was read, so no leader has to be elected.
 * - `groups/` runs the jobs of a group one at a time, and `worker/limits/` enforces the queue-wide
 *   concurrency and rate limits.
 */

// docs/internals/queue.md describes the design in more detail.
import { CallLimit, type Store, type Value } from '../../for-features.ts';
import { checkCallOptions, checkStore } from '../shared/arguments.ts';
import { withoutTransaction } from '../shared/transactions.ts';
import { queueLimits } from './limits.ts';
import { allMetrics, namesIn, prometheusOf } from './metrics.ts';
import { queueOf } from './open.ts';
import { observedCall } from './simulation-hooks.ts';
import type { Queue, QueueCallOptions, QueueOptions } from './types/index.ts';

export { PermanentError } from './permanent-error.ts';
export type * from './types/index.ts';

/**
 * Opens a named job queue in `store`.
 *
 * The name can be up to 128 bytes long. Opening a queue does not read or write anything, and you
 * don't need to close it. All threads and processes that use the store see the same jobs.
 *
 * `T` is the type of the jobs' data, and `R` is the type of their results. Throws
 * `RAFT_INVALID_OPTION` if an argument is invalid.
 *
 * @example
 * const mails = openQueue<Mail>(store, 'mails');
 * await mails.add({ to: 'ann@example.com' });
 * const worker = mails.work((job) => send(job.data), { concurrency: 8 });
 */
export function openQueue<T = Value, R = unknown>(
  store: Store,
  name: string,
  options: QueueOptions = {},
): Queue<T, R> {
  return queueOf<T, R>(store, name, options, queueLimits);
}

/**
 * Lists the names of the queues in `store`. A queue is listed if it has had a job, a schedule or a
 * worker since its last `clear`.
 */
export function listQueues(store: Store, options?: QueueCallOptions): Promise<string[]>;
/**
 * Lists the names of the queues in `store`. This overload takes no options, so that it can be used
 * as a callback, as in `stores.map(listQueues)`.
 */
export function listQueues(store: Store): Promise<string[]>;
export async function listQueues(store: Store, options?: QueueCallOptions): Promise<string[]> {
  return await overview(store, { method: 'listQueues', options }, namesIn);
}

/**
 * Returns the metrics of all queues in `store` in the Prometheus text format. You can append the
 * text to the store's own metrics.
 */
export function queuePrometheus(store: Store, options?: QueueCallOptions): Promise<string>;
/**
 * Returns the metrics of all queues in `store` in the Prometheus text format. This overload takes
 * no options, so that it can be used as a callback, as in `stores.map(queuePrometheus)`.
 */
export function queuePrometheus(store: Store): Promise<string>;
export async function queuePrometheus(store: Store, options?: QueueCallOptions): Promise<string> {
  return prometheusOf(await overview(store, { method: 'queuePrometheus', options }, allMetrics));
}

/** Makes a call that reads all queues of a store. */
function overview<T>(
  store: Store,
  { method, options }: { readonly method: string; readonly options: QueueCallOptions | undefined },
  read: (store: Store) => Promise<T>,
): Promise<T> {
  const run = (): Promise<T> =>
    new CallLimit(undefined).run((call) => read(call.bind(store)), checkCallOptions(options));
  return withoutTransaction(checkStore(store), { method }, () => observedCall(method, run));
}
