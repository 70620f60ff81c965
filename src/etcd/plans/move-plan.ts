/**
 * Executes an atomic write that includes a `move`, which etcd does not support.
 *
 * A move renames the first keys under a prefix (the head of the range) to another prefix. The
 * client reads those keys, and commits a set and a delete for each, retrying after a conflict:
 *
 *     read the head of the range ──> commit its deletes and sets, if it is unchanged ──> done
 *                 ^                                     │
 *                 └─────────────────────────────────────┘
 */

import { remainderOf, type WriteCall } from '../../api/call-options.ts';
import { anyKey, keyBytes, keyText, keyTooLong, spanOf, spanOfKey } from '../../api/key-range.ts';
import type { Move, Page, PageQuery, RawEntry, StoreOperation } from '../../api/operation.ts';
import { oneEntry } from '../../api/pages.ts';
import type { StoreEntry } from '../../api/store.ts';
import { Contender } from '../../api/transactions/contention.ts';
import { rangeGuards } from '../../api/visible-ranges.ts';
import { bytesOfWrite } from '../../api/write-limits.ts';
import { type CalledWrite, fencesOf } from '../../api/writes/called-write.ts';
import { movedValue } from '../../api/writes/move.ts';
import { checkOf, type Outcome, setOf } from '../../api/writes/write.ts';
import { optionError } from '../../base/options/options.ts';
import { moveBytesMax } from '../../protocol/prefix.ts';
import { partWith, visiblePartsOf } from '../../protocol/reserved-keys.ts';
import type { HeadReader } from './head-reader.ts';
import { type PlanEngine, readLatest } from './plan-engine.ts';

export interface MoveEngine extends PlanEngine {
  readonly heads: HeadReader;
}

/** One key to move. */
interface Rename {
  readonly entry: RawEntry;
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** `to` as a string. */
  readonly name: string;
}

/** The keys to move, as read from the start of the range. */
interface Head {
  readonly renames: readonly Rename[];
  readonly hasMore: boolean;
  /** These fail if a key in the head has been added, deleted or changed since the read. */
  readonly guards: readonly StoreOperation[];
}

/** etcd's default request size limit (`--max-request-bytes`). */
export const requestBytesMax: number = 1.5 * 2 ** 20;

export function executeMove(engine: MoveEngine, write: CalledWrite, move: Move): Promise<Outcome> {
  return new MovePlan(engine, write, move).run();
}

class MovePlan {
  readonly #engine: MoveEngine;
  readonly #move: Move;
  readonly #checks: readonly Extract<StoreOperation, { readonly kind: 'check' }>[];
  readonly #writes: readonly StoreOperation[];
  readonly #left: () => WriteCall;
  readonly #contender: Contender;
  #seen: { readonly first: string | undefined; readonly revision: number } | undefined;
  /**
   * The entries known to exist at the target keys. They determine the version of each moved key.
   */
  readonly #replaced = new Map<string, StoreEntry | undefined>();

  constructor(engine: MoveEngine, { operations, call }: CalledWrite, move: Move) {
    this.#engine = engine;
    this.#move = move;
    this.#checks = operations.filter((one) => one.kind === 'check');
    this.#writes = operations.filter(({ kind }) => kind !== 'check' && kind !== 'move');
    this.#left = remainderOf(call, engine.clock);
    this.#contender = new Contender(engine.contention, call);
  }

