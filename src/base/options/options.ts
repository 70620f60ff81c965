/**
 * What an option is: its range, its default, and what a refusal says, in one value.
 *
 *     const size = whole({ min: 1, max: 9, default: 3 });
 *     checkOption(size, 'size', undefined); // 3
 *     checkOption(size, 'size', 10); // throws: size is 10; expected a whole number from 1 to 9
 *
 * Options of programs, arguments of functions and words of the command line are all checked this
 * way. Whatever a caller hands in, the error is a `RaftError`: no value can break the check.
 */
import { isStringObject } from 'node:util/types';
import { RaftError } from '../errors.js';
import { inspectText } from '../print/inspect-text.js';
import { copyFields, isRecord } from './fields.js';

export interface Option<T> {
  /** What a refusal says after 'expected'. */
  readonly expected: string;
  /** Holds when nothing is given. An option without a default has to be given. */
  readonly default?: T;
  /** What the reference says in place of a default that differs between machines or runs. */
  readonly defaultInWords?: string;
  /** `null` does not stand for the default, because its author may mean something else. */
  readonly refusesNull?: boolean;
  /** The options that it consists of, if it is a `group`. The reference lists them. */
  readonly table?: object | undefined;
  /** The same for each kind, if it has `variants`. */
  readonly tables?: Readonly<Record<string, object>>;
  /** The value to go on with, or `undefined` to refuse it; `name` is for the names of its parts. */
  readonly accept: (value: unknown, name: string) => T | undefined;
}

/** The options of one thing by name. One that depends on others is a function of those above it. */
export type OptionTable<T> = {
  readonly [Name in keyof T]-?: OptionEntry<T, T[Name]>;
};

type OptionEntry<T, Value> = Option<Value> | ((above: T) => Option<Value>);

/** Both ends are included. */
export interface Range {
  readonly min: number;
  /** Default: no end. */
  readonly max?: number;
  readonly default?: number;
  readonly defaultInWords?: string;
  /** What the range is for, where that is not plain: 'fewer do not survive their leader'. */
  readonly why?: string;
}

/** Gives the option's value, or its default. Throws `RAFT_INVALID_OPTION`. */
export function checkOption<T>(option: Option<T>, name: string, value: unknown): T {
  if (value === undefined && 'default' in option) return option.default as T;
  let accepted: T | undefined;
  try {
    accepted = option.accept(value, name);
  } catch (error) {
    if (error instanceof RaftError) throw error;
    // A getter or a proxy of the caller threw.
    throw invalidOption(name, `cannot be read (${describe(error)})`, option.expected, error);
  }
  if (accepted === undefined) throw invalidValue(name, value, option.expected);
  return accepted;
}

/**
 * Checks all options of a thing, and fills in the defaults. A misspelt one is refused: its default
 * would hold instead. Throws `RAFT_INVALID_OPTION`.
 */
export function checkOptions<T>(table: OptionTable<T>, given: unknown, name = ''): T {
  return checkOption(group(table), name, given);
}

/**
 * A plain copy of options, which can be spread and taken apart. The original would lose its
 * inherited fields that way. Throws `RAFT_INVALID_OPTION` if it is no object with options.
 */
export function copyOptions<T extends object>(given: T, names: readonly string[]): T {
  const accept = (): T | undefined =>
    isRecord(given, names) ? (copyFields(given, names) as T) : undefined;
  return checkOption({ expected: 'an object with options', accept }, '', given);
}

/** Refuses options after the last argument. An index or a key, as `forEach` adds it, is none. */
export function refuseExtra(extra: unknown, expected: string): void {
  if (typeof extra !== 'object' || extra === null || ArrayBuffer.isView(extra)) return;
  if (isRecord(extra) && Object.keys(extra).length === 0) return;
  throw invalidValue('the second argument', extra, expected);
}

/** Options that belong together, under one name. `standard` is taken when nothing is given. */
export function group<T>(table: OptionTable<T>, standard?: object): Option<T> {
  const names = Object.keys(table);
  return {
    expected: 'an object with options',
    table,
    accept: (given = standard, name) => {
      if (!isRecord(given, names)) return undefined;
      const prefix = name === '' ? '' : `${name}.`;
      const stranger = Object.keys(given).find((key) => !Object.hasOwn(table, key));
      if (stranger !== undefined) {
        throw invalidOption(prefix + stranger, 'does not exist', `one of ${names.join(', ')}`);
      }
      const checked = {} as T;
      for (const key in table) {
        const entry: OptionEntry<T, T[typeof key]> = table[key];
        const option = typeof entry === 'function' ? entry(checked) : entry;
        const value = (given as Partial<T>)[key];
        const isDefault = value === null && nullIsDefault(option);
        checked[key] = checkOption(option, prefix + key, isDefault ? undefined : value);
      }
      return checked;
    },
  };
}

/**
 * JSON has no `undefined`, so a configuration says `null` for a default. But `null` never switches
 * off an option that may be absent, such as a condition.
 */
function nullIsDefault(option: Option<unknown>): boolean {
  if (option.refusesNull) return false;
  return !('default' in option) || option.default !== undefined;
}

