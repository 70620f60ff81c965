/**
 * The options of a command, as Python's optparse reads them: that is what scripts were written
 * against. `-nX`, `-n X`, `--long X`, `--long=X`, clusters of short ones, long names cut to an
 * unambiguous beginning, `--` as the end of options, free words anywhere.
 */
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { splitWords, withoutQuotes } from '../line.js';
import { pythonFloat, pythonLiteral } from '../python.js';

/** One option of a command. */
export interface OptionSpec {
  /** With its dash, `-n`. */
  readonly short?: string;
  /** With its dashes, `--node_id`. */
  readonly long: string;
  /** What follows it. A number is a Python float. */
  readonly takes: 'nothing' | 'text' | 'number';
}

/** What the arguments of one line came to. */
export interface ParsedOptions {
  /** By long name without the dashes; absent where the option was not given. */
  readonly texts: ReadonlyMap<string, string>;
  readonly numbers: ReadonlyMap<string, number>;
  readonly flags: ReadonlySet<string>;
  /** What belongs to no option, outer quotes removed. */
  readonly words: readonly string[];
  /** How often `-h` or `--help` was given; each prints the usage. */
  readonly helpAsked: number;
  /** The first thing wrong, if any: the command is not run. */
  readonly refused?: string;
}

const help: OptionSpec = { short: '-h', long: '--help', takes: 'nothing' };
const helpText = 'show this help message and exit';

/** Reads the argument text of a command. Throws the tool's ValueError for an unclosed quote. */
export function parseOptions(specs: readonly OptionSpec[], argumentText: string): ParsedOptions {
  const all = [help, ...specs];
  const args = splitWords(argumentText);
  const { tokens } = parseArgs({ args, options: formsOf(all), strict: false, tokens: true });
  const read: Read = { texts: new Map(), numbers: new Map(), flags: new Set(), helpAsked: 0 };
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
  helpAsked: number;
}

/** Notes an option that was given, or returns what is wrong with it. */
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
    if (spec === help) read.helpAsked += 1;
    else read.flags.add(name);
    return undefined;
  }
  if (value === undefined) return `${written} option requires 1 argument`;
  if (spec.takes === 'text') {
    read.texts.set(name, withoutQuotes(value));
    return undefined;
  }
  // Quotes are removed only after a number was read, so "5" in quotes is not one.
  const number = pythonFloat(value);
  if (number === undefined) {
    return `option ${written}: invalid floating-point value: ${pythonLiteral(value)}`;
  }
  read.numbers.set(name, number);
  return undefined;
}

/** The option that is written like this, or all whose long names begin like this. */
function matching(specs: readonly OptionSpec[], written: string): readonly OptionSpec[] {
  const exact = specs.filter(({ short, long }) => short === written || long === written);
  if (exact.length > 0 || !written.startsWith('--')) return exact;
  return specs.filter(({ long }) => long.startsWith(written));
}

/** Every form that an option may have, for `parseArgs`, which does not know shortened names. */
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

/** The usage text of a command, as the tool's `--help` prints it, in lines. */
export function usageLines(name: string, specs: readonly OptionSpec[]): string[] {
  const rows = [help, ...specs].map((spec): readonly [OptionSpec, string] => [spec, forms(spec)]);
  // The column follows the longest option, up to 24 places: only show_queue is narrower.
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
