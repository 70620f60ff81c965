/**
 * Provides an in-memory store that is either correct or has one chosen defect, for testing that the
 * workloads and the checker detect that defect.
 */

import { isDeepStrictEqual } from 'node:util';
import { deletion } from '../../../src/api/basic-store.ts';
import type {
  Atomic,
  CallOptions,
  DeleteResult,
  KeyRange,
  RangeOptions,
  ReadOptions,
  RevisionChanges,
  SetOptions,
  Store,
  StoreEntry,
  Transaction,
  Value,
  WriteOptions,
  WriteResult,
} from '../../../src/api/store.ts';
import { noTtlToKeep } from '../../../src/api/store-errors.ts';
import { isRaftError, RaftError, type Settled } from '../../../src/base/errors.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { SeenEntry, SeenRange, SeenStep } from '../../../src/lab/check/fields.ts';
import type { Json } from '../../../src/lab/check/json.ts';
import { isIn, ReferenceStore } from '../check/reference-store.ts';
import type { HurriedClock } from './hurried-clock.ts';

export const defects = [
  'stale read',
  'lost update',
  'dirty cas',
  'duplicate apply',
  'ghost of a refused write',
  'half a transaction',
  'half a range delete',
  'gap in a watch',
  'early end of a key',
  'second holder of a lock',
  'settled as done, but lost',
  'settled as not done, but done',
  'settled with another revision',
  'commit of a transaction that threw',
  'outcome of an abort reason',
  'named write done again',
  'idempotency key forgotten',
  'another write under a used key',
  'fence ignored',
  'phantom',
  'own write unseen',
  'TTL not kept',
  'absent key set',
  'prefix ignored beside bounds',
] as const;
export type Defect = (typeof defects)[number];

export interface FaultyStoreOptions {
  readonly clock: HurriedClock;
  readonly prng: Prng;
  /** The defect, which occurs intermittently. By default there is none. */
  readonly defect?: Defect | undefined;
  /** The fraction of writes that fail with the outcome `unknown`, whether applied or not. */
  readonly unknownRate?: number;
}

export function faultyStore(options: FaultyStoreOptions): Store {
  return new FaultyStore(options) as unknown as Store;
}

/** The methods that workloads use. */
class FaultyStore {
  readonly #clock: HurriedClock;
  readonly #prng: Prng;
  readonly #defect: Defect | undefined;
  readonly #unknownRate: number;
  readonly #entries = new ReferenceStore(true);
  readonly #formers = new Map<string, Json>();
  /** The token of each lock that is held. */
  readonly #held = new Map<string, number>();
  /** The expiry time of each TTL, by lease. */
  readonly #ends = new Map<string, number>();
  /** The first response to each named write, and the content of that write. */
  readonly #responses = new Map<string, { write: string; result: unknown }>();
  /** The waiters to wake after each change. */
  #watchers: (() => void)[] = [];
  #names = 0;

  constructor({ clock, prng, defect, unknownRate = 0.05 }: FaultyStoreOptions) {
    this.#clock = clock;
    this.#prng = prng;
    this.#defect = defect;
    this.#unknownRate = unknownRate;
  }

