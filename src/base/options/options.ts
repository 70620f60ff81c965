/**
 * balsa's validation library for API options, function arguments and command-line arguments.
 *
 * An `Option` is a small schema: it holds the check for a value, its default, and a description for
 * error messages. This file provides constructors for common types, combinators (`group`, `listOf`,
 * `optional`), and `checkOption` and `checkOptions`, which apply them.
 *
 *     const size = integer({ min: 1, max: 9, default: 3 });
 *     checkOption(size, 'size', undefined); // 3
 *     checkOption(size, 'size', 10); // throws: size is 10; expected an integer from 1 to 9
 *
 * A failed check always throws a `RaftError`, whatever the caller passes. Even a getter or proxy
 * that throws cannot break the check.
 */
import { isStringObject } from 'node:util/types';
import { RaftError } from '../errors.ts';
import { inspectText } from '../print/inspect-text.ts';
import { copyFields, isRecord } from './fields.ts';
import { suggestion } from './similar-names.ts';

export interface Option<T> {
  /** Describes the valid values. It follows the word 'expected' in error messages. */
  readonly expected: string;
  /** The value to use when none is given. An option without a default is required. */
  readonly default?: T;
  /**
   * Describes the default in the reference docs when it differs between machines, runs or calls.
   */
  readonly defaultInWords?: string;
  /**
   * If true, `null` does not select the default, because the caller may mean something else by it.
   */
  readonly rejectsNull?: boolean;
  /**
   * If set, the option may be omitted but not be `undefined`, and this text says what to do
   * instead. See `protective`.
   */
  readonly undefinedAdvice?: string;
  /** The nested options, if this is a `group`. The reference docs list them. */
  readonly table?: object | undefined;
  /** The nested options for each kind, if this option was created by `variants`. */
  readonly tables?: Readonly<Record<string, object>>;
  /**
   * Returns the validated value, or `undefined` to reject it. `name` is the prefix for the names of
   * nested options in error messages.
   */
  readonly accept: (value: unknown, name: string) => T | undefined;
}

/**
 * The schema of an options object, by option name. An option that depends on others is a function
 * of the already validated options listed before it.
 */
export type OptionTable<T> = {
  readonly [Name in keyof T]-?: OptionEntry<T, T[Name]>;
};

/** Options whose defaults have been filled in. `Required` would still allow `undefined`. */
export type Filled<T> = { [Name in keyof T]-?: Exclude<T[Name], undefined> };

/** Like `Partial`, but an option may also be `undefined`. */
export type Omissible<T> = { [Name in keyof T]?: T[Name] | undefined };

type OptionEntry<T, Value> = Option<Value> | ((above: T) => Option<Value>);

/** The inclusive range and the default of a numeric option. */
export interface Range {
  readonly min: number;
  /** Default: no upper limit. */
  readonly max?: number;
  readonly default?: number;
  readonly defaultInWords?: string;
  /**
   * The reason for the range if it is not obvious, appended to the error message: 'a smaller
   * cluster cannot survive the loss of its leader'.
   */
  readonly why?: string;
}

/**
 * Validates one value and returns it, or returns the default if it is `undefined`. Throws
 * `RAFT_INVALID_OPTION`.
 */
export function checkOption<T>(option: Option<T>, name: string, value: unknown): T {
  if (value === undefined && 'default' in option) return option.default as T;
  let accepted: T | undefined;
  try {
    accepted = option.accept(value, name);
  } catch (error) {
    if (error instanceof RaftError) throw error;
    // One of the caller's getters, proxies or generators threw.
    const subject = name === '' ? 'the options' : `'${name}'`;
    throw optionError(name, `Reading ${subject} threw ${describe(error)}.`, error);
  }
  if (accepted === undefined) throw invalidValue(name, value, option.expected);
  return accepted;
}

/**
 * Validates an options object and fills in the defaults. Unknown keys are rejected, because a
 * misspelt option would otherwise silently get its default. Throws `RAFT_INVALID_OPTION`.
 */
export function checkOptions<T>(table: OptionTable<T>, given: unknown, name = ''): T {
  return checkOption(group(table), name, given);
}

/**
 * Copies options into a plain object that is safe to spread and destructure. Spreading the original
 * would lose its inherited fields. Throws `RAFT_INVALID_OPTION` if `given` is not an options
 * object.
 */
