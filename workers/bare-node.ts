/** A thread of the floor in `balsa bench single`. */
import { workerData } from 'node:worker_threads';
import { runBareNode } from '../benchmarks/harness/bare-node.js';

runBareNode(workerData);
