#!/usr/bin/env node
/**
 * Entry point of the `balsa` executable. Sets up signal handling and the terminal, runs the command
 * that the arguments name, and sets the process's exit code.
 */
import { checkInChild, exitWithParent, isCheckChild } from './check-process.ts';
import { exitCode } from './command.ts';
import { runCommandLine } from './command-line.ts';
import { Interruption } from './terminal/interruption.ts';
import { createTerminal } from './terminal/terminal.ts';

const args = process.argv.slice(2);
// For `balsa check`, exit code 1 means that a history is illegal, so no failure may end with it.
const isCheck = args[0] === 'check';
using interruption = new Interruption(isCheck ? exitCode.badInput : exitCode.failed);
const terminal = createTerminal(interruption.signal);
if (isCheckChild) exitWithParent();
process.exitCode =
  isCheck && !isCheckChild
    ? await checkInChild(terminal, interruption)
    : await runCommandLine(args, { terminal, interruption });
// A user's benchmark workload may leave a timer or socket open, so flush the output and then exit
// explicitly.
if (args[0] === 'bench' && args.some((word) => word.startsWith('--workload'))) {
  process.stdout.write('', () => process.stderr.write('', () => process.exit()));
}
