/**
 * Entry point of the child process that runs one benchmark "job", a measurement that needs a fresh
 * process. `benchmarks/harness/job-process.ts` spawns it, and the arguments select the job.
 */
import { serveJob } from '../benchmarks/jobs/jobs.ts';

await serveJob(process.argv.slice(2));
