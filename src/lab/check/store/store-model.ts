/**
 * What a correct store does: keys with their revisions, conditions, ranges and leases.
 *
 * An operation is a list of steps, which take effect together, in one revision. A step also says
 * what it was seen to return. The model has no clock: it never ends a lease by itself.
 */

import { shown } from '../event.js';
import type { SeenEntry } from '../fields.js';
import { absent, type Values } from '../values.js';
import { ContentTrees } from './content-trees.js';

/** Keys are numbers, in the order of the keys. */
export interface KeyNumbers {
  readonly first: number;
  readonly end: number;
}

/** Something that has to be true before an operation writes anything. */
export interface Condition {
  readonly key: number;
  /** 0 = absent. */
  readonly revision?: number;
  /** The number of a value. */
  readonly value?: number;
  /** The key exists; or it also has a TTL or a lease. */
  readonly has?: 'value' | 'end';
}

/** An entry as an answer shows it. What is `undefined` was not told. */
export interface KnownEntry {
  readonly key: number;
  readonly value: number | undefined;
  readonly seen: SeenEntry;
}

/** `seen` is the answer; `undefined` if it is not known. */
export type Step =
  | { readonly kind: 'check'; readonly condition: Condition }
  /** At least one of the conditions does not hold, so the operation did nothing. */
  | { readonly kind: 'refuse'; readonly conditions: readonly Condition[] }
  | { readonly kind: 'get'; readonly key: number; readonly seen: number | undefined }
  | {
      readonly kind: 'entries';
      readonly span: KeyNumbers;
      readonly limit: number;
      readonly isReverse: boolean;
      readonly seen: readonly KnownEntry[];
    }
  | { readonly kind: 'count'; readonly span: KeyNumbers; readonly seen: number }
  /** `seen`: the ms that are left, -1 without an end, null if absent. `atMs`: when it returned. */
  | {
      readonly kind: 'ttl';
      readonly key: number;
      readonly seen: number | null;
      readonly atMs: number;
    }
  | {
      readonly kind: 'set';
      readonly key: number;
      /** `undefined`: the value that it has. */
      readonly value: number | undefined;
      readonly leaseId: string | null | undefined;
      readonly keepsLease?: boolean;
    }
  /** All that the steps before have done to one key is one change, in the place of the first. */
  | { readonly kind: 'merge' }
  /** `seen`: how many keys there were, or whether there was one. */
  | {
      readonly kind: 'delete';
      readonly span: KeyNumbers;
      readonly seen: number | boolean | undefined;
    }
  | {
      readonly kind: 'increment';
      readonly key: number;
      readonly by: number;
      readonly seen: number | undefined;
    }
  /** The lease ends. No other keys ever belong to it. */
  | { readonly kind: 'revoke'; readonly leaseId: string; readonly keys: readonly number[] }
  /** A watch that was told of changes up to `since` hears of those of `revision`. */
  | { readonly kind: 'watch'; readonly since: number; readonly revision: number };

/** A revision, or the first and the last one that it may be if no answer tells it. */
export interface Moment {
  readonly from: number;
  readonly to: number;
}

/** A key that is there. */
interface StoredEntry {
  readonly value: number;
  readonly version: number;
  readonly created: Moment;
  readonly changed: Moment;
  readonly leaseId: string | undefined;
}

/** What an operation did. */
export interface Performed {
  readonly contents: number;
  /** The keys that were written. Empty: the operation took no revision. */
  readonly changed: readonly number[];
}

/** Why an answer is wrong. */
export interface Complaint {
  readonly text: string;
  /** The key that it is about, if it is about one. */
  readonly key?: number | undefined;
}

/** Begins the lease of a key with a TTL. Answers show another name. */
const ownLease = 'ttl ';

/** The store counts time in its own way, and etcd in whole seconds. */
const ttlSlackMs = 5_000;

/** The lease of one write with a TTL, which was called at `fromMs`. */
export function ttlLease(
  write: string,
  { ttlMs, fromMs }: { readonly ttlMs: number; readonly fromMs: number },
): string {
  return `${ownLease}${ttlMs} ${fromMs} ${write}`;
}

