/**
 * Defines, as simply as possible, what each store call does to the keys. `model.ts` adds time and
 * faults.
 */
import { isDeepStrictEqual } from 'node:util';
import type { StoreEntry } from '../../../src/api/store.ts';
import type { Call } from '../dice.ts';

export type Keys = ReadonlyMap<string, StoreEntry>;

/** How a key expires. `kept` means the same way as before the call. */
export type End = { ttlMs: number } | { leaseId: string } | 'kept' | undefined;

export function isIn(key: string, target): boolean {
  if (typeof target === 'string') return key === target;
  const { prefix = '', gt, gte, lt, lte } = target;
  return key.startsWith(prefix) && !(key <= gt || key < gte || key >= lt || key > lte);
}

/** What a store is free to decide. */
export interface Choices {
  /** A move may take fewer keys than its limit. */
  readonly movedMax?: number;
  /** A transaction need not notice a wrong increment if it then replaces the value. */
  readonly addsLate?: boolean;
  /** `keepTtl` on a missing key may be reported last, after a wrong increment or a thrown error. */
  readonly keepsLate?: boolean;
}

export function choicesOf({ method, steps = [] }: Call): Choices[] {
  const stepOf = (name: string) => steps.find((step) => step.method === name);
  let choices: Choices[] = [{}];
  if (stepOf('move')) choices = [3, 2, 1].map((movedMax) => ({ movedMax }));
  else if (method === 'transaction' && stepOf('increment')) choices.push({ addsLate: true });
  const keeps = steps.some(({ options }) => options?.keepTtl);
  return keeps ? [...choices, ...choices.map((one) => ({ ...one, keepsLate: true }))] : choices;
}

/** The keys as one call sees them, with its own writes. */
export class Draft {
  /** The call's writes. `undefined` is a delete, and `from` is the key whose expiry is `kept`. */
  readonly writes = new Map<string, { value: unknown; end: End; from: string } | undefined>();
  readonly before: Keys;
  /** Whether a write had `keepTtl` although its key was missing. */
  keepsNothing = false;
  readonly #choices: Choices;

  constructor(before: Keys, choices: Choices = {}) {
    this.before = before;
    this.#choices = choices;
  }

  has(key: string): boolean {
    return (this.writes.has(key) ? this.writes : this.before).get(key) !== undefined;
  }

  get(key: string): unknown {
    const value = (this.writes.has(key) ? this.writes : this.before).get(key)?.value;
    if (Number.isNaN(value)) throw 'RAFT_NOT_A_NUMBER';
    return value;
  }

  /** A key that the call has written has no revision yet. */
  entry(key: string): StoreEntry | undefined {
    const [stored, write] = [this.before.get(key), this.writes.get(key)];
    if (!write) return this.has(key) ? stored : undefined;
    const { version = 0, createRevision = 0 } = stored ?? {};
    const leaseId = write.end === 'kept' ? stored?.leaseId : write.end?.leaseId;
    return {
      key,
      value: this.get(key),
      version: version + 1,
      createRevision,
      revision: 0,
      leaseId,
    };
  }

  /** Whether a key has a TTL or a lease. */
  expires(key: string): boolean {
    return this.entry(key)?.leaseId !== undefined || this.writes.get(key)?.end?.ttlMs !== undefined;
  }

  keys(range, { limit = Infinity, reverse = false } = {}): string[] {
    const all = [...new Set([...this.before.keys(), ...this.writes.keys()])].sort();
    const found = all.filter((key) => isIn(key, range) && this.has(key));
    return (reverse ? found.reverse() : found).slice(0, limit);
  }

  set(key: string, value: unknown, { ttlMs, leaseId, keepTtl } = {}): void {
    if (keepTtl && !this.has(key)) this.keepsNothing = true;
    if (this.keepsNothing && !this.keepsLate) throw 'RAFT_INVALID_OPTION';
    const kept = this.writes.has(key) ? this.writes.get(key)?.end : 'kept';
    if (keepTtl && this.writes.has(key) && !this.has(key)) throw 'RAFT_INVALID_OPTION';
    const end = ttlMs ? { ttlMs } : leaseId ? { leaseId } : keepTtl ? kept : undefined;
    this.writes.set(key, { value, end, from: key });
  }

  delete(target): number {
    const found = this.keys(target);
    for (const key of found) {
      if (this.before.has(key)) this.writes.set(key, undefined);
      else this.writes.delete(key);
    }
    return found.length;
  }

  increment(key: string, by = 1, { ttlMs } = {}): number {
    const old = (this.writes.has(key) ? this.writes : this.before).get(key)?.value;
    const sum = typeof (old ?? 0) === 'number' ? (old ?? 0) + by : NaN;
    this.set(key, sum, old === undefined ? { ttlMs } : { keepTtl: true });
    return this.#choices.addsLate ? sum : this.get(key);
  }

  /** `moved` has the new keys. */
  move({ prefix, limit }, to: string): { moved: string[]; hasMore: boolean } {
    const { movedMax } = this.#choices;
    const seen = this.keys({ prefix });
    const moved = seen.slice(0, Math.min(limit, movedMax)).map((from) => {
      const key = to + from.slice(prefix.length);
      this.writes.set(key, { value: this.get(from), end: 'kept', from });
      this.delete(from);
      return key;
    });
    return { moved, hasMore: this.keys({ prefix }).length > 0 };
  }

  get keepsLate(): boolean {
    return this.#choices.keepsLate === true;
  }

  holds({ key, revision = 0 }): boolean {
    return (this.before.get(key)?.revision ?? 0) === revision;
  }

  failed(key: string): object {
    const entry = this.before.get(key);
    return { succeeded: false, ...(entry && { entry }) };
  }
}

