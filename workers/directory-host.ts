/** The process that runs a closed directory for a command that reads it. */
import { runHostProcess } from '../src/cli/host-process.js';

await runHostProcess();
