/**
 * What the reference says of one option. A docstring states the range and the default, too, for
 * the editor. The reference takes them from the option's table, drops them from the description,
 * and reports a docstring whose default is another, or a type that disagrees about `undefined`.
 */
import { type Member, plainText } from '../types/model.ts';
import type { Limits } from './limits.ts';
import { amountOf, choiceInWords, rangeInWords, valueInWords } from './wording.ts';

export interface OptionRow {
  /** `undefined` if the type says it all. */
  readonly range: string | undefined;
  readonly standard: string;
  readonly description: string;
  readonly problems: readonly string[];
}

/** A number, a size, a boolean or a word in quotes. */
const literal =
  /`?'?(\d(?:[\d,.]*\d)?(?: [KMG]iB)?|true|false|Infinity|(?<=[`'])[\w-]+(?=[`']))'?`?/.source;
const statedLiteral = new RegExp(`\\b[Dd]efault:? ${literal}`);
/** 'Default 3.' and ', default 3.' say nothing but the value. */
const onlyLiteral = new RegExp(
  `(?:(?<=\\.)\\sDefault|^Default|([,;])\\sdefault):?\\s${literal}(?: ms)?\\.(?!\\d)`,
);
/** 'Default: the leader.' */
const statedWords = /(?:(?<=\.)\s+Default|^Default|([,;]) default):? ((?:[^.]|\.\S)+)\.(?= |$)/;
const kind = '(?:An integer|[Mm]s|From)?';
const start = '(?:>=? |from |(?=\\d))';
const amount = '[\\d,]+(?: [KMG]iB)?';
/** 'An integer > 0.' and '1 to 9.' */
const onlyRange = new RegExp(`(?<=^|\\. )${kind} ?${start}${amount}(?: to ${amount})?\\.(?: |$)`);

export function optionRow(option: Member, limits: Limits | undefined): OptionRow {
  const doc = option.doc.replace(/(?<!\n)\n(?!\n|- )\s*/g, ' ');
  const range = limits && rangeOf(option, limits);
  const { standard, rest, problem } = standardOf(option, limits, doc);
  const isNumber = /^number\b/.test(plainText(option.type));
  const problems = [
    ...(problem === undefined ? [] : [problem]),
    ...(isNumber && range === undefined ? ['has no range in an option table'] : []),
    ...undefinedProblems(option, limits),
  ];
  const description = range === undefined ? rest : rest.replace(onlyRange, '');
  const others = limits?.dependsOn.map((name) => `\`${name}\``).join(', ');
  // Only a number that can move is worth a note.
  const isOpen = isNumber && (limits?.standard !== undefined || !option.isOptional);
  const note = isOpen && others && !range?.includes('`') ? ` (depends on ${others})` : '';
  const shown = limits?.isProtective ? `${standard} (\`undefined\` is rejected)` : standard;
  return {
    range: range && range + note,
    standard: shown,
    description: description.trim(),
    problems,
  };
}

/**
 * Compares the type of an option with its table. Under `exactOptionalPropertyTypes`, the type must
 * accept `undefined` exactly if the table does.
 */
function undefinedProblems({ isOptional, type }: Member, limits: Limits | undefined): string[] {
  const isAllowed = /\| undefined$|^(?:unknown|Value)$/.test(plainText(type));
  if (!isOptional || isAllowed === !limits?.isProtective) return [];
  return [
    isAllowed
      ? 'rejects undefined, but its type allows it'
      : 'accepts undefined, but its type does not',
  ];
}

function rangeOf({ name, type }: Member, { expected }: Limits): string | undefined {
  const words = rangeInWords(name, expected) ?? choiceInWords(expected, "'");
  return words ?? (/^number\b/.test(plainText(type)) ? expected : undefined);
}

interface Standard {
  readonly standard: string;
  /** The docstring without what `standard` says. */
  readonly rest: string;
  readonly problem?: string | undefined;
}

function standardOf(option: Member, limits: Limits | undefined, doc: string): Standard {
  const without = (pattern: RegExp): string =>
    doc.replace(pattern, (_, comma) => (comma === undefined ? '' : '.'));
  const value = limits?.standard;
  // A word that follows from other options would be true for their samples only.
  const isDerived = typeof value === 'string' && limits?.dependsOn.length !== 0;
  if (limits?.standardInWords) {
    return { standard: limits.standardInWords, rest: without(statedWords) };
  }
  if (value !== undefined && !isDerived) {
    const standard = valueInWords(option.name, value);
    const stated = statedLiteral.exec(doc)?.[1];
    const isSame = stated === `${value}` || amountOf(stated ?? '') === value;
    const isWrong = stated !== undefined && typeof value !== 'object' && !isSame;
    const problem = isWrong ? `says default ${stated}, but its table has ${standard}` : undefined;
    const rest = without(typeof value === 'object' ? statedWords : onlyLiteral);
    return { standard, rest, problem };
  }
  if (!option.isOptional) return { standard: 'required', rest: doc };
  const words = statedWords.exec(doc)?.[2];
  if (words !== undefined) return { standard: words, rest: without(statedWords) };
  const problem = limits === undefined ? 'has no default' : undefined;
  return { standard: 'none', rest: doc, problem };
}
