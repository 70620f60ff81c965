/** A thread of a pool that looks for linearizations. */
import { parentPort } from 'node:worker_threads';
import { runCheckTask } from '../src/lab/check/check-task.js';

parentPort?.on('message', (task) => parentPort?.postMessage(runCheckTask(task)));
