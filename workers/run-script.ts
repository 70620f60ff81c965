/**
 * Worker thread entry point for `balsa chi batch`. Each task runs one chistributed test script
 * (`.chi`) on a new cluster, and returns its output and exit code.
 */
export { runBatchTask as default } from '../src/lab/chistributed/batch-task.ts';
