/** What the operations of a history did to the store, as steps of the model. */
import { type Nanoseconds, precondition } from '../event.js';
import { isEntry, isRead, type SeenEntry, type SeenStep } from '../fields.js';
import { groupBy } from '../groups.js';
import type { Json } from '../json.js';
import type { Operation } from '../operation.js';
import { absent, Values } from '../values.js';
import { NumberedKeys } from './numbered-keys.js';
import {
  type Condition,
  type KeyNumbers,
  type KnownEntry,
  type Step,
  surelyWrites,
  ttlLease,
} from './store-model.js';

/** An operation that tells something, or that may have changed something. */
export interface Act {
  readonly operation: Operation;
  readonly steps: readonly Step[];
  /** The revision that it took or saw. */
  readonly revision: number | undefined;
  /**
   * Instead of `revision`, if nobody knows whether it took that one or only saw it: `settle()` does
   * not say whether a delete has found its key.
   */
  readonly endsAt?: number;
  /** It tells of a revision that may have been over when it began. */
  readonly isPast: boolean;
  /** Its outcome is unknown: it may have done nothing. */
  readonly isOptional: boolean;
  /** The end of the TTL of one key. */
  readonly isExpiry?: boolean;
  readonly invokedAt: Nanoseconds;
  /** `undefined`: it may take effect at any later time. */
  readonly returnedAt: Nanoseconds | undefined;
}

/** Translates operations, and numbers their keys and values. */
export class Translation {
  readonly acts: readonly Act[];
  readonly keys: NumberedKeys;
  /** What the numbers of keys stand for. Locks have theirs behind those of the keys. */
  readonly names: readonly string[];
  readonly values: Values = new Values();
  /** By lease: the keys that were ever set with it. */
  readonly #leased: ReadonlyMap<string, readonly number[]>;
  /** By name of a lock and by token: the token that was given out before it. */
  readonly #locks: ReadonlyMap<string, ReadonlyMap<number, number>>;

  constructor(operations: readonly Operation[]) {
    const parts = operations.map(partsOf);
    this.keys = new NumberedKeys([
      ...parts.flatMap((list) => list.flatMap((part) => ('key' in part ? part.key : []))),
      ...operations.flatMap(({ completion }) => (completion?.entries ?? []).map(({ key }) => key)),
    ]);
    const lent = parts.flatMap((list) => list.filter((part) => part.op === 'set' && part.leaseId));
    this.#leased = new Map(
      [...groupBy(lent as SetStep[], ({ leaseId }) => leaseId ?? '')].map(([leaseId, sets]) => {
        const keys = new Set(sets.map(({ key }) => this.keys.of(key)));
        return [leaseId, [...keys].sort((a, b) => a - b)];
      }),
    );
    const locks = operations.filter(({ op, outcome }) => op === 'lock' && outcome === 'ok');
    this.#locks = new Map(
      [...groupBy(locks, ({ key }) => key)].map(([name, group]) => {
        const tokens = group.map(({ result }) => result as number).sort((a, b) => a - b);
        return [name, new Map(tokens.map((token, at) => [token, tokens[at - 1] ?? 0]))];
      }),
    );
    this.names = [...this.keys.keys, ...this.#locks.keys()];
    this.acts = operations.flatMap((operation, at) =>
      this.values.numbering(operation.line, () => this.#actsOf(operation, parts[at] ?? [])),
    );
  }

  /** Entries as an answer shows them. */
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
      revision: invocation.revision ?? completion?.revision ?? undefined,
      isPast: op === 'watch' || typeof invocation.revision === 'number',
      isOptional: outcome === 'info' && op !== 'unlock',
      invokedAt,
      returnedAt: outcome === 'info' ? undefined : completedAt,
    };
    if (outcome === 'fail') return [act];
    const onlyDeletes =
      !surelyWrites(act) && steps.some((step) => step.kind === 'delete' && step.seen === undefined);
    if (onlyDeletes && completion?.isSettled && act.revision !== undefined) {
      return [{ ...act, revision: undefined, endsAt: act.revision }];
    }
    const ends = parts.flatMap((part): Act[] => {
      if (part.op !== 'set' || !part.ttlMs) return [];
      const end = {
        steps: [this.#revoke(part.leaseId ?? '')],
        revision: undefined,
        isExpiry: true,
      };
      const from = later(invokedAt, part.ttlMs);
      return [{ ...act, ...end, isOptional: true, invokedAt: from, returnedAt: undefined }];
    });
    return [act, ...ends];
  }

  /** `undefined` for an operation that tells nothing and changes nothing. */
  #translate(operation: Operation, parts: readonly SeenStep[]): readonly Step[] | undefined {
    const { op, outcome, error, completion } = operation;
    const isOk = outcome === 'ok';
    if (op === 'watch') return isOk ? [] : undefined;
    if (op === 'entries' || op === 'count') return isOk ? [this.#look(operation)] : undefined;
    if (op === 'ttl') return isOk ? [this.#timeLeft(operation)] : undefined;
    if (op === 'lock' || op === 'unlock') return this.#lockSteps(operation);
    if (op === 'revoke') return outcome === 'fail' ? undefined : [this.#revoke(operation.key)];
    const conditions = this.#conditionsOf(operation, parts);
    if (outcome === 'fail') {
      if (error !== precondition || conditions.length === 0) return undefined;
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

  #look({ op, result, invocation, completion }: Operation): Step {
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
    if (op === 'cas') return [{ key: this.keys.of(key), value: this.values.of(expected) }];
    const { ifRevision, ifPresent } = invocation;
    if (op === 'expire' || ifPresent) return [{ key: this.keys.of(key), has: 'value' }];
    if (op === 'persist') return [{ key: this.keys.of(key), has: 'end' }];
    if (typeof ifRevision === 'number') return [{ key: this.keys.of(key), revision: ifRevision }];
    return parts.flatMap((part) =>
      part.op === 'check' ? [{ key: this.keys.of(part.key), revision: part.revision }] : [],
    );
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
        const isTold = typeof result === 'boolean' || typeof result === 'number';
        return [{ kind: 'delete', span, seen: isTold ? result : undefined }];
      }
    }
  }

  /** A result of the wrong form becomes a count that no range has. */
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
   * A lock is a key: it has the token of its holder, and the negative token after its release. It
   * is given out in the order of the tokens.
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
 * The parts of an operation that read or write a key, in the order in which they take effect. A key
 * that is set for a limited time gets a lease of its own. A set of null keeps the value.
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
      // From absent to absent nothing changes.
      return [expected === null ? { op: 'get', key } : { op: 'delete', key }];
    case 'increment':
      return [{ op, key, value: value as number }];
    case 'transaction':
      return steps.map(leased);
    default:
      return [];
  }
}

/** What part number `at` returned; `undefined` if that was not told. */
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

/** A time in nanoseconds, some ms later. */
function later(time: Nanoseconds, ms: number): Nanoseconds {
  return typeof time === 'bigint' ? time + BigInt(Math.ceil(ms * 1e6)) : time + ms * 1e6;
}
