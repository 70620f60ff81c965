#!/usr/bin/env node
/**
 * Entry point of the `balsa-chistributed` executable, a drop-in replacement for chistributed, a
 * simulator used in a distributed systems course. It accepts the same options, configuration files
 * and scripts, and returns the same exit codes, but runs the scripts on a balsa cluster in this
 * process.
 */
import { runChistributed } from './chi/chistributed-program.ts';
import { Interruption } from './terminal/interruption.ts';
import { createTerminal } from './terminal/terminal.ts';

using interruption = new Interruption();
const terminal = createTerminal(interruption.signal);
process.exitCode = await runChistributed(process.argv.slice(2), { terminal, interruption });
