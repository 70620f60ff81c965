/**
 * Validates the options of `openCache` and the arguments of the cache's methods, and fills in
 * defaults. The `Checked…` types are the validated forms of the public types in `types.ts`.
 */

import {
  abortSignal,
  callback,
  checkOption,
  group,
  integer,
  invalidValue,
  listOf,
  type Option,
  type OptionTable,
  optional,
  optionError,
  protective,
} from '../../base/options/options.ts';
import { type CallLimitOptions, callTimeout } from '../../for-features.ts';
import { callOptions } from '../shared/arguments.ts';

export interface CheckedCache {
  readonly bytesMax: number;
  readonly ttlMs: number | undefined;
  readonly timeoutMs: number | undefined;
  readonly storeWaitMs: number;
  readonly loadWaitMs: number;
  readonly onError: ((error: unknown) => void) | undefined;
}

export interface CheckedEntry {
  readonly ttlMs: number | undefined;
  readonly tags: readonly string[];
}

export interface CheckedSet extends CheckedEntry, Required<CallLimitOptions> {}

export interface CheckedLoad extends CheckedEntry {
  readonly signal: AbortSignal | undefined;
}

const dayMs = 86_400_000;
export const tagsMax = 128;

const finiteTtl = integer({ min: 1, max: 36_500 * dayMs });

const ttlOption = protective(
  optional<number>({
    expected: `${finiteTtl.expected}, or Infinity`,
    accept: (ms, name) => (ms === Infinity ? ms : finiteTtl.accept(ms, name)),
  }),
  'Pass a number of milliseconds. For no expiry, pass ttlMs: Infinity.',
);

const anyTags = listOf<string>(
  { expected: 'a string', accept: (tag) => (typeof tag === 'string' ? tag : undefined) },
  'strings',
);

const tagsOption: Option<readonly string[]> = {
  expected: `a list of at most ${tagsMax} strings`,
  default: [],
  accept: (given, name) => {
    const tags = anyTags.accept(given, name);
    if (tags === undefined || tags.length <= 1) return tags;
    const distinct = [...new Set(tags)];
    if (distinct.length <= tagsMax) return distinct;
    throw optionError(
      name,
      `A cache entry can have at most ${tagsMax} tags, but '${name}' contains ${distinct.length}.`,
    );
  },
};

export const bytesMaxOption: Option<number> = integer({ min: 1_024, max: 2 ** 40 });

export const cacheOptions: OptionTable<CheckedCache> = {
  bytesMax: bytesMaxOption,
  ttlMs: ttlOption,
  timeoutMs: callTimeout,
  storeWaitMs: ({ timeoutMs = 1_000 }) => integer({ min: 1, max: dayMs, default: timeoutMs }),
  loadWaitMs: integer({ min: 1, max: dayMs, default: 30_000 }),
  onError: optional(callback as Option<(error: unknown) => void>),
};

export const entryOptions: OptionTable<CheckedEntry> = {
  ttlMs: ttlOption,
  tags: protective(tagsOption, 'For an entry without tags, pass tags: [].'),
};

export const setOptions: OptionTable<CheckedSet> = { ...entryOptions, ...callOptions };

export const loadOptions: OptionTable<CheckedLoad> = {
  ...entryOptions,
  signal: optional(abortSignal),
};

const anySet = group(setOptions);
const anyLoad = group(loadOptions);
const noOptions = checkOption(anySet, '', {});

export function checkSet(options: unknown): CheckedSet {
  return options === undefined ? noOptions : checkOption(anySet, '', options);
}

export function checkLoad(options: unknown): CheckedLoad {
  return options === undefined ? noOptions : checkOption(anyLoad, '', options);
}

export function checkKey(key: unknown): string {
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  return key;
}

/** Validates the argument of `invalidate`, which is one tag or a list of tags. */
export function checkTags(tags: unknown): readonly string[] {
  if (typeof tags === 'string') return [tags];
  return checkOption({ ...anyTags, expected: 'a string, or a list of strings' }, 'tags', tags);
}
