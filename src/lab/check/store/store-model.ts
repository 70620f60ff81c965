/**
 * The sequential specification of a correct store, against which the linearizability checker
 * replays a history. It covers keys with their revisions, conditions, ranges and leases.
 *
 * An operation is a list of `Step`s that take effect atomically, in one revision. Each step
 * includes the result that the client observed (`seen`), and `StoreModel.perform` fails if a
 * correct store could not have returned it. Keys, values and the entire contents of the store are
 * all represented as numbers, so states are immutable and cheap to compare.
 *
 * The model has no clock and never expires a lease on its own. An expiry is an explicit `revoke`
 * step.
 */

import { counted } from '../../../base/format/figures.ts';
import { formatValue } from '../event.ts';
import { absent, type ValueTable } from '../values.ts';
import { ContentTrees } from './content-trees.ts';
import {
  type Condition,
  type KeyNumbers,
  type KnownEntry,
  type Step,
  writtenKeys,
} from './steps.ts';

/** An inclusive range of possible revisions. It is a single one if a response reported it. */
export interface RevisionRange {
  readonly from: number;
  readonly to: number;
}

/** The model's record of a key that exists. */
interface StoredEntry {
  readonly value: number;
  readonly version: number;
  readonly created: RevisionRange;
  readonly changed: RevisionRange;
  readonly leaseId: string | undefined;
}

/** The effect of an operation: the store's new contents, and what changed. */
export interface Performed {
  readonly contents: number;
  /** The keys that were written. If empty, the operation did not create a revision. */
  readonly changed: readonly number[];
}

/** An explanation of why an observed result is impossible. */
export interface Mismatch {
  readonly text: string;
  /** The key concerned, if there is one. */
  readonly key?: number | undefined;
}

/**
 * The prefix of the synthetic lease that models a key's TTL. Responses report a different lease id
 * for such a key.
 */
const ttlLeasePrefix = '\0ttl ';

/** The tolerance for a reported TTL. The store keeps its own time, and etcd uses whole seconds. */
const ttlSlackMs = 5_000;

/** Returns the synthetic lease id for a write with a TTL that was invoked at `fromMs`. */
export function ttlLease(
  write: string,
  { ttlMs, fromMs }: { readonly ttlMs: number; readonly fromMs: number },
): string {
  return `${ttlLeasePrefix}${ttlMs} ${fromMs} ${write}`;
}

/** Applies steps to immutable store contents, each identified by a number (see `ContentTrees`). */
export class StoreModel {
  readonly empty: number;
  readonly #keys: readonly string[];
  readonly #values: ValueTable;
  readonly #contents: ContentTrees;
  /** The distinct entries, by the number that the contents hold for them. 0 means absent. */
  readonly #entries: (StoredEntry | undefined)[] = [undefined];
  readonly #numbers = new Map<string, number>();

  constructor(keys: readonly string[], values: ValueTable) {
    this.#keys = keys;
    this.#values = values;
    this.#contents = new ContentTrees(keys.length);
    this.empty = this.#contents.empty;
  }