/** The keys that steps may write. */
export function writtenKeys(steps: readonly Step[]): ReadonlySet<number> {
  const keys = new Set<number>();
  for (const step of steps) {
    if (step.kind === 'set' || step.kind === 'increment') keys.add(step.key);
    if (step.kind === 'revoke') for (const key of step.keys) keys.add(key);
    if (step.kind !== 'delete') continue;
    for (let key = step.span.first; key < step.span.end; key += 1) keys.add(key);
  }
  return keys;
}

/** Whether steps change something, whatever was there before. */
export function surelyWrites({ steps }: { readonly steps: readonly Step[] }): boolean {
  const isMerged = steps.at(-1)?.kind === 'merge';
  return steps.some((step, at) => {
    if (step.kind !== 'set' && step.kind !== 'increment') return false;
    return !isMerged || !writtenKeys(steps.slice(at + 1)).has(step.key);
  });
}

/** Whether a step depends on the TTL of a key, which no watch shows. */
export function looksAtTtl(step: Step): boolean {
  if (step.kind === 'refuse') return step.conditions.some(({ has }) => has === 'end');
  return step.kind === 'ttl' || (step.kind === 'check' && step.condition.has === 'end');
}

export class StoreModel {
  readonly empty: number;
  readonly #keys: readonly string[];
  readonly #values: Values;
  readonly #contents: ContentTrees;
  readonly #entries: (StoredEntry | undefined)[] = [undefined];
  readonly #numbers = new Map<string, number>();

  constructor(keys: readonly string[], values: Values) {
    this.#keys = keys;
    this.#values = values;
    this.#contents = new ContentTrees(keys.length);
    this.empty = this.#contents.empty;
  }

  /**
   * Does the steps in one revision. `undefined` if a correct store would have given another answer.
   */
  perform(before: number, steps: readonly Step[], moment: Moment): Performed | undefined {
    let contents = before;
    const changed: number[] = [];
    for (const step of steps) {
      if (!this.#isRight(contents, step)) return undefined;
      if (step.kind === 'merge')
        return this.#merged(before, { contents, changed: [...writtenKeys(steps)] }, moment);
      const keys = this.#writtenBy(contents, step);
      for (const key of keys) {
        contents = this.#contents.with(contents, key, this.#after(contents, { key, step, moment }));
      }
      if (keys.length > 0) changed.push(...keys);
    }
    return { contents, changed };
  }

  /** Why `perform` says no. */
  complaint(before: number, steps: readonly Step[]): Complaint | undefined {
    let contents = before;
    for (const step of steps) {
      if (!this.#isRight(contents, step)) return this.#wrong(contents, step);
      contents = this.perform(contents, [step], unknown)?.contents ?? contents;
    }
    return undefined;
  }

  /** The revision of a key, or the last one that it may be; 0 if it is absent. */
  revisionOf(contents: number, key: number): number {
    return this.#at(contents, key)?.changed.to ?? 0;
  }

  /** Whether the entry of a key is as somebody saw it. */
  matches(contents: number, { key, value, seen }: KnownEntry): boolean {
    const entry = this.#at(contents, key);
    if (entry === undefined || value === absent) return entry === undefined && value === absent;
    const { version, createRevision, revision, leaseId } = seen;
    return (
      (value ?? entry.value) === entry.value &&
      (version ?? entry.version) === entry.version &&
      mayBe(entry.created, createRevision) &&
      mayBe(entry.changed, revision) &&
      (leaseId === undefined || isSameLease(entry.leaseId, leaseId))
    );
  }

  #merged(before: number, done: Performed, moment: Moment): Performed {
    const changed = done.changed.filter((key) => {
      return this.#at(before, key) !== this.#at(done.contents, key);
    });
    const contents = changed.reduce((merged, key) => {
      const last = this.#at(merged, key);
      if (last === undefined) return merged;
      const { version = 0, created = moment } = this.#at(before, key) ?? {};
      return this.#contents.with(
        merged,
        key,
        this.#numberOf({ ...last, version: version + 1, created }),
      );
    }, done.contents);
    return { contents, changed };
  }