export function copyOptions<T extends object>(given: T, names: readonly string[]): T {
  const accept = (): T | undefined =>
    isRecord(given, names) ? (copyFields(given, names) as T) : undefined;
  return checkOption({ expected: 'an options object', accept }, '', given);
}

/**
 * Throws if an options object is passed to a function that takes none. An extra index or key, as
 * `forEach` passes to its callback, is ignored.
 */
export function rejectExtraOptions(extra: unknown, message: string): void {
  if (typeof extra !== 'object' || extra === null || ArrayBuffer.isView(extra)) return;
  if (isRecord(extra) && Object.keys(extra).length === 0) return;
  throw optionError('the second argument', message);
}

/**
 * Creates an option that is an object of nested options. `defaultValue` is used if no object is
 * given.
 */
export function group<T>(table: OptionTable<T>, defaultValue?: object): Option<T> {
  const names = Object.keys(table);
  return {
    expected: 'an options object',
    table,
    accept: (given = defaultValue, name) => {
      if (!isRecord(given, names)) return undefined;
      const prefix = name === '' ? '' : `${name}.`;
      const unknownKey = Object.keys(given).find((key) => !Object.hasOwn(table, key));
      if (unknownKey !== undefined) {
        const where = name === '' ? '' : ` in '${name}'`;
        const advice = nameAdvice(unknownKey, names);
        const message = `Unknown option ${describe(unknownKey)}${where}. ${advice}`;
        throw optionError(prefix + unknownKey, message);
      }
      const checked = {} as T;
      for (const key in table) {
        const entry: OptionEntry<T, T[typeof key]> = table[key];
        const option = typeof entry === 'function' ? entry(checked) : entry;
        const value = (given as Partial<T>)[key];
        if (value === undefined && option.undefinedAdvice && key in given) {
          throw undefinedValue(prefix + key, option.undefinedAdvice);
        }
        const isDefault = value === null && nullIsDefault(option);
        checked[key] = checkOption(option, prefix + key, isDefault ? undefined : value);
      }
      return checked;
    },
  };
}

/**
 * Whether `null` selects an option's default. JSON has no `undefined`, so configuration files use
 * `null` for that. However, `null` never turns off an option that may be absent, such as a write
 * condition.
 */
function nullIsDefault(option: Option<unknown>): boolean {
  if (option.rejectsNull) return false;
  return !('default' in option) || option.default !== undefined;
}

/**
 * Creates an option for a tagged union: an object whose `kind` determines which other options it
 * has.
 */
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

/**
 * Creates an option for an array whose elements must each satisfy `option`. `expected` describes
 * the elements.
 */
export function listOf<T>(option: Option<T>, expected: string): Option<readonly T[]> {
  return {
    expected: `a list of ${expected}`,
    accept: (list, name) => {
      if (!Array.isArray(list)) return undefined;
      return Array.from(list, (value, at) => checkOption(option, `${name}[${at}]`, value));
    },
  };
}

/**
 * Creates an option for any iterable. The elements are not validated here, but by the code that
 * uses them. `expected` describes the elements.
 */
export function anyList<T>(expected: string): Option<readonly T[]> {
  return {
    expected: `a list of ${expected}`,
    accept: (list) => (isList(list) ? Array.from(list as Iterable<T>) : undefined),
  };
}

export function isList(list: unknown): list is Iterable<unknown> {
  if (typeof list !== 'object' || list === null || !(Symbol.iterator in list)) return false;
  // Strings and byte arrays are iterable, but each counts as a single value.
  return !isStringObject(list) && !ArrayBuffer.isView(list);
}

/** Creates an option for an integer within a range. */
export function integer(range: Range): Option<number> {
  return numeric(range, 'an integer', Number.isSafeInteger);
}

/**
 * Creates an option for any number within a range. A `min` of `Number.MIN_VALUE` means "greater
 * than 0".
 */
export function decimal(range: Range): Option<number> {
  return numeric(range, 'a number', (value) => typeof value === 'number');
}

/** Creates a boolean option with the given default. */
export function flag(defaultValue: boolean): Option<boolean> {
  return {
    expected: 'true or false',
    default: defaultValue,
    accept: (value) => (typeof value === 'boolean' ? value : undefined),
  };
}

/** Creates an option for one of a fixed set of strings. */
export function oneOf<T extends string>(words: readonly T[]): Option<T> {
  return {
    expected: `one of ${words.join(', ')}`,
    accept: (value) => words.find((word) => word === value),
  };
}

