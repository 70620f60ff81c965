/**
 * Parses the options of a command in a `.chi` script, and formats its usage text. It imitates
 * Python's optparse, which the original chistributed simulator uses and scripts rely on.
 *
 * The accepted forms are `-nX`, `-n X`, `--long X`, `--long=X`, grouped short options, unambiguous
 * prefixes of long names, `--` to end the options, and positional words anywhere.
 */
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { splitWords, withoutQuotes } from '../line.ts';
import { pythonFloat, pythonLiteral } from '../python.ts';

/** One option of a command. */
export interface OptionSpec {
  /** The short form with its dash, such as `-n`. */
  readonly short?: string;
  /** The long form with its dashes, such as `--node_id`. */
  readonly long: string;
  /** The kind of value that the option takes. A number is parsed as a Python float. */
  readonly takes: 'nothing' | 'text' | 'number';
}

/** The parsed arguments of one line. */
export interface ParsedOptions {
  /** The options that were given, by long name without the dashes. */
  readonly texts: ReadonlyMap<string, string>;
  readonly numbers: ReadonlyMap<string, number>;
  readonly flags: ReadonlySet<string>;
  /** The positional words, with their outer quotes removed. */
  readonly words: readonly string[];
  /** How many times `-h` or `--help` was given. The usage is printed once for each. */
  readonly helpCount: number;
  /** The first parse error, if any. The command is not run in that case. */
  readonly refused?: string;
}

const help: OptionSpec = { short: '-h', long: '--help', takes: 'nothing' };
const helpText = 'show this help message and exit';

/** Parses a command's argument text. Throws a Python `ValueError` for an unclosed quote. */
export function parseOptions(specs: readonly OptionSpec[], argumentText: string): ParsedOptions {
  const all = [help, ...specs];
  const args = splitWords(argumentText);
  const { tokens } = parseArgs({ args, options: formsOf(all), strict: false, tokens: true });
  const read: Read = { texts: new Map(), numbers: new Map(), flags: new Set(), helpCount: 0 };
  const words: string[] = [];
  for (const token of tokens) {
    if (token.kind === 'positional') words.push(withoutQuotes(token.value));
    if (token.kind !== 'option') continue;
    const refused = take(read, matching(all, token.rawName), token);
    if (refused !== undefined) return { ...read, words, refused };
  }
  return { ...read, words };
}

interface Read {
  readonly texts: Map<string, string>;
  readonly numbers: Map<string, number>;
  readonly flags: Set<string>;
  helpCount: number;
}

/** Records one option in `read`, or returns an error message if it is invalid. */
function take(
  read: Read,
  [spec, ...others]: readonly OptionSpec[],
  { rawName, value }: { readonly rawName: string; readonly value: string | undefined },
): string | undefined {
  if (spec === undefined) return `no such option: ${rawName}`;
  if (others.length > 0) {
    const names = [spec, ...others].map(({ long }) => long).sort();
    return `ambiguous option: ${rawName} (${names.join(', ')}?)`;
  }
  const name = longName(spec);
  const written = rawName === spec.short ? rawName : spec.long;
  if (spec.takes === 'nothing') {
    if (value !== undefined) return `${written} option does not take a value`;
    if (spec === help) read.helpCount += 1;
    else read.flags.add(name);
    return undefined;
  }
  if (value === undefined) return `${written} option requires 1 argument`;
  if (spec.takes === 'text') {
    read.texts.set(name, withoutQuotes(value));
    return undefined;
  }
  // Quotes are not removed before a number is parsed, so a quoted "5" is not a number.
  const number = pythonFloat(value);
  if (number === undefined) {
    return `option ${written}: invalid floating-point value: ${pythonLiteral(value)}`;
  }
  read.numbers.set(name, number);
  return undefined;
}

/**
 * Returns the option that matches `written` exactly, or else all whose long names start with it.
 */
function matching(specs: readonly OptionSpec[], written: string): readonly OptionSpec[] {
  const exact = specs.filter(({ short, long }) => short === written || long === written);
  if (exact.length > 0 || !written.startsWith('--')) return exact;
  return specs.filter(({ long }) => long.startsWith(written));
}

/**
 * Lists every accepted spelling of each option for `parseArgs`, which does not support
 * abbreviations.
 */
function formsOf(specs: readonly OptionSpec[]): NonNullable<ParseArgsConfig['options']> {
  const forms: NonNullable<ParseArgsConfig['options']> = {};
  for (const spec of specs) {
    const type = spec.takes === 'nothing' ? 'boolean' : 'string';
    for (let length = 3; length < spec.long.length; length += 1) {
      const form = spec.long.slice(0, length);
      if (matching(specs, form).every((one) => one === spec)) forms[form.slice(2)] = { type };
    }
    forms[longName(spec)] = spec.short ? { type, short: spec.short.slice(1) } : { type };
  }
  return forms;
}

/** Returns the lines of a command's usage text, as the original's `--help` prints them. */
export function usageLines(name: string, specs: readonly OptionSpec[]): string[] {
  const rows = [help, ...specs].map((spec): readonly [OptionSpec, string] => [spec, forms(spec)]);
  // The help column follows the longest option, up to 24 characters. Of the original's commands,
  // only `show_queue` has a narrower one.
  const column = Math.min(24, Math.max(...rows.map(([, text]) => text.length)) + 4);
  const lines = [`Usage: ${name} [options] arg`, '', 'Options:'];
  for (const [spec, text] of rows) {
    if (text.length > column - 4) lines.push(`  ${text}`);
    else lines.push(`  ${text.padEnd(column - 2)}${spec === help ? helpText : ''}`);
  }
  return lines;
}

function forms(spec: OptionSpec): string {
  const metavar = longName(spec).toUpperCase();
  const short = spec.short ?? '';
  if (spec.takes === 'nothing') return short === '' ? spec.long : `${short}, ${spec.long}`;
  return `${short} ${metavar}, ${spec.long}=${metavar}`;
}

function longName(spec: OptionSpec): string {
  return spec.long.slice(2);
}