  async run(): Promise<Outcome> {
    const name = keyText(this.#move.from);
    const limit = this.#limit();
    for (let mustWait = this.#contender.mustWait(name); ; mustWait = this.#contender.lost(name)) {
      if (mustWait)
        await this.#contender.wait(name, await this.#pollHead(), () => this.#pollHead());
      const outcome = await this.#try(await this.#head(limit));
      if (outcome === undefined) continue;
      if (outcome.moved?.length) this.#contender.won([name]);
      return outcome;
    }
  }

  /**
   * Returns how many keys one commit can move. Each key needs two checks and two writes. Each lock
   * and each visible part of the prefix needs one check, and so may each of the other writes.
   */
  #limit(): number {
    const { operationsMax } = this.#engine;
    const ofWrites = this.#writes.filter(needsCheck).length;
    const parts = visiblePartsOf(spanOf({ prefix: this.#move.from }, anyKey)).length;
    const checks = this.#checks.length + ofWrites + (this.#left().lock?.length ?? 0) + parts + 1;
    const capacity = (operationsMax - Math.max(checks, this.#writes.length)) >> 1;
    if (capacity >= 1) return Math.min(capacity, this.#move.limit);
    throw optionError(
      'move',
      'This atomic write has too many other operations to include move(). It can have at most ' +
        `${operationsMax - 4} checks and ${operationsMax - 2} writes in addition to the move.`,
    );
  }

  /**
   * Reads up to `limit` keys to move: as many as fit the size limit, but at least one if any exist.
   * One further key is read to find out whether more remain.
   */
  async #head(limit: number): Promise<Head> {
    const { from: prefix, to: target } = this.#move;
    const page = await this.#read({ limit: limit + 1, isRaw: true });
    const renames: Rename[] = [];
    const taken = this.#writes.reduce((sum, one) => sum + bytesOfWrite(one), 0);
    const capacity = Math.min(this.#engine.writeBytesMax, requestBytesMax) - taken;
    let bytesLeft = Math.min(moveBytesMax, capacity >> 1);
    for (const entry of page.entries.slice(0, limit) as RawEntry[]) {
      const from = keyBytes(entry.key, anyKey);
      const to = Buffer.concat([target, from.subarray(prefix.length)]);
      bytesLeft -= entry.value.length + 3 * from.length + 2 * to.length;
      if (bytesLeft < 0 && renames.length > 0) break;
      renames.push({ entry, from, to, name: keyText(to) });
    }
    const seen = page.entries.slice(0, renames.length + 1);
    const hasMore = page.hasMore || seen.length > renames.length;
    const last = hasMore ? seen.at(-1) : undefined;
    const { end } = last ? spanOfKey(keyBytes(last.key, anyKey)) : spanOf({ prefix }, anyKey);
    const span = { start: prefix, end };
    const parts = visiblePartsOf(span);
    const byPart = Map.groupBy(seen, ({ key }) => partWith(parts, keyBytes(key, anyKey)));
    const counts = parts.map((_, at) => byPart.get(at)?.length ?? 0);
    return { renames, hasMore, guards: rangeGuards(span, page.revision, counts) };
  }

  /**
   * Makes one commit attempt. Resolves to `undefined` if something changed and the plan must read
   * again.
   */
  async #try({ renames, hasMore, guards: ofHead }: Head): Promise<Outcome | undefined> {
    const engine = this.#engine;
    const tooLong = renames.find(({ to }) => to.length > engine.keyBytesMax);
    const guards = [
      ...this.#checks,
      ...renames.flatMap(({ to, name }) => checkOf(to, this.#replaced.get(name)?.revision ?? 0)),
      ...ofHead,
    ];
    // If a new key is too long, still commit the guards. As in the state machine, a failed check
    // takes precedence over that error.
    const writes = tooLong ? [] : [...this.#writes, ...renames.flatMap(writesOf)];
    const call = this.#left();
    this.#contender.sent();
    const result = await engine.commit([...fencesOf(call), ...guards, ...writes], call);
    const { succeeded, revision, index, entries = [] } = result;
    if (succeeded) {
      if (tooLong) throw keyTooLong(tooLong.to.length, engine.keyBytesMax);
      const moved = renames.map((rename) => this.#entryOf(rename, revision));
      return { succeeded, revision, index, moved, hasMore };
    }
    const own = entries.slice(0, this.#checks.length);
    const isChanged = this.#checks.some((check, at) => check.revision !== (own[at]?.revision ?? 0));
    if (isChanged || (await this.#lacksKeptKey())) {
      return { succeeded, revision, index, entries: own, moved: [], hasMore: false };
    }
    for (const [at, { name }] of renames.entries()) {
      this.#replaced.set(name, entries[own.length + at]);
    }
    return undefined;
  }

  /** Whether a key that the write sets with `keepTtl` is missing, which the commit does not report. */
  async #lacksKeptKey(): Promise<boolean> {
    const keys = this.#writes.flatMap((one) => (one.kind === 'set' && one.keepTtl ? one.key : []));
    const read = (key: Uint8Array): Promise<Page> =>
      readLatest(this.#engine, { ...oneEntry(spanOfKey(key), 0), what: 'keys' }, this.#left());
    return (await Promise.all(keys.map(read))).some(({ entries }) => entries.length === 0);
  }

  #entryOf({ entry, name }: Rename, revision: number): StoreEntry {
    const before = this.#replaced.get(name);
    return {
      key: name,
      value: movedValue(this.#engine.codec, entry.value),
      version: (before?.version ?? 0) + 1,
      createRevision: before?.createRevision ?? revision,
      revision,
      leaseId: entry.leaseId,
    };
  }

  /**
   * Returns a revision that increases whenever the first key under the prefix changes, for
   * `Contender` to poll. This is the revision of the read that first found the key. The key's own
   * revision would not work, because many keys can share it.
   */
  async #pollHead(): Promise<number> {
    const { entries, revision } = await this.#read({ what: 'keys' });
    const first = entries[0] && `${entries[0].revision} ${entries[0].key}`;
    if (this.#seen === undefined || this.#seen.first !== first) this.#seen = { first, revision };
    return this.#seen.revision;
  }

  /** Reads the head of the range. */
  #read(wanted: Partial<PageQuery>): Promise<Page> {
    const engine = this.#engine;
    return engine.heads.read(this.#move.from, wanted, (query) =>
      readLatest(engine, query, this.#left()),
    );
  }
}

/** Whether a write depends on the current state of its key. */
function needsCheck(one: StoreOperation): boolean {
  return one.kind === 'increment' || (one.kind === 'set' && one.keepTtl === true);
}

function writesOf({ entry, from, to }: Rename): StoreOperation[] {
  const expiry = { ttlMs: undefined, leaseId: entry.leaseId, keepTtl: false };
  return [setOf(to, entry.value, expiry), { kind: 'delete', span: spanOfKey(from) }];
}
