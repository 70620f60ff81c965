/**
 * Checks the arguments of a `balsa` command before Commander parses them, and rejects mistakes that
 * Commander would silently drop or misinterpret:
 *
 *     --prefix a --prefix b     the first value would be dropped
 *     --to --dry-run            the second flag would become the value of the first
 *     bench --nodes 5 failover  the subcommand would not receive the flag
 *     —json, “data”             a word processor has replaced the hyphens or quotes
 *
 * Anything after `--` or `--flag=` is always taken literally. A "word" is one element of `argv`.
 */
import type { Command, Option as Flag } from 'commander';
import { describe, optionError } from '../base/options/options.ts';

/**
 * Matches an argument that starts with a curly quote and contains no space. An argument with a
 * space must have been quoted for the shell, so its curly quotes are intentional.
 */
const curlyQuoted = /^[“”„‘‚][^ ]*$/;

/** Names of the positional arguments that hold arbitrary user text. */
const freeTextArguments = ['value', 'command'];
const mayBeEmpty = [...freeTextArguments, 'key', 'prefix'];

/**
 * Checks the arguments of `command`, recursing into the subcommand if they name one. Throws
 * `RAFT_INVALID_OPTION`. Mistakes that Commander detects itself are left to Commander.
 */
export function checkArguments(command: Command, words: readonly string[]): void {
  const given = new Map<Flag, string | undefined>();
  let operands = 0;
  for (let at = 0; at < words.length && words[at] !== '--'; at += 1) {
    const word = words[at] ?? '';
    const subcommand = command.commands.find((one) => one.name() === word);
    if (subcommand !== undefined && operands === 0) {
      const [early] = given.keys();
      if (early) {
        const message =
          `${early.long} was given before the subcommand '${word}'. ` + `Put it after '${word}'.`;
        throw optionError(`${early.long}`, message);
      }
      checkArguments(subcommand, words.slice(at + 1));
      return;
    }
    if (['-h', '--help', '-V', '--version'].includes(word)) return;
    const flag = flagIn(command, word);
    if (flag === undefined) {
      checkOperand(command, word, operands);
      operands += 1;
      continue;
    }
    const next = word.includes('=') ? undefined : valueAfter(command, flag, words[at + 1]);
    if (next !== undefined) at += 1;
    recordValue(given, flag, next ?? /=(.*)/s.exec(word)?.[1]);
  }
}

function flagIn({ options }: Command, word: string): Flag | undefined {
  const [name] = word.split('=', 1);
  return options.find(({ long, short }) => name === long || word === short);
}

/**
 * Returns `word`, the argument after `flag`, if it is that flag's value. Throws if the value is
 * curly-quoted or looks like another flag.
 */
function valueAfter(command: Command, flag: Flag, word: string | undefined): string | undefined {
  if (word === undefined || !(flag.required || (flag.optional && !word.startsWith('-')))) return;
  const name = `${flag.long}`;
  const literal = `If that really is the value, write ${describe(`${name}=${word}`)}.`;
  if (word === '--' || word === '--help' || flagIn(command, word) || isPastedFlag(command, word)) {
    const problem = `${name} requires a value, but is followed by ${describe(word)}.`;
    throw optionError(name, `${problem} ${literal}`);
  }
  if (curlyQuoted.test(word)) {
    const problem = `The value ${describe(word)} for ${name} starts with a curly quote.`;
    throw optionError(name, `${problem} Use straight quotes. ${literal}`);
  }
  return word;
}

/** Records a flag's value. Throws if a flag that is not repeatable already has a different one. */
function recordValue(given: Map<Flag, string | undefined>, flag: Flag, value?: string): void {
  const earlier = given.get(flag);
  if (given.has(flag) && earlier !== value && !flag.description.endsWith('repeatable')) {
    const both = `${describe(earlier ?? '')} and ${describe(value ?? '')}`;
    throw optionError(`${flag.long}`, `${flag.long} was given twice, as ${both}. Pass it once.`);
  }
  given.set(flag, value);
}

function checkOperand(command: Command, word: string, at: number): void {
  const literal = 'To pass the argument literally, put -- before it.';
  if (isPastedFlag(command, word)) {
    const problem = `${describe(word)} looks like a flag, but contains a typographic dash.`;
    throw optionError(describe(word), `${problem} Use plain hyphens. ${literal}`);
  }
  const name = (command.registeredArguments[at] ?? command.registeredArguments.at(-1))?.name();
  if (name === undefined) return;
  // An empty path would resolve to the working directory.
  if (word === '' && !mayBeEmpty.includes(name)) {
    throw optionError(name, `The <${name}> argument must not be empty.`);
  }
  if (curlyQuoted.test(word) && !freeTextArguments.includes(name)) {
    const problem = `The <${name}> argument ${describe(word)} starts with a curly quote.`;
    throw optionError(name, `${problem} Use straight quotes. ${literal}`);
  }
}

/**
 * Whether `word` is a flag whose hyphens were replaced by typographic dashes. The name must be that
 * of a real flag of some command, so `—Ann` is still accepted as text.
 */
function isPastedFlag(command: Command, word: string): boolean {
  const [head = ''] = word.replace(/^[\u00a0\u200b]+/, '').split(/[=\u00a0]/, 1);
  const plain = head.replace(/\p{Dash}/gu, '-');
  if (plain === head || !plain.startsWith('-')) return false;
  const name = plain.replace(/^-+/, '');
  const has = ({ options, commands }: Command): boolean =>
    options.some((flag) => flag.name() === name) || commands.some(has);
  let program = command;
  while (program.parent !== null) program = program.parent;
  return name === 'h' || name === 'help' || has(program);
}
