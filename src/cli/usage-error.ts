/**
 * Rewrites Commander's usage errors, so that an unknown flag or command gets the same "Did you
 * mean …?" as an unknown option of the API, and each error points to the help of its own command.
 */
import type { Command } from 'commander';
import { describe, nameAdvice } from '../base/options/options.ts';
import { printableLines } from '../base/runtime/printable.ts';
import type { Output } from './terminal/terminal.ts';

/** Makes `command` and all its subcommands print their usage errors to `stderr` on one line. */
export function reportUsageErrors(
  command: Command,
  stderr: Output,
  path: string = command.name(),
): void {
  command.configureOutput({
    outputError: (message, write) => {
      const line = `balsa: ${sentencesOf(command, message)} See "${path} --help".`;
      write(`${stderr.colours.red(printableLines(line.replace(/\s+/g, ' ')))}\n`);
    },
  });
  for (const one of command.commands) reportUsageErrors(one, stderr, `${path} ${one.name()}`);
}

function sentencesOf(command: Command, message: string): string {
  // Commander's own suggestion, on the second line, only finds typos.
  const text = message.replace(/^error: |\n\(Did you mean .*\?\)\n$/g, '').trim();
  const [, flag] = /^option '(.*) <.*>' argument missing$/.exec(text) ?? [];
  if (flag !== undefined) return `Option '${flag}' requires a value.`;
  const [, required] = /^required option '(\S+) .*' not specified$/.exec(text) ?? [];
  if (required !== undefined) return `Missing required option '${required}'.`;
  const help = command.createHelp();
  const [operand = ''] = command.args;
  // `balsa --json status` runs the default command, `start`, with `status` as an argument.
  const misplaced = command.parent?.commands.find((one) => command.args.includes(one.name()));
  if (command.name() === 'start' && misplaced) {
    return `The command must come first. Put the options after '${misplaced.name()}'.`;
  }
  // A value after `=` is left out, because it may be a password.
  const [, option] = /^unknown option '([^=]*).*'$/s.exec(text) ?? [];
  if (option !== undefined) {
    const names = help.visibleOptions(command).flatMap(({ long }) => long ?? []);
    if (names.includes(option)) return `Option '${option}' does not take a value.`;
    return `Unknown option ${describe(option)}. ${nameAdvice(option, names)}`;
  }
  // A command that also runs without a subcommand takes a misspelt one for an argument.
  if (/^(?:unknown command|too many arguments)/.test(text) && takesOnlyCommands(command)) {
    const names = help.visibleCommands(command).map((one) => one.name());
    return `Unknown command ${describe(operand)}. ${nameAdvice(operand, names)}`;
  }
  return text.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.');
}

function takesOnlyCommands({ commands, registeredArguments }: Command): boolean {
  return commands.length > 0 && registeredArguments.length === 0;
}