  /**
   * Applies the steps atomically to the contents `before`, at the revision `moment`. Returns
   * `undefined` if a correct store would have returned a different result.
   */
  perform(before: number, steps: readonly Step[], moment: RevisionRange): Performed | undefined {
    let contents = before;
    const changed: number[] = [];
    for (const step of steps) {
      if (!this.#isPossible(contents, step)) return undefined;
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

  /** Explains why `perform` rejects the steps, or returns `undefined` if it accepts them. */
  explainMismatch(before: number, steps: readonly Step[]): Mismatch | undefined {
    let contents = before;
    for (const step of steps) {
      if (!this.#isPossible(contents, step)) return this.#describeMismatch(contents, step);
      contents = this.perform(contents, [step], unknown)?.contents ?? contents;
    }
    return undefined;
  }

  /** Returns the latest revision at which a key may have last changed, or 0 if it is absent. */
  revisionOf(contents: number, key: number): number {
    return this.#at(contents, key)?.changed.to ?? 0;
  }

  /** Whether the stored entry of a key is consistent with an observed entry. */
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

  /** Implements `merge`: each key that differs from `before` counts as changed exactly once. */
  #merged(before: number, done: Performed, moment: RevisionRange): Performed {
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

  #present(contents: number, { first, end, skipped }: KeyNumbers): number[] {
    const keys: number[] = [];
    for (let key = first; key < end; key += 1) {
      if (this.#contents.at(contents, key) !== 0 && !skipped?.has(key)) keys.push(key);
    }
    return keys;
  }

  #mayHold(contents: number, { key, revision, value, has }: Condition): boolean {
    const entry = this.#at(contents, key);
    if (has !== undefined) return (has === 'end' ? entry?.leaseId : entry) !== undefined;
    if (!mayBe(entry?.changed ?? never, revision)) return false;
    return value === undefined || value === (entry?.value ?? absent);
  }

  /**
   * Whether a condition can be false. If a key's revision is uncertain, `#mayHold` can be true too.
   */
  #mayFail(contents: number, condition: Condition): boolean {
    const { from, to } = this.#at(contents, condition.key)?.changed ?? never;
    return (condition.revision !== undefined && from < to) || !this.#mayHold(contents, condition);
  }

  /** Whether a step's observed result is possible with these contents. */
  #isPossible(contents: number, step: Step): boolean {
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
        return isTtlPlausible(this.#at(contents, step.key), step);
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

  /** Returns the number of the entry that a step leaves at a key, or 0 if it deletes the key. */
  #after(
    contents: number,
    { key, step, moment }: { key: number; step: Step; moment: RevisionRange },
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

  /**
   * Returns the value number of an increment's result, or `undefined` if the key is not numeric.
   */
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

  #describeMismatch(contents: number, step: Step): Mismatch {
    const textAt = (key: number): string => {
      const value = this.#valueAt(contents, key);
      return value === absent ? 'absent' : formatValue(this.#values.at(value));
    };
    switch (step.kind) {
      case 'check': {
        const { key, revision } = step.condition;
        const at = `at revision ${this.revisionOf(contents, key)}`;
        const found = revision === undefined ? textAt(key) : at;
        return { text: `its condition did not hold: ${this.#keys[key]} was ${found}`, key };
      }
      case 'refuse':
        return { text: 'it failed although its condition held', key: step.conditions[0]?.key };
      case 'get':
        return { text: `the key's value at that point was ${textAt(step.key)}`, key: step.key };
      case 'entries': {
        const listed = this.#listed(contents, step);
        const entries = listed.map((key) => `${this.#keys[key]}: ${textAt(key)}`).join(', ');
        const isOff = (key: number, at: number): boolean => {
          const seen = step.seen[at];
          return seen?.key !== key || !this.matches(contents, seen);
        };
        return { text: `it should have returned {${entries}}`, key: listed.find(isOff) };
      }
      case 'count':
        return { text: `it should have returned ${this.#present(contents, step.span).length}` };
      case 'delete': {
        const { length } = this.#present(contents, step.span);
        return { text: `it should have deleted ${counted(length, 'key')}` };
      }
      case 'increment':
        return { text: `the value before the increment was ${textAt(step.key)}`, key: step.key };
      case 'ttl': {
        const entry = this.#at(contents, step.key);
        const [ttlMs] = timesOf(entry?.leaseId);
        const end = ttlMs ? `a TTL of ${ttlMs} ms` : entry?.leaseId ? 'a lease' : 'no TTL';
        return { text: entry ? `the key had ${end}` : 'the key was absent', key: step.key };
      }
      case 'watch':
        return { text: `it should have returned changes after revision ${step.since}` };
      default:
        return { text: 'its result is impossible at that point' };
    }
  }
}

/** The revision of an absent key. */
const never: RevisionRange = { from: 0, to: 0 };
const unknown: RevisionRange = { from: 0, to: Number.POSITIVE_INFINITY };

function mayBe({ from, to }: RevisionRange, revision: number | undefined): boolean {
  return revision == null || (from <= revision && revision <= to);
}

/** Extracts `[ttlMs, fromMs]` from an id made by `ttlLease`. Returns `[]` for any other lease. */
function timesOf(leaseId: string | undefined): number[] {
  return leaseId?.startsWith(ttlLeasePrefix) ? leaseId.split(' ').slice(1, 3).map(Number) : [];
}

/** Whether the remaining TTL that a `ttl` step observed is plausible for this entry. */
function isTtlPlausible(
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
  return stored?.startsWith(ttlLeasePrefix) ? seen !== null : (stored ?? null) === seen;
}
