/**
 * Entry point of the child process that runs a data directory's nodes for a CLI command such as
 * `balsa get`, when no application has the directory open. Being a separate process, it can release
 * the directory to an application even while the command is suspended.
 */
import { runHostProcess } from '../src/cli/host-process.ts';

await runHostProcess();