const succeeded = { succeeded: true };
const deletion = (deleted: number) => ({ ...succeeded, deleted, existed: deleted > 0 });

/** Each returns the result without `revision` and `index`, or throws the code of the error. */
const rules = {
  get: (draft, [key]) => draft.get(key),
  peek: (draft, [key]) => draft.get(key),
  has: (draft, [key]) => draft.get(key) !== undefined,
  entry: (draft, [key]) => draft.entry(key),
  getMany: (draft, [keys]) => keys.map((key) => draft.get(key)),
  entries: (draft, [range], options) =>
    draft.keys(range, options).map((key) => draft.before.get(key)),
  keys: (draft, [range], options) => draft.keys(range, options),
  count: (draft, [range], options) => draft.keys(range, options).length,

  set(draft, [key, value], options) {
    const { ifAbsent, ifPresent, ifRevision: revision = ifAbsent ? 0 : undefined } = options;
    if (options.keepTtl && revision === 0) throw 'RAFT_INVALID_OPTION';
    if ((ifPresent || options.keepTtl) && !draft.before.has(key)) return draft.failed(key);
    if (revision !== undefined && !draft.holds({ key, revision })) return draft.failed(key);
    draft.set(key, value, options);
    return succeeded;
  },
  setMany(draft, [pairs], options) {
    if (options.keepTtl && pairs.some(([key]) => !draft.has(key))) return { succeeded: false };
    for (const [key, value] of pairs) draft.set(key, value, options);
    return succeeded;
  },
  cas(draft, [key, expected, value], options) {
    if (options.keepTtl && expected === undefined && value !== undefined)
      throw 'RAFT_INVALID_OPTION';
    if (!isDeepStrictEqual(draft.get(key), expected)) return draft.failed(key);
    if (value === undefined) draft.delete(key);
    else draft.set(key, value, options);
    return succeeded;
  },
  delete(draft, [key], { ifRevision: revision }) {
    if (revision === undefined || draft.holds({ key, revision }))
      return deletion(draft.delete(key));
    return { ...deletion(0), ...draft.failed(key) };
  },
  deleteMany: (draft, [keys]) => deletion(keys.reduce((sum, key) => sum + draft.delete(key), 0)),
  increment: (draft, [key, by], options) => draft.increment(key, by, options),
  expire(draft, [key, ttlMs]) {
    if (draft.has(key)) draft.set(key, draft.get(key), { ttlMs });
    return draft.has(key);
  },
  persist(draft, [key]) {
    const hasEnd = draft.expires(key);
    if (hasEnd) draft.set(key, draft.get(key));
    return hasEnd;
  },

  atomic(draft, _args, _options, steps) {
    const checks = steps.filter(({ method }) => method === 'check').map(({ args }) => args[0]);
    const hasMove = steps.some(({ method }) => method === 'move');
    const kept = steps.filter(({ options }) => options?.keepTtl).map(({ args }) => args[0]);
    if (checks.some(({ key, revision }) => !revision && kept.includes(key)))
      throw 'RAFT_INVALID_OPTION';
    if (draft.keepsLate && checks.every((check) => draft.holds(check))) {
      for (const { method, args } of steps)
        if (method === 'increment') new Draft(draft.before).increment(...args);
    }
    if (!checks.every((check) => draft.holds(check)) || !kept.every((key) => draft.has(key))) {
      const entries = checks.map(({ key }) => draft.before.get(key));
      return { succeeded: false, entries, ...(hasMove && { moved: [], hasMore: false }) };
    }
    const writes = steps.filter(({ method }) => method !== 'check');
    const results = writes.map(({ method, args, options }) => draft[method](...args, options));
    return { ...succeeded, ...results.find((result) => result?.moved) };
  },
  transaction: (draft, _args, _options, steps) =>
    steps.map(({ method, args, options }) => {
      if (method === 'throw') throw 'thrown';
      if (method === 'entries')
        return draft.keys(...args, options).map((key) => [key, draft.get(key)]);
      if (method === 'missingAwait') throw 'RAFT_INVALID_OPTION';
      // These two steps report whether their call was refused.
      if (method === 'withoutTx' || method === 'outside') return method === 'withoutTx';
      if (isRead(method) || method === 'expire' || method === 'persist')
        return rules[method](draft, args, options);
      if (method === 'deleteMany') return void rules.deleteMany(draft, args);
      if (method === 'setMany')
        return void args[0].map(([key, value]) => draft.set(key, value, options));
      if (method === 'deleteRange') return void draft.delete(...args);
      return void draft[method](...args, options);
    }),
};

export function isRead(method: string): boolean {
  return /^(?:get|peek|has|entry|getMany|entries|keys|count)$/.test(method);
}

export function isWrite(method: string): boolean {
  return method in rules && !isRead(method);
}

export function outcomeOn(draft: Draft, call: Call): { result?: unknown; code?: string } {
  try {
    const result = rules[call.method](draft, call.args, call.options ?? {}, call.steps);
    for (const key of draft.writes.keys()) draft.get(key);
    if (draft.keepsNothing) throw 'RAFT_INVALID_OPTION';
    return { result };
  } catch (code) {
    if (typeof code !== 'string') throw code;
    return { code };
  }
}

/** The keys and ranges that a call may write. */
export function targetsOf({ method, args: [first], steps }: Call): unknown[] {
  if (method === 'setMany') return first.map(([key]) => key);
  if (method === 'deleteMany') return first;
  if (!steps) return [first];
  const writes = steps.filter((step) => /^(?:set|delete|increment)$/.test(step.method));
  return writes.map(({ args }) => args[0]);
}
