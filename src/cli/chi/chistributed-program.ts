/**
 * The command line of `balsa-chistributed`, a drop-in replacement for the course simulator
 * chistributed 0.2.0. Unlike `balsa chi`, it runs in strict mode: it accepts only the original
 * tool's options and script commands, and requires a configuration file.
 */
import { Command } from 'commander';
import { type CommandContext, runProgram } from '../command.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { addChiOptions, type ChiOptions } from './options.ts';
import { runChi, strictConfiguration } from './session.ts';

/** Runs `balsa-chistributed` with these arguments and resolves to its exit code. Never rejects. */
export function runChistributed(args: readonly string[], context: CommandContext): Promise<number> {
  return runProgram(args, context, createChistributedProgram);
}

const examples = `
Examples:
  balsa-chistributed --config-file chistributed.conf --run script.chi`;

/** Builds the Commander program. `end` receives its exit code. */
export function createChistributedProgram(
  terminal: Terminal,
  end: (exitCode: number) => void,
): Command {
  return addChiOptions(new Command('balsa-chistributed'))
    .description(
      'A drop-in replacement for the chistributed 0.2.0 simulator, with a cluster in this ' +
        'process. It accepts only the original flags and script commands, and needs a ' +
        'configuration file. Use "balsa chi" instead for extra commands and virtual time.',
    )
    .addHelpText('after', examples)
    .helpOption('--help', 'print this help')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.stdout.write(text),
      writeErr: (text) => terminal.stderr.write(text),
    })
    .action(async (options: ChiOptions) => {
      const configuration = strictConfiguration(options);
      end(await runChi(terminal, options, { configuration, isStrict: true }));
    });
}
