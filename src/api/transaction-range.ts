/**
 * One read of a range by a run: the keys of the store merged with the run's own writes, and the part
 * of the range that the code has seen. Only that part guards the commit.
 *
 *     store    a       c   d       f
 *     run          b   -
 *     code     a   b       d           it stops here
 *     guard  |-------------|           3 keys, none of them set after the revision
 */
import { checkOption, flag, group, invalidOption, whole } from '../base/options/options.js';
import { bufferOf } from '../protocol/bytes.js';
import { isOnceKey } from '../protocol/once-keys.js';
import {
  anyKey,
  fieldsOfRange,
  type KeyOptions,
  keyBytes,
  spanOf,
  spanOfRange,
} from './key-range.js';
import type { KeySpan, Page, RawEntry, StoreOperation } from './operation.js';
import { keyOfWrite, type Write } from './transaction-writes.js';

export type RangeGuard = Extract<StoreOperation, { readonly kind: 'range' }>;

/** A key as the run sees it. It has at least one of `stored` and `write`. */
export interface Found {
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

const order = group<Order>(
  { limit: whole({ min: 1, default: noLimit }), reverse: flag(false) },
  {},
);

/** As for the store, the options override those in the range. */
export function rangeQueryOf(
  range: unknown = {},
  options: Partial<Order> | undefined,
  keys: KeyOptions,
): RangeQuery {
  const { limit, reverse, revision, ...ends } = fieldsOfRange(range);
  if (revision !== undefined) {
    throw invalidOption('revision', 'is given in a transaction', 'none: a run has one revision');
  }
  checkOption(order, '', options);
  const given = { limit: options?.limit ?? limit, reverse: options?.reverse ?? reverse };
  return { ...checkOption(order, '', given), span: spanOfRange(ends, keys) };
}

export class RangeRead {
  readonly query: RangeQuery;
  /** The writes that the run had made in the range when the read began; the next one is last. */
  readonly #own: (readonly [name: string, write: Write])[];
  #revision = 0;
  /** The keys of the store in the part that was read. */
  #count = 0;
  /** Where that part ends, unless it is the whole range. */
  #last: string | undefined;
  #isWhole = false;

  constructor(query: RangeQuery, writes: ReadonlyMap<string, Write>) {
    this.query = query;
    this.#own = Array.from(writes)
      .filter(([, write]) => isIn(query.span, keyOfWrite(write)))
      .sort(([, a], [, b]) => this.#compare(keyOfWrite(b), keyOfWrite(a)));
  }

  /** Whether the store's own count is the answer. */
  get isPlain(): boolean {
    return this.#own.length === 0 && this.query.limit === noLimit;
  }

  /** How many keys of the store are enough for the limit. */
  get storedMax(): number {
    const deletes = this.#own.filter(([, { kind }]) => kind === 'delete');
    return Math.min(noLimit, this.query.limit + deletes.length);
  }

  /** `undefined` if the code has learnt nothing. */
  get guard(): RangeGuard | undefined {
    let { span } = this.query;
    if (!this.#isWhole) {
      if (this.#last === undefined) return undefined;
      const { start, end } = spanOf(this.#last, anyKey);
      span = this.query.reverse ? { start, end: span.end } : { start: span.start, end };
    }
    return { kind: 'range', span, revision: this.#revision, count: this.#count };
  }

  counted({ revision, count }: Page): number {
    this.#revision = revision;
    this.#count = count;
    this.#isWhole = true;
    return count;
  }

  /** The guard grows before each key is handed out, because the code may just stop asking. */
  async *merge(pages: AsyncIterable<Page>): AsyncGenerator<Found> {
    let left = this.query.limit;
    for await (const page of pages) {
      this.#revision = page.revision;
      for (const found of this.#keysOf(page)) {
        this.#last = found.key;
        if (found.stored) this.#count += 1;
        if (found.write?.kind === 'delete') continue;
        yield found;
        left -= 1;
        if (left === 0) return;
      }
    }
    this.#isWhole = true;
  }

  *#keysOf({ entries, hasMore }: Page): Generator<Found> {
    const own = this.#own;
    for (const stored of entries as readonly RawEntry[]) {
      const { key } = stored;
      if (own.length > 0) yield* this.#ownBefore(keyBytes(key, anyKey));
      yield { key, stored, write: own.at(-1)?.[0] === key ? own.pop()?.[1] : undefined };
    }
    if (!hasMore || entries.length === 0) yield* this.#ownBefore(undefined);
  }

  *#ownBefore(end: Uint8Array | undefined): Generator<Found> {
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

/** The guards of all reads, each part once. */
export function guardsOf(reads: readonly RangeRead[]): RangeGuard[] {
  const guards = new Map<string, RangeGuard>();
  for (const { guard } of reads) {
    if (guard === undefined) continue;
    const { start, end } = guard.span;
    guards.set(end ? `${textOf(start)}${mark}${textOf(end)}` : textOf(start), guard);
  }
  return [...guards.values()];
}

/** Whether a read of the span would show the key. */
export function isIn({ start, end }: KeySpan, key: Uint8Array): boolean {
  if (Buffer.compare(key, start) < 0 || (end && Buffer.compare(key, end) >= 0)) return false;
  return !isRecord(key) || isRecord(start);
}

/**
 * The name of the key lock of a range: the longest prefix that all its keys have. Ranges that share
 * a key have prefixes of that key, so however their ends differ, they stand in a few lines only.
 */
export function lockOfRange({ start, end }: KeySpan): string {
  if (end === undefined) return mark;
  let length = 0;
  while (length < start.length && start[length] === end[length]) length += 1;
  // The end of a prefix is that prefix with a higher last byte.
  if (end.length === length + 1 && (end[length] as number) - 1 === start[length]) length += 1;
  return mark + textOf(start.subarray(0, length));
}

/** Whether a key has the prefix that such a lock stands for. */
export function isUnder(lock: string, key: Uint8Array): boolean {
  return textOf(key).startsWith(lock.slice(mark.length));
}

/** Half a character, which no key has. */
const mark = '\ud800';

function textOf(key: Uint8Array): string {
  return bufferOf(key).toString('latin1');
}

function isRecord(key: Uint8Array): boolean {
  return isOnceKey({ bytes: bufferOf(key), start: 0, end: key.length });
}
