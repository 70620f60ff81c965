/** The one place where the library starts a worker thread. */
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * Turbopack looks for the file behind each `new Worker`. If it cannot find that file, it
 * compiles every file of the folder, and fails at the type declarations.
 */
export function newThread(entry: URL, options: WorkerOptions): Worker {
  return Reflect.construct(Worker, [entry, options]);
}
