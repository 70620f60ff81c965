/**
 * Defines a `balsa` command declaratively, on top of Commander: its help text, positional
 * arguments, flags and action.
 *
 * Each flag is described by a `Setting`, which holds its help text, validator and default. `define`
 * derives the Commander options from these settings, and passes the parsed and validated values to
 * the action.
 */
import { type Command, Option as Flag } from 'commander';
import { describe, invalidValue, type Option, optionError } from '../base/options/options.ts';
import { hasThousandsDot, type Setting, type ValuesOf } from '../base/options/setting.ts';
import { type CommandMaker, exitCode } from './command.ts';
import type { Terminal } from './terminal/terminal.ts';

type Settings = Readonly<Record<string, Setting<unknown>>>;

interface Definition<S, Words extends readonly unknown[], Others> {
  readonly name: string;
  /** A lower-case phrase of at most 55 characters for the list of commands. */
  readonly summary: string;
  readonly description: string;
  /** The positional arguments, such as `<file>` or `[names...]`, each with its help text. */
  readonly words?: Readonly<Record<string, string>>;
  /** The flags, keyed by their name in camel case: `valueBytes` becomes `--value-bytes`. */
  readonly options?: S;
  /** Help text printed below the options, usually examples and exit codes. */
  readonly examples?: string;
  readonly commands?: readonly CommandMaker[];
  /** Customizes the Commander command, for example to add options that are not in `options`. */
  readonly extend?: (command: Command) => unknown;
  /**
   * The command's action. Resolves to the exit code, or to `undefined` for 0. Omitted for a command
   * that only groups subcommands.
   */
  readonly run?: (
    options: ValuesOf<S> & Others,
    terminal: Terminal,
    ...words: Words
  ) => Promise<number | undefined>;
}

/** Turns a definition into a function that registers the command on its parent command. */
export function define<S extends Settings, Words extends readonly unknown[], Others = unknown>({
  words = {},
  options = {} as S,
  examples = '',
  commands = [],
  extend,
  run,
  ...texts
}: Definition<S, Words, Others>): CommandMaker {
  return (parent, terminal, end) => {
    const command = parent.command(texts.name).summary(texts.summary);
    command.description(texts.description).addHelpText('after', examples);
    for (const [word, meaning] of Object.entries(words)) command.argument(word, meaning);
    addSettings(command, options);
    extend?.(command);
    for (const add of commands) add(command, terminal, end);
    if (run === undefined) return;
    command.action(async (...given: unknown[]) => {
      // Commander passes the positional arguments, then the options, then the command itself.
      const flags = given.at(-2) as Readonly<Record<string, unknown>>;
      const values = { ...flags, ...readSettings(options, flags) } as ValuesOf<S> & Others;
      const code = await run(values, terminal, ...(given.slice(0, -2) as unknown as Words));
      end(code ?? exitCode.ok);
    });
  };
}

function addSettings(command: Command, settings: Settings): void {
  for (const [name, setting] of Object.entries(settings)) {
    const { help, default: defaultValue } = setting;
    if (typeof defaultValue === 'boolean') {
      command.addOption(new Flag(defaultValue ? `--no-${kebab(name)}` : flagOf(name), help));
      continue;
    }
    command.addOption(new ValueFlag(name, setting));
  }
}

/**
 * A Commander option that takes a value. It keeps its setting so that the generated CLI reference
 * can list the range and the default.
 */
export class ValueFlag extends Flag {
  readonly setting: Setting<unknown>;

  constructor(name: string, setting: Setting<unknown>) {
    super(`${flagOf(name)} ${setting.isBare ? '[value]' : '<value>'}`, helpOf(setting));
    this.setting = setting;
    this.makeOptionMandatory(!('default' in setting));
  }
}

/** Formats a flag's help: "number of nodes (an integer from 1 to 9; default: 3)". */
function helpOf({ help, expected, default: defaultValue }: Setting<unknown>): string {
  const [text, stated] = splitDefault(help);
  const shown = stated ?? defaultValue;
  const defaultHint = shown === undefined ? '' : `; default: ${shown}`;
  return `${text} (${expected}${defaultHint})`;
}

/**
 * Splits a flag's help text into the description and the default that is stated at its end, if any.
 * The text states the default in words if it is not a fixed value, as in "(default: no key
 * exists)".
 */
export function splitDefault(help: string): [text: string, stated: string | undefined] {
  const match = / \(default: (.*)\)$|[;,] (?:by default|default:?) (.*)$/.exec(help);
  return [help.slice(0, match?.index), match?.[1] ?? match?.[2]];
}

/**
 * Parses the flags that were passed and fills in defaults for the rest. Throws
 * `RAFT_INVALID_OPTION`.
 */
function readSettings<S extends Settings>(
  settings: S,
  flags: Readonly<Record<string, unknown>>,
): ValuesOf<S> {
  const read = ([name, setting]: [string, Setting<unknown>]): [string, unknown] => {
    const word = flags[name];
    return [
      name,
      word === undefined ? setting.default : parseArgument(setting, flagOf(name), word),
    ];
  };
  return Object.fromEntries(Object.entries(settings).map(read)) as ValuesOf<S>;
}

/**
 * Parses one command-line argument with an option's validator, first as a number if it looks like
 * one and then as it is. Throws a `RAFT_INVALID_OPTION` error that mentions `name`.
 */
export function parseArgument<T>({ accept, expected }: Option<T>, name: string, word: unknown): T {
  // `1_000` counts as a number, but `1e3` does not.
  const isNumber = typeof word === 'string' && /^(?:\d[\d_]*|\d*\.\d+)$/.test(word);
  const number = isNumber ? accept(Number(word.replaceAll('_', '')), name) : undefined;
  if (isNumber && number !== undefined && hasThousandsDot(word)) {
    // For an integer option, reject `600.000` rather than read it as 600. If the option allows
    // fractions, the dot is a decimal point.
    const isIntegerOnly = [0.5, -0.5].every(
      (half) => accept(Number(word) + half, name) === undefined,
    );
    if (isIntegerOnly) {
      const message =
        `The value ${describe(word)} for ${name} is ambiguous, because the dot could be a ` +
        `thousands separator. Write ${word.replace('.', '')} or ${Number(word)}, without a dot.`;
      throw optionError(name, message);
    }
  }
  const value = number ?? accept(word, name);
  if (value !== undefined) return value;
  throw invalidValue(name, word, expected);
}

export function flagOf(name: string): string {
  return `--${kebab(name)}`;
}

function kebab(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}
