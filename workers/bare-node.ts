/**
 * Worker thread entry point for `balsa bench single`, which compares a write's latency with its
 * theoretical minimum. The thread imitates a node without running Raft: it only wakes up, passes
 * the wake-up on and syncs a record.
 */
import { workerData } from 'node:worker_threads';
import { runBareNode } from '../benchmarks/harness/bare-node.ts';

runBareNode(workerData);
