/**
 * Worker thread entry point for the load generator's pool. Each task opens a client in this thread
 * and runs a benchmark workload against the cluster.
 */
export { runLoadTask as default } from '../src/lab/load/load-task.ts';