  #at(contents: number, key: number): StoredEntry | undefined {
    return this.#entries[this.#contents.at(contents, key)];
  }

  #present(contents: number, { first, end }: KeyNumbers): number[] {
    const keys: number[] = [];
    for (let key = first; key < end; key += 1) {
      if (this.#contents.at(contents, key) !== 0) keys.push(key);
    }
    return keys;
  }

  #mayHold(contents: number, { key, revision, value, has }: Condition): boolean {
    const entry = this.#at(contents, key);
    if (has !== undefined) return (has === 'end' ? entry?.leaseId : entry) !== undefined;
    if (!mayBe(entry?.changed ?? never, revision)) return false;
    return value === undefined || value === (entry?.value ?? absent);
  }

  #mayFail(contents: number, condition: Condition): boolean {
    const { from, to } = this.#at(contents, condition.key)?.changed ?? never;
    return (condition.revision !== undefined && from < to) || !this.#mayHold(contents, condition);
  }

  /** Whether a step could return what it was seen to return. */
  #isRight(contents: number, step: Step): boolean {
    switch (step.kind) {
      case 'check':
        return this.#mayHold(contents, step.condition);
      case 'refuse':
        return step.conditions.some((condition) => this.#mayFail(contents, condition));
      case 'get':
        return (
          (step.seen ?? this.#valueAt(contents, step.key)) === this.#valueAt(contents, step.key)
        );
      case 'entries': {
        const { seen } = step;
        const listed = this.#listed(contents, step);
        return (
          listed.length === seen.length &&
          seen.every((entry, at) => entry.key === listed[at] && this.matches(contents, entry))
        );
      }
      case 'count':
        return this.#present(contents, step.span).length === step.seen;
      case 'delete': {
        if (step.seen === undefined) return true;
        const found = this.#present(contents, step.span).length;
        return step.seen === (typeof step.seen === 'boolean' ? found > 0 : found);
      }
      case 'increment': {
        const sum = this.#sum(contents, step);
        return sum !== undefined && (step.seen ?? sum) === sum;
      }
      case 'watch':
        return step.revision > step.since;
      case 'ttl':
        return mayBeLeft(this.#at(contents, step.key), step);
      case 'set':
      case 'merge':
      case 'revoke':
        return true;
    }
  }

  #writtenBy(contents: number, step: Step): readonly number[] {
    switch (step.kind) {
      case 'set':
      case 'increment':
        return [step.key];
      case 'delete':
        return this.#present(contents, step.span);
      case 'revoke':
        return step.keys.filter((key) => this.#at(contents, key)?.leaseId === step.leaseId);
      default:
        return [];
    }
  }

  /** The number of the entry that a step leaves at a key; 0 if it deletes the key. */
  #after(
    contents: number,
    { key, step, moment }: { key: number; step: Step; moment: Moment },
  ): number {
    if (step.kind !== 'set' && step.kind !== 'increment') return 0;
    const before = this.#at(contents, key);
    const value = step.kind === 'set' ? (step.value ?? before?.value) : this.#sum(contents, step);
    return this.#numberOf({
      value: value ?? absent,
      version: (before?.version ?? 0) + 1,
      created: before?.created ?? moment,
      changed: moment,
      leaseId:
        (step.kind === 'set' && !step.keepsLease ? step.leaseId : before?.leaseId) ?? undefined,
    });
  }

  #numberOf(entry: StoredEntry): number {
    const { value, version, created, changed, leaseId = '' } = entry;
    const times = `${created.from} ${created.to} ${changed.from} ${changed.to}`;
    const text = `${value} ${version} ${times} ${leaseId}`;
    const known = this.#numbers.get(text);
    if (known !== undefined) return known;
    this.#numbers.set(text, this.#entries.length);
    this.#entries.push(entry);
    return this.#entries.length - 1;
  }

  #valueAt(contents: number, key: number): number {
    return this.#at(contents, key)?.value ?? absent;
  }

  /** The number of the sum; `undefined` if a value is there that is no number. */
  #sum(contents: number, { key, by }: { key: number; by: number }): number | undefined {
    const value = this.#values.at(this.#valueAt(contents, key)) ?? 0;
    return typeof value === 'number' ? this.#values.of(value + by) : undefined;
  }

  #listed(
    contents: number,
    { span, limit, isReverse }: { span: KeyNumbers; limit: number; isReverse: boolean },
  ): readonly number[] {
    const keys = this.#present(contents, span);
    return (isReverse ? keys.reverse() : keys).slice(0, limit);
  }

  #wrong(contents: number, step: Step): Complaint {
    const textAt = (key: number): string => {
      const value = this.#valueAt(contents, key);
      return value === absent ? 'absent' : shown(this.#values.at(value));
    };
    switch (step.kind) {
      case 'check': {
        const { key, revision } = step.condition;
        const at = `at revision ${this.revisionOf(contents, key)}`;
        const found = revision === undefined ? textAt(key) : at;
        return { text: `its condition did not hold: ${this.#keys[key]} was ${found}`, key };
      }
      case 'refuse':
        return { text: 'its condition held', key: step.conditions[0]?.key };
      case 'get':
        return { text: `it had to return ${textAt(step.key)}`, key: step.key };
      case 'entries': {
        const listed = this.#listed(contents, step);
        const entries = listed.map((key) => `${this.#keys[key]}: ${textAt(key)}`).join(', ');
        const isOff = (key: number, at: number): boolean => {
          const seen = step.seen[at];
          return seen?.key !== key || !this.matches(contents, seen);
        };
        return { text: `it had to return {${entries}}`, key: listed.find(isOff) };
      }
      case 'count':
        return { text: `it had to return ${this.#present(contents, step.span).length}` };
      case 'delete':
        return { text: `it had to delete ${this.#present(contents, step.span).length}` };
      case 'increment':
        return { text: `the value before was ${textAt(step.key)}`, key: step.key };
      case 'ttl': {
        const entry = this.#at(contents, step.key);
        const [ttlMs] = timesOf(entry?.leaseId);
        const end = ttlMs ? `a TTL of ${ttlMs} ms` : entry?.leaseId ? 'a lease' : 'no TTL';
        return { text: entry ? `the key had ${end}` : 'the key was absent', key: step.key };
      }
      case 'watch':
        return { text: `it had to return changes after revision ${step.since}` };
      default:
        return { text: 'it is impossible' };
    }
  }
}

