/** The one place where the library starts a worker thread. */
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * Equivalent to `new Worker(entry, options)`, but hidden from bundlers. Turbopack tries to resolve
 * the file behind each `new Worker`. If it cannot, it compiles every file in the directory and
 * fails on the type declarations.
 */
export function newThread(entry: URL, options: WorkerOptions): Worker {
  return Reflect.construct(Worker, [entry, options]);
}
