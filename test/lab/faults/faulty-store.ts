/** A store in the memory of one thread that is right, or wrong in one way. */

import type {
  Atomic,
  CallOptions,
  DeleteResult,
  KeyRange,
  ReadOptions,
  RevisionChanges,
  SetOptions,
  Store,
  StoreEntry,
  Transaction,
  Value,
  WriteOptions,
  WriteResult,
} from '../../../src/api/store.js';
import { isRaftError, RaftError, type Settled } from '../../../src/errors.js';
import type { SeenEntry, SeenRange, SeenStep } from '../../../src/lab/check/fields.js';
import type { Json } from '../../../src/lab/check/json.js';
import type { Prng } from '../../../src/prng.js';
import { isIn, ReferenceStore } from '../check/reference-store.js';
import type { HurriedClock } from './hurried-clock.js';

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
] as const;
export type Defect = (typeof defects)[number];

export interface FaultyStoreOptions {
  readonly clock: HurriedClock;
  readonly prng: Prng;
  /** Shows now and then. Default: none. */
  readonly defect?: Defect | undefined;
  /** How often a write ends as unknown, done or not. */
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
  readonly #held = new Set<string>();
  /** The first answer to each named write. */
  readonly #answers = new Map<string, unknown>();
  /** Woken after each change. */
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
    const { ttlMs, leaseId } = options;
    this.#names += 1;
    const own = ttlMs === undefined ? leaseId : `ttl ${this.#names}`;
    return this.#around(() => {
      const result = this.#write([{ op: 'set', key, value, leaseId: own }]);
      if (ttlMs !== undefined && own !== undefined) {
        const isEarly = this.#shows('early end of a key');
        void this.#clock.after(isEarly ? 0 : ttlMs + 10).then(() => this.#revoke(own));
      }
      return result;
    }, options);
  }

  setMany(entries: [string, Json][], options: WriteOptions): Promise<WriteResult> {
    const steps = Array.from(new Map(entries), ([key, value]) => ({ op: 'set', key, value }));
    return this.#around(() => this.#write(steps as SeenStep[]), options);
  }

  delete(target: string | SeenRange, options: WriteOptions): Promise<DeleteResult> {
    const range = typeof target === 'string' ? { gte: target, lte: target } : target;
    return this.#around(() => {
      const steps = this.#entries.list(range).map(({ key }) => ({ op: 'delete', key }) as const);
      const deleted = steps.length;
      if (deleted > 1 && this.#shows('half a range delete')) this.#again(5, steps.splice(1));
      return { ...this.#write(steps), deleted, existed: deleted > 0 };
    }, options);
  }

  count(range: SeenRange): Promise<number> {
    return this.#around(() => this.#entries.list(range).length);
  }

  cas(
    key: string,
    expected: Json | undefined,
    value: Json | undefined,
    options: WriteOptions,
  ): Promise<WriteResult> {
    return this.#around(() => {
      const found = this.#entries.entry(key)?.value;
      const isMatch = JSON.stringify(found) === JSON.stringify(expected);
      if (!isMatch && !this.#shows('dirty cas')) return { ...this.#write([]), succeeded: false };
      return this.#write([value === undefined ? { op: 'delete', key } : { op: 'set', key, value }]);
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
    const entries = await this.#around(() => this.#entries.list(range, revision));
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
      set: (key: string, value: Json) => add('set', { key, value }),
      delete: (key: string) => add('delete', { key }),
      increment: (key: string, value = 1) => add('increment', { key, value }),
      commit: () => this.#around(() => this.#write(steps)),
    };
    const add = (op: SeenStep['op'], fields: object): typeof write => {
      steps.push({ op, ...fields } as SeenStep);
      return write;
    };
    return write as unknown as Atomic;
  }

  async transaction<T>(run: (tx: Transaction) => Promise<T>, options: CallOptions): Promise<T> {
    for (;;) {
      const steps: SeenStep[] = [];
      const result = await run({
        get: async (key: string) => {
          const { value, revision = 0 } = this.#entries.entry(key) ?? {};
          steps.push({ op: 'check', key, revision });
          return value;
        },
        set: (key: string, value: Json) => steps.push({ op: 'set', key, value }),
        delete: (key: string) => steps.push({ op: 'delete', key }),
      } as unknown as Transaction).catch((error: unknown) => {
        if (this.#shows('commit of a transaction that threw')) this.#write(steps);
        throw isRaftError(error) ? failed('rejected') : error;
      });
      if ((await this.#around(() => this.#write(steps), options)).succeeded) return result;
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
    this.#held.add(name);
    this.#names += 1;
    return { token: this.#names, release: async () => this.#held.delete(name) };
  }

  #shows(name: Defect): boolean {
    return name === this.#defect && this.#prng.chance(0.05);
  }

  #valueOf(key: string): Value | undefined {
    const value = this.#entries.entry(key)?.value;
    return this.#shows('stale read') ? this.#formers.get(key) : value;
  }

  #write(steps: readonly SeenStep[]): WriteResult {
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

  /** Before and after the moment at which a call takes effect. */
  async #around<T>(effect: () => T, { once, signal }: WriteOptions = {}): Promise<T> {
    const name = once?.session;
    await this.#clock.after(this.#prng.next() * 5);
    const isUnknown = this.#prng.chance(this.#unknownRate);
    if (isUnknown && this.#prng.chance(0.5)) throw this.#inDoubt(name, undefined);
    if (this.#prng.chance(0.05)) {
      if (this.#defect?.startsWith('ghost') && this.#prng.chance(0.5)) effect();
      throw failed('rejected');
    }
    const isKnown =
      name !== undefined && this.#answers.has(name) && !this.#shows('named write done again');
    const result = isKnown ? (this.#answers.get(name) as T) : effect();
    if (name !== undefined) this.#answers.set(name, result);
    // An increment does not answer with its revision.
    const { succeeded = true, revision = isKnown ? undefined : this.#entries.revision } =
      Object(result);
    await this.#clock.after(this.#prng.next() * 5);
    if (signal?.aborted) {
      if (!isRaftError(signal.reason) || this.#defect === 'outcome of an abort reason')
        throw signal.reason;
    } else if (!isUnknown) return result;
    throw this.#inDoubt(name, succeeded ? { done: true, revision } : undefined);
  }

  /** Some errors can find out what happened, some only at a later try, and some never. */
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
