/**
 * Range reads inside a transaction (`tx.entries`, `tx.keys` and `tx.count`).
 *
 * A `RangeRead` merges the keys in the store with the uncommitted writes of the current run (one
 * attempt of the transaction). It also tracks how much of the range the callback has consumed. The
 * commit has a _guard_ (a condition that the keys are unchanged) for that part only, so changes in
 * the rest of the range cause no conflict.
 *
 *     store      a       c   d       f
 *     run            b   -               the run has set b and deleted c
 *     callback   a   b       d           the callback stops here
 *     guard    |-------------|           3 stored keys, none of them set after the revision
 */
import {
  checkOption,
  flag,
  group,
  integer,
  type Omissible,
  optionError,
} from '../../base/options/options.ts';
import { bufferOf } from '../../protocol/bytes.ts';
import { isOnceKey } from '../../protocol/once-keys.ts';
import { isSkipped, partWith, visiblePartsOf } from '../../protocol/reserved-keys.ts';
import {
  anyKey,
  fieldsOfRange,
  type KeyOptions,
  keyBytes,
  spanOf,
  spanOfRange,
} from '../key-range.ts';
import type { KeySpan, Page, RawEntry } from '../operation.ts';
import { type RangeGuard, rangeGuards } from '../visible-ranges.ts';
import { keyOfWrite, type Write, type Writes } from './writes.ts';

export type { RangeGuard };

/** A key in the merged view. At least one of `stored` and `write` is defined. */
export interface MergedKey {
  readonly key: string;
  readonly stored: RawEntry | undefined;
  readonly write: Write | undefined;
}

interface Order {
  readonly limit: number;
  readonly reverse: boolean;
}

export interface RangeQuery extends Order {
  readonly span: KeySpan;
}

export const noLimit: number = Number.MAX_SAFE_INTEGER;

const orderFields: readonly (keyof Order)[] = ['limit', 'reverse'];

const order = group<Order>(
  { limit: integer({ min: 1, default: noLimit }), reverse: flag(false) },
  {},
);

/**
 * Validates the arguments of a range read. As in `store.entries`, `options` overrides the same
 * fields in the range.
 */
export function rangeQueryOf(
  range: unknown = {},
  options: Omissible<Order> | undefined,
  keys: KeyOptions,
): RangeQuery {
  const { limit, reverse, revision, ...ends } = fieldsOfRange(range);
  if (revision !== undefined) {
    throw optionError(
      'revision',
      "'revision' cannot be used in a transaction, because all of its reads see the same revision.",
    );
  }
  checkOption(order, '', options);
  const given = { limit: options?.limit ?? limit, reverse: options?.reverse ?? reverse };
  return { ...checkOption(order, '', given), span: spanOfRange(ends, keys, orderFields) };
}

export class RangeRead {
  readonly query: RangeQuery;
  /**
   * The run's writes within the range when the read started, in reverse iteration order, so that
   * the next one can be popped.
   */
  readonly #own: (readonly [name: string, write: Write])[];
  /** The ranges that the run had deleted by then. */
  readonly #deletedSpans: readonly KeySpan[];
  #revision = 0;
  /** The spans between the reserved prefixes that the range skips. Usually the whole range. */
  readonly #parts: readonly KeySpan[];
  /** For each of them, the number of stored keys that have been read. */
  #counts: number[];
  /** The last key that has been read. Irrelevant once the whole range has been read. */
  #last: string | undefined;
  #isWhole = false;

