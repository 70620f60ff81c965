/** Defines a command by its help, its flags and its action, and parses the values of the flags. */
import { type Command, Option as Flag } from 'commander';
import { invalidValue, type Option } from '../base/options/options.js';
import { hasThousandsDot, type Setting, type ValuesOf } from '../base/options/setting.js';
import { type CommandMaker, exitCode } from './command.js';
import type { Terminal } from './terminal/terminal.js';

type Settings = Readonly<Record<string, Setting<unknown>>>;

interface Definition<S, Words extends readonly unknown[], Others> {
  readonly name: string;
  /** One line, for the list of commands. */
  readonly summary: string;
  readonly description: string;
  /** The arguments, such as `<file>` or `[names...]`, and what each of them means. */
  readonly words?: Readonly<Record<string, string>>;
  /** `valueBytes` is `--value-bytes`. */
  readonly options?: S;
  /** Examples and exit codes, below the options. */
  readonly examples?: string;
  readonly commands?: readonly CommandMaker[];
  /** Adds options that are not described here. */
  readonly extend?: (command: Command) => unknown;
  /** Resolves to the exit code, by default 0. Absent: only the commands below do something. */
  readonly run?: (
    options: ValuesOf<S> & Others,
    terminal: Terminal,
    ...words: Words
  ) => Promise<number | undefined>;
}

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
      // Commander gives the words, then the options, then the command.
      const flags = given.at(-2) as Readonly<Record<string, unknown>>;
      const values = { ...flags, ...readSettings(options, flags) } as ValuesOf<S> & Others;
      const code = await run(values, terminal, ...(given.slice(0, -2) as unknown as Words));
      end(code ?? exitCode.ok);
    });
  };
}

function addSettings(command: Command, settings: Settings): void {
  for (const [name, setting] of Object.entries(settings)) {
    const { help, default: standard } = setting;
    if (typeof standard === 'boolean') {
      command.addOption(new Flag(standard ? `--no-${kebab(name)}` : flagOf(name), help));
      continue;
    }
    command.addOption(new ValueFlag(name, setting));
  }
}

/** A flag that takes a value. It keeps its setting, whose range and default the reference lists. */
export class ValueFlag extends Flag {
  readonly setting: Setting<unknown>;

  constructor(name: string, setting: Setting<unknown>) {
    const { help, expected, isBare = false, default: standard } = setting;
    const value = isBare ? '[value]' : '<value>';
    const otherwise = standard === undefined ? '' : ` (default: ${standard})`;
    super(`${flagOf(name)} ${value}`, `${help}: ${expected}${otherwise}`);
    this.setting = setting;
    this.makeOptionMandatory(!('default' in setting));
  }
}

/** The values of the options that were given, and the defaults. Throws `RAFT_INVALID_OPTION`. */
function readSettings<S extends Settings>(
  settings: S,
  flags: Readonly<Record<string, unknown>>,
): ValuesOf<S> {
  const read = ([name, setting]: [string, Setting<unknown>]): [string, unknown] => {
    const word = flags[name];
    return [name, word === undefined ? setting.default : readWord(setting, flagOf(name), word)];
  };
  return Object.fromEntries(Object.entries(settings).map(read)) as ValuesOf<S>;
}

/** The value that a word means. Throws `RAFT_INVALID_OPTION`, with the name. */
export function readWord<T>({ accept, expected }: Option<T>, name: string, word: unknown): T {
  // `1_000` is a number, too; `1e3` is none.
  const isNumber = typeof word === 'string' && /^(?:\d[\d_]*|\d*\.\d+)$/.test(word);
  const number = isNumber ? accept(Number(word.replaceAll('_', '')), name) : undefined;
  if (isNumber && number !== undefined && hasThousandsDot(word)) {
    // Where fractions are allowed, a dot is a decimal point.
    const isWhole = [0.5, -0.5].every((half) => accept(Number(word) + half, name) === undefined);
    if (isWhole) throw invalidValue(name, word, `${expected}, without a dot`);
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
