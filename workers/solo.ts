/**
 * Worker thread entry point for the benchmarks' baseline: the same key-value store on a single
 * thread, without Raft. Comparing it with a cluster shows the cost of consensus.
 */
import { runSolo } from '../benchmarks/harness/solo.ts';

await runSolo();
