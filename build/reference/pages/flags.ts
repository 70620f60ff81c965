/** The flags of a command as a table. Those that several commands share are described once. */
import type { Command, Option as Flag } from 'commander';
import { splitDefault, ValueFlag } from '../../../src/cli/define-command.ts';
import { choiceInWords, rangeInWords, valueInWords } from '../options/wording.ts';
import { code, escaped } from './markdown.ts';

export type FlagRow = readonly [flag: string, accepts: string, standard: string, help: string];

/** A flag is shared if so many commands have it word for word. */
const sharersMin = 3;

export function flagRows(command: Command): FlagRow[] {
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((flag) => {
      const [help, stated] = splitDefault(
        flag instanceof ValueFlag ? flag.setting.help : flag.description,
      );
      const name = code(flag.flags.replace(' <value>', ''));
      return [name, acceptedBy(flag), defaultOf(flag) ?? stated ?? '', help];
    });
}

/** The rows that several commands have. Of two meanings of one flag, the more frequent one. */
export function sharedRows(commands: readonly (readonly FlagRow[])[]): FlagRow[] {
  const all = commands.flat();
  const countOf = (row: FlagRow): number => all.filter((other) => isSame(row, other)).length;
  const best = new Map<string, FlagRow>();
  for (const row of all) {
    const rival = best.get(row[0]);
    if (countOf(row) > (rival ? countOf(rival) : sharersMin - 1)) best.set(row[0], row);
  }
  return [...best.values()];
}

export function isSame(a: FlagRow, b: FlagRow): boolean {
  return a.every((cell, at) => cell === b[at]);
}

function acceptedBy(flag: Flag): string {
  if (!(flag instanceof ValueFlag)) return '';
  const { expected } = flag.setting;
  return (
    rangeInWords(flag.attributeName(), expected) ?? choiceInWords(expected, '') ?? escaped(expected)
  );
}

function defaultOf(flag: Flag): string | undefined {
  if (flag.mandatory) return 'required';
  const setting = flag instanceof ValueFlag ? flag.setting : undefined;
  const value = setting ? setting.default : flag.defaultValue;
  if (setting?.defaultInWords) return setting.defaultInWords;
  if (value === undefined) return undefined;
  return typeof value === 'number' && setting
    ? valueInWords(flag.attributeName(), value)
    : code(`${value}`);
}