/** An object whose `kind` says which options it has. */
export function variants<T extends { readonly kind: string }>(
  tables: {
    readonly [Kind in T['kind']]: OptionTable<Omit<Extract<T, { readonly kind: Kind }>, 'kind'>>;
  },
): Option<T> {
  const kinds = oneOf(Object.keys(tables) as T['kind'][]);
  return {
    expected: 'an object with a kind',
    tables,
    accept: (value, name) => {
      if (typeof value !== 'object' || value === null) return undefined;
      const kind = checkOption(kinds, `${name}.kind`, (value as Partial<T>).kind);
      return group({ kind: kinds, ...tables[kind] }).accept(value, name) as T | undefined;
    },
  };
}

/** Any number of values, each of which is accepted; `expected` says of what. */
export function listOf<T>(option: Option<T>, expected: string): Option<readonly T[]> {
  return {
    expected: `a list of ${expected}`,
    accept: (list, name) => {
      if (!Array.isArray(list)) return undefined;
      return Array.from(list, (value, at) => checkOption(option, `${name}[${at}]`, value));
    },
  };
}

/** A list whose parts are looked at where they are used; `expected` says of what. */
export function anyList<T>(expected: string): Option<readonly T[]> {
  return {
    expected: `a list of ${expected}`,
    accept: (list) => (isList(list) ? Array.from(list as Iterable<T>) : undefined),
  };
}

export function isList(list: unknown): list is Iterable<unknown> {
  if (typeof list !== 'object' || list === null || !(Symbol.iterator in list)) return false;
  // A text and bytes are iterable, but each is one thing.
  return !isStringObject(list) && !ArrayBuffer.isView(list);
}

/** A whole number. */
export function whole(range: Range): Option<number> {
  return numeric(range, 'a whole number', Number.isSafeInteger);
}

/** Any number; a `min` of `Number.MIN_VALUE` stands for more than 0. */
export function decimal(range: Range): Option<number> {
  return numeric(range, 'a number', (value) => typeof value === 'number');
}

/** True or false. */
export function flag(standard: boolean): Option<boolean> {
  return {
    expected: 'true or false',
    default: standard,
    accept: (value) => (typeof value === 'boolean' ? value : undefined),
  };
}

/** One of some words. */
export function oneOf<T extends string>(words: readonly T[]): Option<T> {
  return {
    expected: `one of ${words.join(', ')}`,
    accept: (value) => words.find((word) => word === value),
  };
}

/** A text that is not empty; `expected` says what it stands for. */
export function text(expected: string): Option<string> {
  return {
    expected,
    accept: (value) => (typeof value === 'string' && value !== '' ? value : undefined),
  };
}

/** Something to call. */
export const callback: Option<(...args: never[]) => unknown> = {
  expected: 'a function',
  accept: (value) => (typeof value === 'function' ? (value as () => unknown) : undefined),
};

/** What ends a wait early. */
export const abortSignal: Option<AbortSignal> = {
  expected: 'an AbortSignal',
  accept: (value) => (value instanceof AbortSignal ? value : undefined),
};

/** The same option, which need not be given. */
export function optional<T>({ expected, accept, table }: Option<T>): Option<T | undefined> {
  return { expected, accept, table, default: undefined };
}

/** The error for a value that cannot be used. */
export function invalidValue(name: string, value: unknown, expected: string): RaftError {
  return invalidOption(name, `is ${describe(value)}`, expected);
}

/** The error for an option that cannot be used; `found` follows its name. */
export function invalidOption(
  name: string,
  found: string,
  expected: string,
  cause?: unknown,
): RaftError {
  const option = name === '' ? 'options' : name;
  return new RaftError('RAFT_INVALID_OPTION', `${option} ${found}; expected ${expected}`, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome: 'rejected', option },
  });
}

/** The error for the name of a node that is not there. */
export function unknownNode(id: string, known: Iterable<string>): RaftError {
  const list = [...known].join(', ') || 'none';
  return new RaftError('RAFT_UNKNOWN_NODE', `there is no ${describe(id)}; there are: ${list}`, {
    details: { outcome: 'rejected', nodeId: id },
  });
}

const textLengthMax = 100;

/** Any value in a few words, for a message. Never throws, whatever the value does when read. */
export function describe(value: unknown): string {
  let found: string;
  try {
    found = inspectText(value, {
      lengthMax: 2 * textLengthMax,
      depth: 0,
      compact: true,
      breakLength: Number.POSITIVE_INFINITY,
      customInspect: false,
      maxArrayLength: 10,
      maxStringLength: textLengthMax,
    });
  } catch {
    return `a strange ${typeof value}`;
  }
  const [line = ''] = found.split('\n', 1);
  return line.length > 2 * textLengthMax ? `${line.slice(0, textLengthMax)}…` : line;
}

function numeric(
  { min, max = Number.POSITIVE_INFINITY, why, ...rest }: Range,
  kind: string,
  isKind: (value: unknown) => boolean,
): Option<number> {
  const from = min === Number.MIN_VALUE ? 'above 0' : `from ${inDigits(min)}`;
  const to = max === Number.POSITIVE_INFINITY ? '' : ` to ${inDigits(max)}`;
  return {
    expected: `${kind} ${from}${to}${why === undefined ? '' : `: ${why}`}`,
    ...rest,
    accept: (value) => {
      const isInside = isKind(value) && (value as number) >= min && (value as number) <= max;
      return isInside ? (value as number) : undefined;
    },
  };
}

/** 20000 as 20,000. Not `toLocaleString`: its first call costs a process 70 ms. */
function inDigits(value: number): string {
  return Number.isInteger(value) ? `${value}`.replace(/\B(?=(\d{3})+$)/g, ',') : `${value}`;
}
