/** The public types of a job queue worker: its options, events and methods. */
import type { Value } from '../../../for-features.ts';
import type { Job } from './job.ts';
import type { JobState } from './stored-job.ts';

/** The options of `queue.work`, which starts a worker. */
export interface WorkOptions {
  /**
   * The maximum number of jobs that the worker runs concurrently. An integer from 1 to 10,000.
   * Default: 1.
   */
  readonly concurrency?: number | undefined;
  /**
   * How long a dead or disconnected worker keeps its running jobs, in milliseconds. This is the TTL
   * of the lease that the worker holds in the store. When it expires, other workers take over the
   * jobs. Default: 1,000, or 10,000 on etcd.
   *
   * An embedded or shared store knows whether the worker's thread is alive, so the lease needs no
   * renewal and a short TTL is safe. When the thread exits, its jobs are taken over immediately.
   * The TTL applies if the store goes down with the worker, and then counts from the restart.
   *
   * On etcd, the worker has to renew the lease, which it cannot do while its event loop is blocked.
   * Choose a TTL above the longest time for which a handler blocks the event loop.
   */
  readonly leaseTtlMs?: number | undefined;
}

/** The options of `Worker.close`. */
export interface CloseOptions {
  /**
   * A signal that makes `close` stop waiting for running jobs. Those jobs are then aborted, and
   * their attempts count as failed.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * How long `close` waits for running jobs, in milliseconds. After that they are aborted, and
   * their attempts count as failed. Default: no timeout.
   */
  readonly timeoutMs?: number | undefined;
}

/** The events of a worker, with the arguments that their listeners receive. */
export interface WorkerEvents<T = Value> {
  /**
   * Emitted when one of the worker's store requests fails, when a handler throws after
   * `job.finish()` has committed, or when the worker loses its lease and has to give up its running
   * jobs. The worker keeps running and retries automatically. Only a closed store stops it, with
   * the error `RAFT_STOPPED`.
   *
   * Without a listener, the error becomes a process warning with the code `BALSA_WORKER_ERROR`. A
   * worker emits at most 10 warnings per minute, plus 10 about a full store. Within that minute, it
   * omits a warning that differs from an earlier one only in numbers or generated ids.
   */
  error: [error: Error & { readonly code?: string }];
  /** Emitted after a job's completion is committed. `result` is the handler's return value. */
  completed: [job: Job<T>, result: unknown];
  /**
   * Emitted after an attempt is recorded as failed, because its handler threw or timed out, or its
   * worker died. `state` is the job's new state, which is `failed` if the job will not be retried.
   */
  failed: [job: Job<T>, error: unknown, state?: Exclude<JobState, 'active'>];
  /** Emitted when the worker has stopped, because `close` was called or its store was closed. */
  close: [];
}

/** A worker that runs a queue's jobs until it is closed, as returned by `queue.work`. */
export interface Worker<T = Value> extends AsyncDisposable {
  /** Adds a listener for the worker's `completed`, `failed`, `error` or `close` event. */
  on<E extends keyof WorkerEvents>(event: E, listener: (...args: WorkerEvents<T>[E]) => void): this;
  /** Adds a listener that is called only the next time the worker emits the event. */
  once<E extends keyof WorkerEvents>(
    event: E,
    listener: (...args: WorkerEvents<T>[E]) => void,
  ): this;
  /** Removes an event listener that was added with `on` or `once`. */
  off<E extends keyof WorkerEvents>(
    event: E,
    listener: (...args: WorkerEvents<T>[E]) => void,
  ): this;
  /**
   * Closes the worker: stops starting new jobs, and waits for the running ones to finish. The
   * promise also resolves if `signal` or `timeoutMs` cuts that wait short. It is safe to call
   * `close` more than once.
   *
   * Jobs that the worker has claimed but not started are returned to the queue. Never await `close`
   * inside a handler, because the handler would be waiting for itself.
   */
  close(options?: CloseOptions): Promise<void>;
}
