/**
 * Translates the operations of a history into *acts*, the units that the whole-store
 * linearizability search puts in order. An act is a list of model steps (`store-model.ts`) that
 * take effect atomically, plus its time interval and, if known, its revision. Keys and values are
 * replaced by numbers.
 *
 * Most operations become one act. An operation that neither reveals nor changes anything, such as a
 * failed read, becomes none. A write with a TTL gets a synthetic lease and an extra optional act,
 * which revokes that lease at any time after the TTL has elapsed. Locks are modeled as extra keys.
 *
 * As in Jepsen, an operation's outcome is `ok`, `fail` (it had no effect) or `info` (unknown).
 */
import { type Nanoseconds, precondition } from '../event.ts';
import { conditionsOfStep, isEntry, isRead, type SeenEntry, type SeenStep } from '../fields.ts';
import type { Json } from '../json.ts';
import type { Operation } from '../operation.ts';
import { absent, ValueTable } from '../values.ts';
import { NumberedKeys } from './numbered-keys.ts';
import {
  type Condition,
  certainlyWrites,
  type KeyNumbers,
  type KnownEntry,
  type Step,
} from './steps.ts';
import { ttlLease } from './store-model.ts';

/** An atomic action that revealed something about the store, or that may have changed it. */
export interface Act {
  readonly operation: Operation;
  readonly steps: readonly Step[];
  /** The revision that the act created or read at, if known. */
  readonly revision: number | undefined;
  /**
   * The store's revision after the act. Set instead of `revision` if it is unknown whether the act
   * created that revision or only observed it: `settle()`, which resolves an unknown outcome, does
   * not report whether a delete found its key.
   */
  readonly endsAt?: number;
  /** Whether the act reports on a revision that may predate its invocation, as a watch can. */
  readonly isPast: boolean;
  /** Whether the act may never have happened, so that a linearization can leave it out. */
  readonly isOptional: boolean;
  /** Whether the act is the expiry of one key's TTL. */
  readonly isExpiry?: boolean;
  readonly invokedAt: Nanoseconds;
  /** When the act returned, or `undefined` if it may take effect at any later time. */
  readonly returnedAt: Nanoseconds | undefined;
}

/** The acts of a history, with the numbering of its keys and values. */
export class Translation {
  readonly acts: readonly Act[];
  readonly keys: NumberedKeys;
  /** The name for each key number: first the real keys, then the locks. */
  readonly names: readonly string[];
  readonly values: ValueTable = new ValueTable();
  /** For each lease, all keys that were ever attached to it. */
  readonly #leased: ReadonlyMap<string, readonly number[]>;
  /** For each lock name, a map from each token to the token that was granted before it, or 0. */
  readonly #locks: ReadonlyMap<string, ReadonlyMap<number, number>>;

