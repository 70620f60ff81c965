/**
 * Executes an atomic write that includes a `move` on the client side, for engines that do not
 * support moves: etcd, or a store shared between processes whose host (the process that runs its
 * nodes) has an earlier release.
 *
 * A move renames the first keys under a prefix (the head of the range) to another prefix. The
 * client reads those keys, and commits a set and a delete for each, retrying after a conflict:
 *
 *     read the head of the range ──> commit its deletes and sets, if it is unchanged ──> done
 *                 ^                                     │
 *                 └─────────────────────────────────────┘
 */
import { optionError } from '../../base/options/options.js';
import { moveBytesMax } from '../../protocol/prefix.js';
import { remainderOf, type WriteCall } from '../call-options.js';
import { Contender } from '../contention.js';
import { anyKey, keyBytes, keyText, keyTooLong, spanOf, spanOfKey } from '../key-range.js';
import type { Move, Page, PageQuery, RawEntry, StoreOperation } from '../operation.js';
import type { StoreEntry } from '../store.js';
import { bytesOfWrite } from '../write-limits.js';
import { failureOf } from '../write-outcome.js';
import type { HeadReader } from './head-reader.js';
import { movedValue } from './move.js';
import { type CalledWrite, fencesOf, type PlanEngine, readKey } from './plan-execution.js';
import { type Plan, planOf } from './plans.js';
import { checkOf, footprintOf, type Outcome, setOf } from './write.js';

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
  /** Fails if a key in the head has been added, deleted or changed since the read. */
  readonly guard: StoreOperation;
}

interface Others {
  readonly checks: readonly StoreOperation[];
  readonly writes: readonly StoreOperation[];
}

/** etcd's default request size limit (`--max-request-bytes`). */
export const requestBytesMax: number = 1.5 * 2 ** 20;

export function executeMove(engine: MoveEngine, write: CalledWrite, move: Move): Promise<Outcome> {
  if (write.call.once) {
    throw optionError(
      'once',
      'move() cannot be combined with once: { session, serial } while the process that hosts the ' +
        "store runs a balsa release older than 0.4.0. Upgrade that process, or omit 'once'.",
    );
  }
  const queued = { ...footprintOf(write), call: write.call, closing: engine.closing };
  return engine.order.run(queued, (call) => new MovePlan(engine, { ...write, call }, move).run());
}

class MovePlan {
  readonly #engine: MoveEngine;
  readonly #move: Move;
  readonly #checks: readonly Extract<StoreOperation, { readonly kind: 'check' }>[];
  readonly #writes: readonly StoreOperation[];
  /** The plan for the other writes, some of which the engine may not support either. */
  readonly #plan: Plan;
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
    const { codec, has } = engine;
    const others = { method: 'atomic', operations: this.#writes } as const;
    this.#plan = planOf(others, { codec, has, needsResult: false });
    this.#left = remainderOf(call, engine.clock);
    this.#contender = new Contender(engine.contention, call);
  }

