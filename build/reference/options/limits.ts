/** The range and the default of each option, from the table that validates it. */
import { checkOption, type Option } from '../../../src/base/options/options.ts';

export interface Limits {
  /** What a refusal says after 'expected'. */
  readonly expected: string;
  /** `undefined` if there is none, or if it only stands for "not given", as revision 0 does. */
  readonly standard: unknown;
  readonly standardInWords?: string | undefined;
  /** Whether `undefined` is refused, although the option may be omitted. */
  readonly isProtective?: boolean;
  /** The options above it that its range or its default depends on. */
  readonly dependsOn: readonly string[];
  /** The limits of its parts, if it is a group. */
  readonly parts?: LimitTable | undefined;
}

export type LimitTable = ReadonlyMap<string, Limits>;

type Entry = Option<unknown> | ((above: object) => Option<unknown>);

/** Stands for a number that has no default. A range that shows it gets the option's name. */
const anyNumber = 7.654321;

/**
 * An option that depends on others is asked with their defaults. `samples` has values for those
 * without a default that are no numbers.
 */
export function limitsOf(table: object | undefined, samples: object = {}): LimitTable {
  const values: Record<string, unknown> = { ...samples };
  const limits = new Map<string, Limits>();
  for (const [name, entry] of Object.entries<Entry>({ ...table })) {
    const read = new Set<string>();
    const above = new Proxy(values, {
      get: (_, other: string) => {
        read.add(other);
        return values[other];
      },
    });
    const option = typeof entry === 'function' ? entry(above) : entry;
    const dependsOn = [...read];
    const hasDefault = 'default' in option || isAccepted(option, undefined);
    values[name] ??= hasDefault ? checkOption(option, name, undefined) : anyNumber;
    limits.set(name, {
      expected: option.expected.replace(`${anyNumber}`, `\`${dependsOn[0]}\``),
      standard: hasDefault ? standardOf(option, values[name]) : undefined,
      standardInWords: option.defaultInWords,
      isProtective: option.undefinedAdvice !== undefined,
      dependsOn,
      parts: option.table && dependent(limitsOf(option.table), dependsOn),
    });
  }
  return limits;
}

/** The parts of a group also depend on what the group depends on. */
function dependent(parts: LimitTable, names: readonly string[]): LimitTable {
  const entries = Array.from(parts, ([name, part]): [string, Limits] => {
    return [name, { ...part, dependsOn: [...names, ...part.dependsOn] }];
  });
  return new Map(entries);
}

/** A default that a program could write down itself. */
function standardOf(option: Option<unknown>, value: unknown): unknown {
  if (value === Number.MAX_SAFE_INTEGER || !isAccepted(option, value)) return undefined;
  if (typeof value !== 'object' || value === null) {
    return typeof value === 'function' ? undefined : value;
  }
  const isPlain = Object.values(value).every((part) => typeof part === 'number');
  return isPlain && Object.getPrototypeOf(value) === Object.prototype ? value : undefined;
}

function isAccepted({ accept }: Option<unknown>, value: unknown): boolean {
  try {
    return accept(value, '') !== undefined;
  } catch {
    return false;
  }
}
