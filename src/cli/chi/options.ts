/**
 * The command-line options of chistributed 0.2.0, the course simulator that `balsa chi` and
 * `balsa-chistributed` replace. Commander's usage errors are reworded to match the original tool's.
 */
import { type Command, InvalidArgumentError } from 'commander';

/** The options that determine the cluster's nodes: a YAML file, and `name=value` overrides. */
export interface ConfigOptions {
  readonly configFile?: string;
  readonly config?: readonly string[];
}

/** The parsed values of all chistributed options. */
export interface ChiOptions extends ConfigOptions {
  readonly pubPort: number;
  readonly routerPort: number;
  readonly run?: string;
  readonly verbose?: true;
  readonly debug?: true;
  readonly showNodeOutput?: true;
}

/** The version string of the original tool whose scripts and output are reproduced. */
const versionText = 'chistributed, version 0.2.0';

/** Adds exactly the options of chistributed 0.2.0 to `command`. */
export function addChiOptions(command: Command): Command {
  return addConfigOptions(command, 'chistributed.conf')
    .option('--pub-port <n>', 'ignored, because the nodes do not use ports', port, 23_310)
    .option('--router-port <n>', 'ignored, because the nodes do not use ports', port, 23_311)
    .option('--run <file>', 'run this script, then read commands from standard input')
    .option('-v, --verbose', 'log node starts and stops to standard error')
    .option('--debug', 'also log elections, faults and the stack traces of failed commands')
    .option('--show-node-output', 'ignored, because the nodes print nothing')
    .version(versionText, '--version', 'print the emulated chistributed version')
    .showSuggestionAfterError(false)
    .configureOutput({
      outputError: (message, write) => write(usageErrorText(command, message)),
    });
}

/** Adds `--config-file` and `--config`. `defaultText` describes the default in the help text. */
export function addConfigOptions(command: Command, defaultText: string): Command {
  return command
    .option('--config-file <file>', `the YAML file that lists the nodes (default: ${defaultText})`)
    .option(
      '-c, --config <name=value>',
      'override a configuration entry, such as nodes="a b c"; repeatable',
      collect,
    );
}

/** Formats a usage error as the original tool does: the usage line, a blank line and `Error: …`. */
function usageErrorText(command: Command, message: string): string {
  return `Usage: ${nameOf(command)} [options]\n\nError: ${toolMessage(message.trim())}\n`;
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}

/** Translates a Commander error message into the original tool's wording. */
function toolMessage(message: string): string {
  const unknown = /unknown option '([^'=]*)/.exec(message);
  if (unknown) return `No such option: ${unknown[1]}`;
  const missing = /option '(?:-c, )?(--[a-z-]+) <[^']*' argument missing/.exec(message);
  if (missing) return `Option '${missing[1]}' requires an argument.`;
  const invalid = /^error: option '(--[a-z-]+) <[^']*' argument '(.*)' is invalid/s.exec(message);
  if (invalid) return `Invalid value for '${invalid[1]}': '${invalid[2]}' is not a valid integer.`;
  if (/too many arguments|unknown command/.test(message)) return 'Got unexpected extra argument';
  return message.replace(/^error: /, '');
}

function port(text: string): number {
  if (/^\s*[+-]?\d+\s*$/.test(text)) return Number(text);
  throw new InvalidArgumentError('');
}

function collect(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value];
}
