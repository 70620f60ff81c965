#!/usr/bin/env node
/** `balsa`: runs one command and gives its exit code. */
import { runCommandLine } from './command-line.js';
import { Interruption } from './terminal/interruption.js';
import { createTerminal } from './terminal/terminal.js';

using interruption = new Interruption();
const terminal = createTerminal(interruption.signal);
const args = process.argv.slice(2);
process.exitCode = await runCommandLine(args, { terminal, interruption });
// A user's module may have left a timer or a socket. The output is flushed first.
if (args[0] === 'bench' && args.some((word) => word.startsWith('--workload'))) {
  process.stdout.write('', () => process.stderr.write('', () => process.exit()));
}