  constructor(operations: readonly Operation[]) {
    const parts = operations.map(partsOf);
    this.keys = new NumberedKeys([
      ...parts.flatMap((list) => list.flatMap((part) => ('key' in part ? part.key : []))),
      ...operations.flatMap(({ completion }) => (completion?.entries ?? []).map(({ key }) => key)),
    ]);
    const leasedSets = parts.flatMap((list) =>
      list.filter((part) => part.op === 'set' && part.leaseId),
    );
    this.#leased = new Map(
      [...Map.groupBy(leasedSets as SetStep[], ({ leaseId }) => leaseId ?? '')].map(
        ([leaseId, sets]) => {
          const keys = new Set(sets.map(({ key }) => this.keys.of(key)));
          return [leaseId, [...keys].sort((a, b) => a - b)];
        },
      ),
    );
    const locks = operations.filter(({ op, outcome }) => op === 'lock' && outcome === 'ok');
    this.#locks = new Map(
      [...Map.groupBy(locks, ({ key }) => key)].map(([name, group]) => {
        const tokens = group.map(({ result }) => result as number).sort((a, b) => a - b);
        return [name, new Map(tokens.map((token, at) => [token, tokens[at - 1] ?? 0]))];
      }),
    );
    this.names = [...this.keys.keys, ...this.#locks.keys()];
    this.acts = operations.flatMap((operation, at) =>
      this.values.numbering(operation.line, () => this.#actsOf(operation, parts[at] ?? [])),
    );
  }

  /** Converts the entries of a response to key and value numbers. */
  known(entries: readonly SeenEntry[] = []): KnownEntry[] {
    return entries.map((seen) => {
      const value = seen.value === undefined ? undefined : this.values.of(seen.value);
      return { key: this.keys.of(seen.key), value, seen };
    });
  }

  #actsOf(operation: Operation, parts: readonly SeenStep[]): Act[] {
    const { op, outcome, invokedAt, completedAt, invocation, completion } = operation;
    const steps = this.#translate(operation, parts);
    if (steps === undefined) return [];
    const act: Act = {
      operation,
      steps,
      revision: invocation.revision ?? completion?.revision,
      isPast: op === 'watch' || typeof invocation.revision === 'number',
      isOptional: outcome === 'info' && op !== 'unlock',
      invokedAt,
      returnedAt: outcome === 'info' ? undefined : completedAt,
    };
    if (outcome === 'fail') return [act];
    const current = completion?.revision;
    // A read of an earlier revision may also report the current one, which it then observed.
    if (current !== undefined && current !== act.revision) {
      return [act, { ...act, steps: [], revision: current, isPast: false }];
    }
    const onlyDeletes =
      !certainlyWrites(act) &&
      steps.some((step) => step.kind === 'delete' && step.seen === undefined);
    if (onlyDeletes && completion?.isSettled && act.revision !== undefined) {
      return [{ ...act, revision: undefined, endsAt: act.revision }];
    }
    const expiries = parts.flatMap((part): Act[] => {
      if (part.op !== 'set' || !part.ttlMs) return [];
      const end = {
        steps: [this.#revoke(part.leaseId ?? '')],
        revision: undefined,
        isExpiry: true,
      };
      const from = later(invokedAt, part.ttlMs);
      return [{ ...act, ...end, isOptional: true, invokedAt: from, returnedAt: undefined }];
    });
    return [act, ...expiries];
  }

  /** Returns the model steps of an operation, or `undefined` if it reveals and changes nothing. */
  #translate(operation: Operation, parts: readonly SeenStep[]): readonly Step[] | undefined {
    const { op, outcome, error, completion } = operation;
    const isOk = outcome === 'ok';
    if (op === 'watch') return isOk ? [] : undefined;
    if (op === 'entries' || op === 'count')
      return isOk ? [this.#rangeReadStep(operation)] : undefined;
    if (op === 'ttl') return isOk ? [this.#timeLeft(operation)] : undefined;
    if (op === 'lock' || op === 'unlock') return this.#lockSteps(operation);
    if (op === 'revoke') return outcome === 'fail' ? undefined : [this.#revoke(operation.key)];
    const conditions = this.#conditionsOf(operation, parts);
    if (outcome === 'fail') {
      if (error !== precondition) return undefined;
      const found = this.known(completion?.entries).map((entry): Step => {
        const span = { first: entry.key, end: entry.key + 1 };
        return entriesStep(span, entry.value === absent ? [] : [entry]);
      });
      return [{ kind: 'refuse', conditions }, ...found];
    }
    const steps = parts.flatMap((part, at) => this.#stepOf(part, resultOf(operation, at)));
    if (!isOk && parts.every((part) => part.op === 'check' || isRead(part))) return undefined;
    if (operation.invocation.isInteractive) steps.push({ kind: 'merge' });
    return [...conditions.map((condition): Step => ({ kind: 'check', condition })), ...steps];
  }

  /** Translates an `entries` or `count` operation that is not part of a transaction. */
  #rangeReadStep({ op, result, invocation, completion }: Operation): Step {
    const span = this.keys.spanOf(invocation.range ?? {});
    if (op === 'count') return { kind: 'count', span, seen: result as number };
    const { limit, reverse } = invocation;
    const step = entriesStep(span, this.known(completion?.entries));
    return { ...step, limit: limit ?? Number.POSITIVE_INFINITY, isReverse: reverse === true };
  }

  #timeLeft({ key, result, invokedAt, completedAt = invokedAt }: Operation): Step {
    const seen = result as number | null;
    return { kind: 'ttl', key: this.keys.of(key), seen, atMs: msOf(completedAt) };
  }

  #revoke(leaseId: string): Step {
    return { kind: 'revoke', leaseId, keys: this.#leased.get(leaseId) ?? [] };
  }

  #conditionsOf(
    { op, key, expected, invocation }: Operation,
    parts: readonly SeenStep[],
  ): Condition[] {
    const { ifRevision, ifPresent, ifAbsent } = invocation;
    const conditions: Condition[] = parts.flatMap((part) => {
      if (!('key' in part)) return [];
      return conditionsOfStep(part).map((one) => ({ key: this.keys.of(part.key), ...one }));
    });
    for (const [at, part] of parts.entries()) {
      if (part.op !== 'set' || !part.keepTtl) continue;
      // `keepTtl` requires a key that exists, or that an earlier step creates.
      const isCreated = parts
        .slice(0, at)
        .some((one) => (one.op === 'set' || one.op === 'increment') && one.key === part.key);
      if (!isCreated) conditions.push({ key: this.keys.of(part.key), has: 'value' });
    }
    const own = this.keys.of(key);
    if (op === 'cas' || ifAbsent) conditions.push({ key: own, value: this.values.of(expected) });
    if (op === 'expire' || ifPresent) conditions.push({ key: own, has: 'value' });
    if (op === 'persist') conditions.push({ key: own, has: 'end' });
    if (ifRevision !== undefined) conditions.push({ key: own, revision: ifRevision });
    return conditions;
  }

  #stepOf(part: SeenStep, result: Json | undefined): Step[] {
    const key = 'key' in part ? this.keys.of(part.key) : -1;
    const seen = result === undefined ? undefined : this.values.of(result);
    switch (part.op) {
      case 'check':
        return [];
      case 'get':
        return [{ kind: 'get', key, seen }];
      case 'entries':
      case 'keys':
      case 'count':
        return result === undefined ? [] : [this.#rangeStep(part, result)];
      case 'set': {
        const value = part.value === null ? undefined : this.values.of(part.value);
        const keepsLease = part.keepTtl === true;
        return [{ kind: 'set', key, value, leaseId: part.leaseId, keepsLease }];
      }
      case 'increment':
        return [{ kind: 'increment', key, by: part.value, seen: seen || undefined }];
      case 'delete': {
        const span = 'key' in part ? { first: key, end: key + 1 } : this.keys.spanOf(part.range);
        const hasResult = typeof result === 'boolean' || typeof result === 'number';
        return [{ kind: 'delete', span, seen: hasResult ? result : undefined }];
      }
    }
  }

  /**
   * Translates a range read within a transaction. A malformed result becomes a count of -1, which
   * never matches.
   */
  #rangeStep({ op, range, limit, reverse }: RangeStep, result: Json): Step {
    const span = this.keys.spanOf(range);
    if (op === 'count')
      return { kind: 'count', span, seen: typeof result === 'number' ? result : -1 };
    const found = Array.isArray(result)
      ? result.map((one) => (op === 'keys' ? { key: one } : one))
      : undefined;
    if (!found?.every(isEntry)) return { kind: 'count', span, seen: -1 };
    const step = entriesStep(span, this.known(found));
    return { ...step, limit: limit ?? Number.POSITIVE_INFINITY, isReverse: reverse === true };
  }

  /**
   * Models a lock as a key that contains the holder's token, or the negated token after release.
   * This forces the lock to be granted in token order, and only after the previous release.
   */
  #lockSteps({ op, key: name, outcome, result, value }: Operation): readonly Step[] | undefined {
    const token = (op === 'lock' ? result : value) as number;
    const before = this.#locks.get(name)?.get(token);
    if (before === undefined || outcome === 'fail') return undefined;
    const key = this.names.indexOf(name, this.keys.keys.length);
    const [from, to] = op === 'lock' ? [-before, token] : [token, -token];
    const expected = from === 0 ? absent : this.values.of(from);
    return [
      { kind: 'check', condition: { key, value: expected } },
      { kind: 'set', key, value: this.values.of(to), leaseId: undefined },
    ];
  }
}

