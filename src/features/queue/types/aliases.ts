/** Deprecated aliases of the job queue's public types, kept for compatibility with 0.7.0. */
import type { Value } from '../../../for-features.ts';
import type { Job, JobHandler } from './job.ts';
import type { QueueMetrics } from './metrics.ts';
import type { Queue } from './queue.ts';
import type { RemoveOptions } from './stored-job.ts';
import type { Worker, WorkerEvents } from './worker.ts';

/** @deprecated Use `Queue`, which is the same type. */
export type BalsaQueue<T = Value, R = unknown> = Queue<T, R>;

/** @deprecated Use `Job`, which is the same type. */
export type BalsaJob<T = Value> = Job<T>;

/** @deprecated Use `JobHandler`, which is the same type. */
export type BalsaJobHandler<T = Value, R = unknown> = JobHandler<T, R>;

/** @deprecated Use `Worker`, which is the same type. */
export type BalsaWorker<T = Value> = Worker<T>;

/** @deprecated Use `WorkerEvents`, which is the same type. */
export type BalsaWorkerEvents<T = Value> = WorkerEvents<T>;

/** @deprecated Use `RemoveOptions`, which is the same type. */
export type BalsaRemoveOptions = RemoveOptions;

/** @deprecated Use `QueueMetrics`, which is the same type. */
export type BalsaQueueMetrics = QueueMetrics;