  async run(): Promise<Outcome> {
    const name = keyText(this.#move.from);
    const limit = this.#limit();
    if (this.#engine.keepsOrder) await this.#afterEarlierWrites();
    for (let mustWait = this.#contender.mustWait(name); ; mustWait = this.#contender.lost(name)) {
      if (mustWait)
        await this.#contender.wait(name, await this.#pollHead(), () => this.#pollHead());
      const [head, others] = await Promise.all([this.#head(limit), this.#others()]);
      const outcome = await this.#try(head, others);
      if (outcome === undefined) continue;
      if (outcome.moved?.length) this.#contender.won([name]);
      return outcome;
    }
  }

  /**
   * Returns how many keys one commit can move. Each key needs two checks and two writes. Each lock
   * needs one check, and so may each of the other writes.
   */
  #limit(): number {
    const { operationsMax } = this.#engine;
    const ofWrites = this.#writes.filter(needsCheck).length;
    const checks = this.#checks.length + ofWrites + (this.#left().lock?.length ?? 0) + 2;
    const capacity = (operationsMax - Math.max(checks, this.#writes.length)) >> 1;
    if (capacity >= 1) return Math.min(capacity, this.#move.limit);
    throw optionError(
      'move',
      'This atomic write has too many other operations to include move(). It can have at most ' +
        `${operationsMax - 4} checks and ${operationsMax - 2} writes in addition to the move.`,
    );
  }

  /**
   * Waits for this client's in-flight writes by sending a commit that only has a check. A read
   * could overtake those writes, but a commit cannot.
   */
  async #afterEarlierWrites(): Promise<void> {
    try {
      await this.#engine.commit(checkOf(this.#move.from, 0), { ...this.#left(), once: undefined });
    } catch (error) {
      throw failureOf(error, 'rejected');
    }
  }

  /**
   * Returns the other writes in a form that the engine supports, with checks for the keys that were
   * read to convert them.
   */
  async #others(): Promise<Others> {
    const { reads, decide } = this.#plan;
    const found = await Promise.all(reads.map((key) => readKey(this.#engine, key, this.#left())));
    const checks = reads.flatMap((key, at) => checkOf(key, found[at]?.revision ?? 0));
    return { checks, writes: decide(found).operations };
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
    const guard = { kind: 'range', span, revision: page.revision, count: seen.length } as const;
    return { renames, hasMore, guard };
  }

  /**
   * Makes one commit attempt. Resolves to `undefined` if something changed and the plan must read
   * again.
   */
  async #try({ renames, hasMore, guard }: Head, others: Others): Promise<Outcome | undefined> {
    const engine = this.#engine;
    const isExact = engine.has(guard);
    const tooLong = renames.find(({ to }) => to.length > engine.keyBytesMax);
    const guards = [
      ...this.#checks,
      ...renames.flatMap(({ to, name }) => checkOf(to, this.#replaced.get(name)?.revision ?? 0)),
      ...(isExact ? [guard] : renames.flatMap(({ from, entry }) => checkOf(from, entry.revision))),
      ...others.checks,
    ];
    // If a new key is too long, still commit the guards. As in the state machine, a failed check
    // takes precedence over that error.
    const writes = tooLong ? [] : [...others.writes, ...renames.flatMap(writesOf)];
    const call = { ...this.#left(), once: undefined };
    this.#contender.sent();
    const result = await engine.commit([...fencesOf(call), ...guards, ...writes], call);
    const { succeeded, revision, index, entries = [] } = result;
    if (succeeded) {
      if (tooLong) throw keyTooLong(tooLong.to.length, engine.keyBytesMax);
      const moved = renames.map((rename) => this.#entryOf(rename, revision));
      const isLeft = hasMore || (!isExact && (await this.#hasKeys()));
      return { succeeded, revision, index, moved, hasMore: isLeft };
    }
    const own = entries.slice(0, this.#checks.length);
    if (this.#checks.some((check, at) => check.revision !== (own[at]?.revision ?? 0))) {
      return { succeeded, revision, index, entries: own, moved: [], hasMore: false };
    }
    for (const [at, { name }] of renames.entries()) {
      this.#replaced.set(name, entries[own.length + at]);
    }
    return undefined;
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
   * Checks whether any keys remain under the prefix. Without a range guard, one may have been added
   * since the read. The write has already been applied, so an error counts as true.
   */
  #hasKeys(): Promise<boolean> {
    return this.#read({ what: 'keys' }).then(
      ({ entries }) => entries.length > 0,
      () => true,
    );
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

  /**
   * Reads the head of the range. No commit is in flight during the read, so a failure is always
   * `rejected`, whatever an abort reason claims.
   */
  async #read(wanted: Partial<PageQuery>): Promise<Page> {
    const { heads, readPage } = this.#engine;
    try {
      return await heads.read(this.#move.from, wanted, (query) =>
        readPage(query, { ...this.#left(), consistency: 'linearizable' }),
      );
    } catch (error) {
      throw failureOf(error, 'rejected');
    }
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