/** The revision of a key that is absent. */
const never: Moment = { from: 0, to: 0 };
const unknown: Moment = { from: 0, to: Number.POSITIVE_INFINITY };

function mayBe({ from, to }: Moment, revision: number | undefined): boolean {
  return revision === undefined || (from <= revision && revision <= to);
}

/** What `ttlLease` has put into a lease. Empty for other leases. */
function timesOf(leaseId: string | undefined): number[] {
  return leaseId?.startsWith(ownLease) ? leaseId.split(' ').slice(1, 3).map(Number) : [];
}

function mayBeLeft(
  entry: StoredEntry | undefined,
  { seen, atMs }: Step & { kind: 'ttl' },
): boolean {
  if (entry === undefined || seen === null) return entry === undefined && seen === null;
  if (entry.leaseId === undefined || seen < 0) return entry.leaseId === undefined && seen < 0;
  const [ttlMs, fromMs = 0] = timesOf(entry.leaseId);
  if (ttlMs === undefined) return true;
  return ttlMs - (atMs - fromMs) - ttlSlackMs <= seen && seen <= ttlMs + ttlSlackMs;
}

function isSameLease(stored: string | undefined, seen: string | null): boolean {
  return stored?.startsWith(ownLease) ? seen !== null : (stored ?? null) === seen;
}
