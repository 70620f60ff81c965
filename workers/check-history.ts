/**
 * Worker thread entry point for the linearizability checker's pool. Each message is one independent
 * part of a history, such as one key. The thread searches for a linearization and posts back the
 * result.
 */
import { parentPort } from 'node:worker_threads';
import { runCheckTask } from '../src/lab/check/check-task.ts';

parentPort?.on('message', (task) => parentPort?.postMessage(runCheckTask(task)));