  constructor(query: RangeQuery, { byKey, deletedSpans }: Writes) {
    this.query = query;
    this.#parts = visiblePartsOf(query.span);
    this.#counts = this.#parts.map(() => 0);
    this.#deletedSpans = deletedSpans;
    this.#own = Array.from(byKey)
      .filter(([, write]) => isIn(query.span, keyOfWrite(write)))
      .sort(([, a], [, b]) => this.#compare(keyOfWrite(b), keyOfWrite(a)));
  }

  /**
   * Whether the store's own count of the range is the result: there is no limit, and no write to
   * merge.
   */
  get isPlain(): boolean {
    return this.#own.length + this.#deletedSpans.length === 0 && this.query.limit === noLimit;
  }

  /**
   * The number of stored keys needed to reach the limit, allowing for those that the run deleted.
   */
  get storedMax(): number {
    if (this.#deletedSpans.length > 0) return noLimit;
    const deletes = this.#own.filter(([, { kind }]) => kind === 'delete');
    return Math.min(noLimit, this.query.limit + deletes.length);
  }

  /** The guards for what has been read. There are none if the callback has seen nothing. */
  get guards(): RangeGuard[] {
    let { span } = this.query;
    let counts = this.#counts;
    if (!this.#isWhole) {
      if (this.#last === undefined) return [];
      const { start, end } = spanOf(this.#last, anyKey);
      span = this.query.reverse ? { start, end: span.end } : { start: span.start, end };
      if (this.query.reverse) counts = counts.slice(partWith(this.#parts, start));
    }
    return rangeGuards(span, this.#revision, counts);
  }

  /** Records the result of a count query, which covers the whole range, and returns the count. */
  counted({ revision, count, counts = [count] }: Page): number {
    this.#revision = revision;
    this.#counts = [...counts];
    this.#isWhole = true;
    return count;
  }

  /**
   * Yields the stored keys merged with the run's writes. The guard is extended before each key is
   * yielded, because the callback may stop iterating at any point.
   */
  async *merge(pages: AsyncIterable<Page>): AsyncGenerator<MergedKey> {
    let left = this.query.limit;
    for await (const page of pages) {
      this.#revision = page.revision;
      for (const found of this.#keysOf(page)) {
        this.#last = found.key;
        if (found.stored) this.#count(found.key);
        const isCleared = this.#deletedSpans.some((span) =>
          isIn(span, keyBytes(found.key, anyKey)),
        );
        if (found.write ? found.write.kind === 'delete' : isCleared) continue;
        yield found;
        left -= 1;
        if (left === 0) return;
      }
    }
    this.#isWhole = true;
  }

  #count(key: string): void {
    const at = this.#parts.length > 1 ? partWith(this.#parts, keyBytes(key, anyKey)) : 0;
    this.#counts[at] = (this.#counts[at] ?? 0) + 1;
  }

  *#keysOf({ entries, hasMore }: Page): Generator<MergedKey> {
    const own = this.#own;
    for (const stored of entries as readonly RawEntry[]) {
      const { key } = stored;
      if (own.length > 0) yield* this.#ownBefore(keyBytes(key, anyKey));
      yield { key, stored, write: own.at(-1)?.[0] === key ? own.pop()?.[1] : undefined };
    }
    if (!hasMore || entries.length === 0) yield* this.#ownBefore(undefined);
  }

  *#ownBefore(end: Uint8Array | undefined): Generator<MergedKey> {
    for (let next = this.#own.at(-1); next; next = this.#own.at(-1)) {
      const [key, write] = next;
      if (end && this.#compare(keyOfWrite(write), end) >= 0) return;
      this.#own.pop();
      yield { key, stored: undefined, write };
    }
  }

  #compare(a: Uint8Array, b: Uint8Array): number {
    return this.query.reverse ? Buffer.compare(b, a) : Buffer.compare(a, b);
  }
}

/** Returns the guards of all reads, with one guard per distinct span. */
export function guardsOf(reads: readonly RangeRead[]): RangeGuard[] {
  const guards = new Map<string, RangeGuard>();
  for (const guard of reads.flatMap((read) => read.guards)) {
    const { start, end } = guard.span;
    guards.set(end ? `${textOf(start)}${mark}${textOf(end)}` : textOf(start), guard);
  }
  return [...guards.values()];
}

/**
 * Whether a read of the span would return the key. balsa's records are hidden unless the span starts
 * among them.
 */
export function isIn({ start, end }: KeySpan, key: Uint8Array): boolean {
  if (Buffer.compare(key, start) < 0 || (end && Buffer.compare(key, end) >= 0)) return false;
  return isRecord(key) ? isRecord(start) : !isSkipped(key, start);
}

/**
 * Returns the name of the key lock (`key-locks.ts`) for a range: the longest prefix common to all
 * its possible keys. Ranges that contain the same key all get a prefix of that key, so they share a
 * small number of wait queues however much their bounds differ.
 */
export function lockOfRange({ start, end }: KeySpan): string {
  if (end === undefined) return mark;
  let length = 0;
  while (length < start.length && start[length] === end[length]) length += 1;
  // The span of a prefix ends at that prefix with its last byte incremented.
  if (end.length === length + 1 && (end[length] as number) - 1 === start[length]) length += 1;
  return mark + textOf(start.subarray(0, length));
}

/** Whether a key starts with the prefix of a lock from `lockOfRange`. */
export function isUnder(lock: string, key: Uint8Array): boolean {
  return textOf(key).startsWith(lock.slice(mark.length));
}

/** A lone surrogate, which cannot occur in a key. */
const mark = '\ud800';

function textOf(key: Uint8Array): string {
  return bufferOf(key).toString('latin1');
}

function isRecord(key: Uint8Array): boolean {
  return isOnceKey({ bytes: bufferOf(key), start: 0, end: key.length });
}
