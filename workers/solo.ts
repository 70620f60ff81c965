/** The thread of the store without consensus. */
import { runSolo } from '../benchmarks/harness/solo.js';

await runSolo();