type SetStep = Extract<SeenStep, { readonly op: 'set' }>;
type RangeStep = Extract<SeenStep, { readonly op: 'entries' | 'keys' | 'count' }>;

/**
 * Returns the key reads and writes that make up an operation, in the order in which they take
 * effect. A set with a TTL gets its own synthetic lease. A set of null keeps the current value.
 */
function partsOf({
  op,
  key,
  value = null,
  expected,
  invocation,
  invokedAt,
  line,
}: Operation): readonly SeenStep[] {
  const { leaseId, ttlMs, keepTtl, steps = [] } = invocation;
  const leased = (step: SeenStep, at = 0): SeenStep => {
    if (step.op !== 'set' || !step.ttlMs) return step;
    const times = { ttlMs: step.ttlMs, fromMs: msOf(invokedAt) };
    return { ...step, leaseId: ttlLease(`${line} ${at}`, times) };
  };
  const set = leased({ op: 'set', key, value, leaseId, ttlMs, keepTtl });
  switch (op) {
    case 'get':
    case 'ttl':
      return [{ op: 'get', key }];
    case 'delete':
      return [{ op, key }];
    case 'set':
      return [set];
    case 'expire':
      return [leased({ op: 'set', key, value: null, ttlMs })];
    case 'persist':
      return [{ op: 'set', key, value: null }];
    case 'cas':
      if (value !== null) return [set];
      // A cas from absent to absent changes nothing, so it is only a read.
      return [expected === null ? { op: 'get', key } : { op: 'delete', key }];
    case 'increment':
      return [{ op, key, value: value as number }];
    case 'transaction':
      return steps.map(leased);
    default:
      return [];
  }
}

/**
 * Returns the result of the operation's part at index `at`, or `undefined` if none was reported.
 */
function resultOf({ op, result, completion }: Operation, at: number): Json | undefined {
  return op === 'transaction' ? completion?.results?.[at] : result;
}

function entriesStep(
  span: KeyNumbers,
  seen: readonly KnownEntry[],
): Step & { readonly kind: 'entries' } {
  return { kind: 'entries', span, limit: Number.POSITIVE_INFINITY, isReverse: false, seen };
}

function msOf(time: Nanoseconds): number {
  return Number(time) / 1e6;
}

/** Adds `ms` milliseconds to a time in nanoseconds. */
function later(time: Nanoseconds, ms: number): Nanoseconds {
  return typeof time === 'bigint' ? time + BigInt(Math.ceil(ms * 1e6)) : time + ms * 1e6;
}
