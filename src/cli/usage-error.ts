/**
 * Rewrites Commander's usage errors, so that an unknown flag or command gets the same "Did you
 * mean …?" as an unknown option of the API, and each error points to the help of its own command.
 */
import type { Command } from 'commander';
import { nameAdvice } from '../base/options/options.js';
import { printableLines } from '../base/runtime/printable.js';
import type { Output } from './terminal/terminal.js';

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
  const [, kind, given] = /^unknown (option|command) '(.*)'$/s.exec(text) ?? [];
  if (given === undefined)
    return text.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.');
  const help = command.createHelp();
  const names =
    kind === 'option'
      ? help.visibleOptions(command).flatMap(({ long }) => long ?? [])
      : help.visibleCommands(command).map((one) => one.name());
  // The value after `=` may be a password.
  const [name = ''] = kind === 'option' ? given.split('=', 1) : [given];
  if (names.includes(name)) return `Option '${name}' does not take a value.`;
  return `Unknown ${kind} '${name}'. ${nameAdvice(name, names)}`;
}