/** Creates an option for a non-empty string. `expected` describes what the string represents. */
export function text(expected: string): Option<string> {
  return {
    expected,
    accept: (value) => (typeof value === 'string' && value !== '' ? value : undefined),
  };
}

/** An option that accepts any function. */
export const callback: Option<(...args: never[]) => unknown> = {
  expected: 'a function',
  accept: (value) => (typeof value === 'function' ? (value as () => unknown) : undefined),
};

/** An option that accepts an `AbortSignal`. */
export const abortSignal: Option<AbortSignal> = {
  expected: 'an AbortSignal',
  accept: (value) => (value instanceof AbortSignal ? value : undefined),
};

/** Makes an option optional, with `undefined` as its default. */
export function optional<T>({ expected, accept, table }: Option<T>): Option<T | undefined> {
  return { expected, accept, table, default: undefined };
}

/**
 * Marks an option that selects where data lives, or that guards a write or a connection. The caller
 * may omit such an option, but `undefined` and `null` do not select its default: they usually come
 * from an unset variable or a failed lookup, and would switch the protection off unnoticed.
 * `advice` says in full sentences what to pass instead.
 *
 * Code that forwards options must therefore neither add nor drop a key whose value is `undefined`.
 */
export function protective<T>(option: Option<T>, advice: string): Option<T> {
  return { ...option, rejectsNull: true, undefinedAdvice: advice };
}

/**
 * Creates the `RAFT_INVALID_OPTION` error for an option or argument that must not be `undefined`.
 */
export function undefinedValue(name: string, advice: string): RaftError {
  return optionError(name, `'${name}' is undefined. ${advice}`);
}

/**
 * Creates a `RAFT_INVALID_OPTION` error for a value that is out of range or has the wrong type:
 * "size is 10; expected an integer from 1 to 9". For any other mistake, use `optionError`.
 */
export function invalidValue(name: string, value: unknown, expected: string): RaftError {
  return optionError(name, `${name || 'options'} is ${describe(value)}; expected ${expected}`);
}

/**
 * Creates a `RAFT_INVALID_OPTION` error. `message` says in full sentences what is wrong and what to
 * do. `name` becomes `details.option`.
 */
export function optionError(name: string, message: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', message, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome: 'rejected', option: name || 'options' },
  });
}

/**
 * Returns the sentence that follows "Unknown …" in a message. It suggests the closest of the valid
 * names, and lists them all only if none is close.
 */
export function nameAdvice(given: string, names: readonly string[]): string {
  if (names.length === 0) return 'None are defined.';
  const all = names.length === 1 ? `'${names[0]}'` : `one of ${names.join(', ')}`;
  return suggestion(given, names) ?? `Expected ${all}.`;
}

/** Creates the error for a node id that does not exist. */
export function unknownNode(id: string, known: Iterable<string>): RaftError {
  // `id` comes from the caller, who may pass anything.
  const names = [...known];
  const advice =
    names.length === 0
      ? 'There are no nodes or clients that this call could refer to. Start one first.'
      : nameAdvice(typeof id === 'string' ? id : '', names);
  return new RaftError('RAFT_UNKNOWN_NODE', `Unknown node ${describe(id)}. ${advice}`, {
    details: { outcome: 'rejected', nodeId: id },
  });
}

const textLengthMax = 100;

const passwordForms = [
  // In a URL, even if the URL was shortened before its `@`. `file:///C:/…` has none.
  /(?<=(?<!\/)\/\/[^\s/:]*:)\S+(?=@|'\.\.\. \d+ more)/,
  // In the query of a URL.
  /(?<=password=)[^\s'"&]+/,
  // In JSON text or a printed object.
  /(?<=password"?: ?")[^"]+|(?<=password: ')[^']+/,
];
const passwords = new RegExp(passwordForms.map(({ source }) => source).join('|'), 'gi');

/** Masks the passwords in text that an error message repeats. */
export function withoutPasswords(text: string): string {
  return text.replace(passwords, '***');
}

/**
 * Returns a short, one-line description of any value for an error message, with passwords masked.
 * Never throws, even if reading the value does.
 */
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
    return `an unreadable ${typeof value}`;
  }
  const [line = ''] = withoutPasswords(found).split('\n', 1);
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

/** Formats 20000 as 20,000. Avoids `toLocaleString`, whose first call in a process takes 70 ms. */
function inDigits(value: number): string {
  return Number.isInteger(value) ? `${value}`.replace(/\B(?=(\d{3})+$)/g, ',') : `${value}`;
}
