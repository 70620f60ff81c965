/** The options of commands and of benchmarks: an `Option` with its text for `--help`. */
import type { Option } from './options.js';

/** An option of a command; `valueBytes` is `--value-bytes`. */
export interface Setting<Value> extends Option<Value> {
  readonly help: string;
  /** Whether the option can stand alone, without a value. Default: false. */
  readonly isBare?: boolean;
}

/** An option of a command, with what `--help` says of it. */
export function setting<Value>(help: string, option: Option<Value>): Setting<Value> {
  return { help, ...option };
}

/** The values of some settings, once they are parsed. */
export type ValuesOf<Settings> = {
  readonly [Name in keyof Settings]: Settings[Name] extends Setting<infer Value> ? Value : never;
};

/** Whether a dot may stand between thousands, as in `600.000`. */
export function hasThousandsDot(word: string): boolean {
  return /^\s*[1-9]\d*\.\d{3}\s*$/.test(word);
}
