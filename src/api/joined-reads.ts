/**
 * Prevents lost updates when a transaction's callback reads through the store instead of `tx`
 * (`outside-calls.ts`). The callback could otherwise compute a write from a value that changes
 * before the commit. Such reads therefore _join_ the current run (attempt) of the callback: if the
 * run writes anything, its commit checks that they are unchanged, like the reads through `tx`.
 *
 * The store does not report at which revision it read a key. Each key is therefore recorded with a
 * revision that the store had already reached. If the key is unchanged from then until the commit,
 * the callback has seen its current value.
 */
import { isRaftError } from '../base/errors.js';
import { describe, optionError } from '../base/options/options.js';
import { anyKey, keyBytes, spanOf } from './key-range.js';
import type { Page, PageQuery } from './operation.js';
import { type Observation, observationOf } from './transactions/key-locks.js';
import type { RangeGuard } from './transactions/range.js';
import { fetchKey, observeLatest, type RunOwner } from './transactions/run-engine.js';
import type { Write } from './transactions/writes.js';

/** The part of a `TransactionRun` that the reads join. */
interface JoinedRun {
  readonly reads: ReadonlyMap<string, Observation>;
  readonly writes: ReadonlyMap<string, Write>;
  readonly reader: { isOutdated: boolean };
  addRead(key: string, observation: Observation, options: { isOptional: boolean }): void;
}

/**
 * A read that no stack trace links to the callback is only _presumed_ to be the callback's, and may
 * come from unrelated code. Conflicts on such reads cause retries only within these limits, so that
 * unrelated callers cannot make a transaction time out.
 */
const presumption = { ms: 1_000, runs: 32 } as const;

export class JoinedReads {
  guards: RangeGuard[] | undefined;
  /** For each key, a revision that precedes its first read. */
  #keys: Map<string, number> | undefined;
  /** The keys that were read after the run had written them, so that the read missed the write. */
  #missedWrites: Set<string> | undefined;
  /** The keys that the callback may have read. */
  #presumed: Set<string> | undefined;
  readonly #run: JoinedRun;
  readonly #owner: RunOwner;
  readonly #serial: number;
  readonly #startRevision: number;
  readonly #presumes: boolean;

  constructor(run: JoinedRun, owner: RunOwner) {
    const { engine, beganMs, runs } = owner;
    this.#run = run;
    this.#owner = owner;
    this.#serial = engine.outside.begin();
    this.#startRevision = engine.outside.knownRevision();
    this.#presumes =
      runs < 2 || (runs < presumption.runs && engine.clock.nowMs() - beganMs < presumption.ms);
  }

  has(key: string): boolean {
    return this.#keys?.has(key) === true;
  }

  addKey(key: string): void {
    this.#keys ??= new Map();
    if (!this.#keys.has(key)) this.#keys.set(key, this.#owner.engine.outside.knownRevision());
    if (!this.#run.writes.has(key)) return;
    this.#missedWrites ??= new Set();
    this.#missedWrites.add(key);
  }

  /** Records a read that may be the callback's. */
  presume(key: string): void {
    if (!this.#presumes || this.#run.reads.has(key) || this.has(key)) return;
    this.#presumed ??= new Set();
    this.#presumed.add(key);
  }

  /** Makes the commit check that the part of a range that this page covers is unchanged. */
  addPage(query: PageQuery, { revision, entries, hasMore, count }: Page): void {
    let { start, end } = query;
    const last = entries.at(-1);
    if (hasMore && last) {
      const span = spanOf(last.key, anyKey);
      if (query.isReverse) start = span.start;
      else end = span.end;
    }
    const found = query.what === 'count' ? count : entries.length;
    this.guards ??= [];
    this.guards.push({ kind: 'range', span: { start, end }, revision, count: found });
  }

  /** Throws if setting the key would overwrite the run's own write with an outdated value. */
  checkSet(key: string): void {
    if (!this.#missedWrites?.has(key)) return;
    throw optionError(
      'key',
      `The transaction wrote the key ${describe(key)}, and then read it through the store, which ` +
        'does not see uncommitted writes. Setting it again would lose the first write. Read it ' +
        'with tx.get().',
    );
  }

  /** Called when the callback has finished. Returns whether `join` must precede the commit. */
  areNeeded(): boolean {
    const { writes } = this.#run;
    const { outside } = this.#owner.engine;
    if (outside.hasReads) {
      // An increment cannot lose an update, and concurrent increments must not conflict.
      for (const [key, { kind }] of writes)
        if (kind !== 'increment' && outside.wasRead(key, this.#serial)) this.presume(key);
    }
    return writes.size > 0 && (this.#keys ?? this.#presumed) !== undefined;
  }

  /** Adds the keys to the run's reads. */
  async join(): Promise<void> {
    const run = this.#run;
    const add = async ([key, revision]: readonly [string, number]): Promise<void> => {
      const own = run.reads.get(key);
      if (own && (own.revision > revision || (!own.value && own.seenAt > revision))) {
        // The key may have changed between the read through the store and the one through `tx`.
        const earlier = await this.#observe(key, revision);
        if (earlier?.revision !== own.revision) run.reader.isOutdated = true;
      } else if (own === undefined) {
        const observation = await this.#observe(key, revision);
        if (observation) run.addRead(key, observation, { isOptional: !this.has(key) });
        else run.reader.isOutdated = true;
      }
    };
    const presumed = Array.from(this.#presumed ?? [], (key) => [key, this.#startRevision] as const);
    await Promise.all([...(this.#keys ?? []), ...presumed].map(add));
  }

  /** Resolves to the state of a key at a revision, or `undefined` if the revision is compacted. */
  async #observe(key: string, revision: number): Promise<Observation | undefined> {
    const { engine, call } = this.#owner;
    const latest = await observeLatest(engine, key, call);
    if (latest.since <= revision) return latest;
    if (revision === 0) return observationOf(undefined, 0, 0);
    try {
      return await fetchKey(engine.readPage, keyBytes(key, engine), revision, call);
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) return undefined;
      throw error;
    }
  }
}
