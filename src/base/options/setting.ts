/**
 * Defines the command-line flags of CLI commands and benchmarks. A `Setting` is an `Option` (a
 * validator with a default) plus its `--help` text.
 */
import type { Option } from './options.ts';

/** A command-line flag. The setting named `valueBytes` becomes `--value-bytes`. */
export interface Setting<Value> extends Option<Value> {
  readonly help: string;
  /** Whether the flag may be given without a value. Default: false. */
  readonly isBare?: boolean;
}

/** Creates a command-line flag from an option and its `--help` text. */
export function setting<Value>(help: string, option: Option<Value>): Setting<Value> {
  return { help, ...option };
}

/** The type of the parsed values for a table of settings. */
export type ValuesOf<Settings> = {
  readonly [Name in keyof Settings]: Settings[Name] extends Setting<infer Value> ? Value : never;
};

/** Whether the dot in a number could be meant as a thousands separator, as in `600.000`. */
export function hasThousandsDot(word: string): boolean {
  return /^\s*[1-9]\d*\.\d{3}\s*$/.test(word);
}
