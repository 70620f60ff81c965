#!/usr/bin/env node
/**
 * Entry point of the `balsa` executable. Sets up signal handling and the terminal, runs the command
 * that the arguments name, and sets the process's exit code.
 */
import { runCommandLine } from './command-line.js';
import { Interruption } from './terminal/interruption.js';
import { createTerminal } from './terminal/terminal.js';

using interruption = new Interruption();
const terminal = createTerminal(interruption.signal);
const args = process.argv.slice(2);
process.exitCode = await runCommandLine(args, { terminal, interruption });
// A user's benchmark workload may leave a timer or socket open, so flush the output and then exit
// explicitly.
if (args[0] === 'bench' && args.some((word) => word.startsWith('--workload'))) {
  process.stdout.write('', () => process.stderr.write('', () => process.exit()));
}