  peek(key: string): Value | undefined {
    if (this.#prng.chance(0.1)) throw new RaftError('RAFT_TRY_GET', 'no leader');
    return this.#valueOf(key);
  }

  get(key: string): Promise<Value | undefined> {
    return this.#around(() => this.#valueOf(key));
  }

  set(key: string, value: Json, options: SetOptions = {}): Promise<WriteResult> {
    const write = () => {
      const isRefused = options.ifPresent && !this.#entries.entry(key);
      if (isRefused && !this.#shows('absent key set', 0.5)) return this.#refusal();
      return this.#write([{ op: 'set', key, value, ...options }]);
    };
    return this.#around(write, options, ['set', key, value]);
  }

  async expire(key: string, ttlMs: number | undefined, options: WriteOptions): Promise<boolean> {
    const write = () => {
      const { value, leaseId } = this.#entries.entry(key) ?? {};
      if (value === undefined || !(ttlMs ?? leaseId)) return this.#refusal();
      return this.#write([{ op: 'set', key, value, ttlMs }]);
    };
    return (await this.#around(write, options, ['expire', key])).succeeded;
  }

  persist(key: string, options: WriteOptions): Promise<boolean> {
    return this.expire(key, undefined, options);
  }

  ttl(key: string): Promise<number | undefined> {
    return this.#around(() => {
      const entry = this.#entries.entry(key);
      const endMs = this.#ends.get(entry?.leaseId) ?? Number.POSITIVE_INFINITY;
      return entry && Math.max(0, endMs - this.#clock.nowMs());
    });
  }

  setMany(entries: [string, Json][], options: WriteOptions): Promise<WriteResult> {
    const steps = Array.from(new Map(entries), ([key, value]) => ({ op: 'set', key, value }));
    return this.#around(() => this.#write(steps as SeenStep[]), options);
  }

  delete(target: string | SeenRange, options: WriteOptions): Promise<DeleteResult> {
    if (typeof target === 'string') return this.deleteMany([target], options);
    return this.#around(() => this.#remove(this.#list(target).map(({ key }) => key)), options);
  }

  deleteMany(keys: string[], options: WriteOptions): Promise<DeleteResult> {
    return this.#around(
      () => this.#remove(keys.filter((key) => this.#entries.entry(key))),
      options,
    );
  }

  count(range: SeenRange): Promise<number> {
    return this.#around(() => this.#list(range).length);
  }

  cas(
    key: string,
    expected: Json | undefined,
    value: Json | typeof deletion,
    options: WriteOptions,
  ): Promise<WriteResult> {
    return this.#around(() => {
      const found = this.#entries.entry(key)?.value;
      const isMatch = JSON.stringify(found) === JSON.stringify(expected);
      if (!isMatch && !this.#shows('dirty cas')) return this.#refusal();
      return this.#write([
        value === deletion ? { op: 'delete', key } : { op: 'set', key, value, ...options },
      ]);
    }, options);
  }

  increment(key: string, value: number, options: WriteOptions): Promise<number> {
    return this.#around(() => {
      const before = Number(this.#entries.entry(key)?.value ?? 0);
      this.#write([{ op: 'increment', key, value }]);
      return before + value;
    }, options);
  }

  async *entries(range: SeenRange, { revision }: ReadOptions = {}): AsyncGenerator<StoreEntry> {
    const entries = await this.#around(() => this.#list(range, revision));
    yield* entries as unknown as StoreEntry[];
  }

  getMany(keys: string[], { revision }: ReadOptions = {}): Promise<(Value | undefined)[]> {
    return this.#around(() => {
      return keys.map((key) => this.#entries.list({ gte: key, lte: key }, revision)[0]?.value);
    });
  }

  atomic(): Pick<Atomic, 'check' | 'set' | 'delete' | 'increment' | 'commit'> {
    const steps: SeenStep[] = [];
    const write = {
      check: ({ key, revision = 0 }: { key: string; revision?: number }) =>
        add('check', { key, revision }),
      set: (key: string, value: Json, expiry: object) => add('set', { key, value, ...expiry }),
      delete: (key: string) => add('delete', { key }),
      increment: (key: string, value = 1) => add('increment', { key, value }),
      commit: (options: WriteOptions) => {
        return this.#around(() => {
          const result = this.#write(steps);
          return { ...result, leavesKey: !result.succeeded };
        }, options);
      },
    };
    const add = (op: SeenStep['op'], fields: object): typeof write => {
      steps.push({ op, ...fields } as SeenStep);
      return write;
    };
    return write as unknown as Atomic;
  }

  /** Runs the callback on a copy of the store, and commits if no key has changed meanwhile. */
  async transaction<T>(run: (tx: Transaction) => Promise<T>, options: CallOptions): Promise<T> {
    for (;;) {
      const all = this.#entries.list({});
      const copy = new ReferenceStore(false);
      copy.commit(all.map((entry) => ({ op: 'set', ...entry })));
      const written = new Set<string>();
      const write = (step: SeenStep & { key: string }): void => {
        written.add(step.key);
        if (!copy.commit([this.#leased(step)]).succeeded) throw noTtlToKeep(step.key);
      };
      const read: SeenRange[] = [];
      const list = ({ limit, reverse, ...range }: SeenRange & RangeOptions) => {
        read.push(range);
        const found = (this.#shows('own write unseen', 0.5) ? this.#entries : copy).list(range);
        return (reverse ? found.reverse() : found).slice(0, limit);
      };
      const stepsOf = (): SeenStep[] =>
        Array.from(written, (key) => ({
          op: copy.entry(key) ? 'set' : 'delete',
          key,
          ...copy.entry(key),
        }));
      const results = await run({
        get: async (key: string) => list({ gte: key, lte: key })[0]?.value,
        entries: list,
        keys: (range: SeenRange) => list(range).map(({ key }) => key),
        count: async (range: SeenRange) => list(range).length,
        set: (key: string, value: Json, expiry: object) =>
          write({ op: 'set', key, value, ...expiry }),
        increment: (key: string, value: number) => write({ op: 'increment', key, value }),
        delete: (key: string) => write({ op: 'delete', key }),
      } as unknown as Transaction).catch((error: unknown) => {
        if (this.#shows('commit of a transaction that threw')) this.#write(stepsOf());
        throw isRaftError(error) ? failed('rejected') : error;
      });
      const isUsed = ({ key }: SeenEntry) =>
        written.has(key) || read.some((range) => isIn(range, key));
      const commit = () => {
        const isOld = ({ key }: SeenEntry) =>
          written.has(key) || all.some((one) => one.key === key);
        const now = this.#entries
          .list({})
          .filter((one) => this.#defect !== 'phantom' || isOld(one));
        if (!isDeepStrictEqual(now.filter(isUsed), all.filter(isUsed))) return this.#refusal(true);
        return { ...this.#write(stepsOf()), results };
      };
      const done = await this.#around(commit, options);
      if (done.succeeded) return done.results;
    }
  }

  watch(range: KeyRange, { since }: { readonly since?: number }): AsyncIterator<RevisionChanges> {
    let seen = since ?? this.#entries.revision;
    let isOver = false;
    const done = { done: true, value: undefined } as const;
    return {
      next: async () => {
        while (!isOver) {
          const found = this.#entries.log.find(({ revision, entries }) => {
            return revision > seen && entries.some(({ key }) => isIn(range as SeenRange, key));
          });
          if (found === undefined) {
            await new Promise<void>((resolve) => this.#watchers.push(resolve));
            continue;
          }
          seen = found.revision;
          if (this.#shows('gap in a watch')) continue;
          const changes = found.entries.filter(({ key }) => isIn(range as SeenRange, key));
          return { value: { revision: seen, changes: changes.map(changeOf) } as RevisionChanges };
        }
        return done;
      },
      return: async () => {
        isOver = true;
        this.#wake();
        return done;
      },
    };
  }

  async lease(): Promise<object> {
    this.#names += 1;
    const id = `lease ${this.#names}`;
    return { id, close: () => this.#around(() => this.#revoke(id)) };
  }

  async lock(name: string, { timeoutMs = 0 }): Promise<object> {
    const endMs = this.#clock.nowMs() + timeoutMs;
    while (this.#held.has(name) && !this.#shows('second holder of a lock')) {
      await this.#clock.after(1);
      if (this.#clock.nowMs() > endMs) throw failed('rejected');
    }
    this.#names += 1;
    const token = this.#names;
    this.#held.set(name, token);
    return { name, token, release: () => this.breakLock(name, { token }) };
  }

  async breakLock(name: string, { token }: { readonly token: number }): Promise<boolean> {
    return this.#held.get(name) === token && this.#held.delete(name);
  }

  #shows(name: Defect, rate = 0.05): boolean {
    return name === this.#defect && this.#prng.chance(rate);
  }

  #list({ prefix, ...bounds }: SeenRange, revision?: number): SeenEntry[] {
    const isIgnored =
      Object.keys(bounds).length > 0 && this.#shows('prefix ignored beside bounds', 1);
    return this.#entries.list(isIgnored ? bounds : { prefix, ...bounds }, revision);
  }

  #remove(keys: readonly string[]): DeleteResult {
    const steps = keys.map((key) => ({ op: 'delete', key }) as const);
    const deleted = steps.length;
    if (deleted > 1 && this.#shows('half a range delete')) this.#again(5, steps.splice(1));
    return { ...this.#write(steps), deleted, existed: deleted > 0 };
  }

  /** With `leavesKey`, the next call with the same idempotency key is not treated as a retry. */
  #refusal(leavesKey = false): WriteResult {
    return { ...this.#write([]), succeeded: false, leavesKey };
  }

  /** Implements a TTL as a lease that expires automatically. */
  #leased(step: SeenStep): SeenStep {
    if (step.op !== 'set') return step;
    if (step.keepTtl && this.#shows('TTL not kept', 1)) return { ...step, keepTtl: false };
    if (!step.ttlMs) return step;
    this.#names += 1;
    const leaseId = `ttl ${this.#names}`;
    const lastsMs = this.#shows('early end of a key') ? 0 : step.ttlMs + 10;
    this.#ends.set(leaseId, this.#clock.nowMs() + lastsMs);
    // A later expiry would advance the clock after the run has finished.
    if (lastsMs < 1_000) void this.#clock.after(lastsMs).then(() => this.#revoke(leaseId));
    return { ...step, leaseId };
  }

  #valueOf(key: string): Value | undefined {
    const value = this.#entries.entry(key)?.value;
    return this.#shows('stale read') ? this.#formers.get(key) : value;
  }

  #write(asked: readonly SeenStep[]): WriteResult {
    const steps = asked.map((step) => this.#leased(step));
    const writes = steps.filter(({ op }) => op !== 'check');
    for (const step of writes) {
      if ('key' in step) this.#formers.set(step.key, this.#entries.entry(step.key)?.value ?? null);
    }
    const isHalf = writes.length > 1 && this.#shows('half a transaction');
    const done = this.#entries.commit(
      this.#shows('lost update') ? [] : isHalf ? steps.slice(0, -1) : steps,
    );
    if (isHalf && done.succeeded) this.#again(5, steps.slice(-1));
    if (done.succeeded && this.#shows('duplicate apply')) this.#again(20, writes);
    this.#wake();
    return { ...done, index: done.revision };
  }

  #again(delayMs: number, steps: readonly SeenStep[]): void {
    void this.#clock.after(delayMs).then(() => {
      this.#entries.commit(steps);
      this.#wake();
    });
  }

  #revoke(leaseId: string): void {
    this.#entries.revoke(leaseId);
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#watchers.splice(0)) wake();
  }

  /** Runs a call with a delay before and after the moment at which it takes effect. */
  async #around<T>(
    effect: () => T,
    { once, lock, signal }: WriteOptions = {},
    args: Json = null,
  ): Promise<T> {
    const name = once?.session ?? once?.key;
    await this.#clock.after(this.#prng.next() * 5);
    const isUnknown = this.#prng.chance(this.#unknownRate);
    if (isUnknown && this.#prng.chance(0.5)) throw this.#inDoubt(name, undefined);
    if (this.#prng.chance(0.05)) {
      if (this.#defect?.startsWith('ghost') && this.#prng.chance(0.5)) effect();
      throw failed('rejected');
    }
    if (lock && this.#held.get(lock.name) !== lock.token && this.#defect !== 'fence ignored') {
      throw new RaftError('RAFT_LEASE_ENDED', 'lost', { details: { outcome: 'rejected' } });
    }
    const forgets = once?.key
      ? this.#shows('idempotency key forgotten', 0.5)
      : this.#shows('named write done again');
    const first = forgets ? undefined : this.#responses.get(name);
    const write = JSON.stringify([args, once?.fingerprint]);
    if (first && first.write !== write && this.#defect !== 'another write under a used key') {
      throw new RaftError('RAFT_INVALID_OPTION', 'used', { details: { outcome: 'rejected' } });
    }
    const isKnown = first !== undefined;
    if (isKnown) once.onRepeat?.();
    const result = isKnown ? (first.result as T) : effect();
    if (name && !isKnown && !Object(result).leavesKey) this.#responses.set(name, { write, result });
    // An increment does not return its revision.
    const { succeeded = true, revision = isKnown ? undefined : this.#entries.revision } =
      Object(result);
    await this.#clock.after(this.#prng.next() * 5);
    if (signal?.aborted) {
      if (!isRaftError(signal.reason) || this.#defect === 'outcome of an abort reason')
        throw signal.reason;
    } else if (!isUnknown) return result;
    throw this.#inDoubt(name, succeeded ? { done: true, revision } : undefined);
  }

  /** `settle()` finds the outcome on the first call, on a later call, or never. */
  #inDoubt(name: string | undefined, done: Settled | undefined): RaftError {
    const isForgotten = this.#prng.chance(0.3) || (name !== undefined && done === undefined);
    return failed('unknown', async () => {
      await this.#clock.after(this.#prng.next() * 5);
      if (isForgotten || this.#prng.chance(0.3)) throw failed('unknown');
      const lies = (defect: Defect): boolean => defect === this.#defect && this.#prng.chance(0.5);
      const { revision } = this.#entries;
      if (done === undefined && lies('settled as done, but lost')) return { done: true, revision };
      if (done && lies('settled with another revision')) return { done: true, revision };
      if (done && !lies('settled as not done, but done')) return done;
      return { done: false, revision: undefined };
    });
  }
}

function changeOf(entry: SeenEntry): object {
  return entry.value === null ? { type: 'delete', key: entry.key } : { type: 'set', ...entry };
}

function failed(outcome: 'rejected' | 'unknown', settle?: () => Promise<Settled>): RaftError {
  return new RaftError('RAFT_TIMEOUT', 'no answer', { details: { outcome }, settle });
}
