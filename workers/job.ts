/** The fresh process of a benchmark. */
import { serveJob } from '../benchmarks/jobs/jobs.js';

await serveJob(process.argv.slice(2));
