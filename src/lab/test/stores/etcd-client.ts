/**
 * The store client that `simulate` gives to a program that targets etcd. It talks to simulated
 * balsa nodes, but accepts only what a store on etcd accepts, and rejects the rest with the etcd
 * engine's own code and errors.
 *
 * A small write cannot exceed any limit, so it goes to the nodes unchanged. Any other write is
 * _planned_ as on etcd: the client breaks it into reads and conditional commits (`etcd/plans/`).
 * Each commit is checked against etcd's request limits before it is sent (`etcd-request.ts`).
 */
import { type CheckedLease, type ReadCall, remainderOf } from '../../../api/call-options.ts';
import { isOneKey, keyBytes } from '../../../api/key-range.ts';
import type { Page, PageQuery, StoreOperation } from '../../../api/operation.ts';
import type * as api from '../../../api/store.ts';
import type { Key, Value } from '../../../api/store.ts';
import { orRejected } from '../../../api/store-errors.ts';
import { bytesOfWrite } from '../../../api/write-limits.ts';
import type { CalledWrite } from '../../../api/writes/called-write.ts';
import { checkOf, footprintOf, type Outcome } from '../../../api/writes/write.ts';
import { anyList, checkOption } from '../../../base/options/options.ts';
import { EmbeddedClient } from '../../../client/embedded-client.ts';
import type { ClientSetup } from '../../../client/setup.ts';
import { stubClusterMethods } from '../../../etcd/cluster-methods.ts';
import type { OperationOf } from '../../../etcd/connection/transaction-parts.ts';
import { KeySpace } from '../../../etcd/key-space.ts';
import { etcdLimits } from '../../../etcd/limits.ts';
import { lockNameBytes } from '../../../etcd/locks/locks.ts';
import type { CommitResult, PlanCall } from '../../../etcd/plans/plan-engine.ts';
import { WritePlanner } from '../../../etcd/plans/planner.ts';
import { rejectPeek, storeLimitsOf } from '../../../etcd/store-limits.ts';
import { checkComparisons } from '../../../etcd/writes/range-guards.ts';
import { checkRequest, type GuardedRange } from './etcd-request.ts';
import type { EtcdTarget } from './etcd-target.ts';

/** A write with at most this many keys and bytes of values is within every limit of etcd. */
const smallWrite = { keys: 32, bytes: 2 ** 19 };
const listOfKeys = anyList<Key>('keys');

export function etcdEngineOptions(etcd: EtcdTarget): ClientSetup['engine'] {
  return { ...storeLimitsOf(etcd), hasEmptyKey: false, hasSessions: false };
}

/**
 * Removes the methods that only an embedded store has. As on etcd, cluster management methods are
 * added as stubs that throw `RAFT_WRONG_SERVER`.
 */
export function removeEmbeddedMethods(store: object): void {
  for (const name of ['machine', 'submit', 'query', 'readIndex'])
    Object.defineProperty(store, name, { value: undefined });
  stubClusterMethods(store);
}

/** A handle to a client that was created with `etcdEngineOptions`. */
export class EtcdLikeClient extends EmbeddedClient {
  readonly #etcd: EtcdTarget;
  readonly #space: KeySpace;
  readonly #planner: WritePlanner;

  constructor(client: EmbeddedClient, etcd: EtcdTarget) {
    super(client);
    this.#etcd = etcd;
    this.#space = new KeySpace(etcd);
    this.#planner = new WritePlanner({
      ...this.common,
      limits: etcdLimits,
      closing: this.closing.signal,
      readPage: (query, call) => this.#readForPlan(query, call),
      commit: (operations, call) => this.#commit(operations, call),
    });
  }

  override get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    return this.#read([key], () => super.get<T>(key, options));
  }

  override entry<T = Value>(
    key: Key,
    options?: api.ReadOptions,
  ): Promise<api.StoreEntry<T> | undefined> {
    return this.#read([key], () => super.entry<T>(key, options));
  }

  override has(key: Key, options?: api.ReadOptions): Promise<boolean> {
    return this.#read([key], () => super.has(key, options));
  }

  override getMany<T = Value>(
    keys: Iterable<Key>,
    options?: api.ReadOptions,
  ): Promise<(T | undefined)[]> {
    return orRejected(() => {
      const list = checkOption(listOfKeys, 'keys', keys);
      return this.#read(list, () => super.getMany<T>(list, options));
    });
  }

  override peek<T = Value>(key: Key): T | undefined {
    return rejectPeek(key, this.common);
  }

  /** Always passes options, because without them `set` takes a fast path that has no checks. */
  override set(key: Key, value: Value, options: api.SetOptions = {}): Promise<api.SetResult> {
    return super.set(key, value, options);
  }

  override async breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean> {
    lockNameBytes(name, this.common);
    return await super.breakLock(name, options);
  }

  protected override takeLock(
    name: string,
    call: CheckedLease,
    hasLimit: boolean,
  ): Promise<api.Lock> {
    lockNameBytes(name, this.common);
    return super.takeLock(name, call, hasLimit);
  }

  protected override write(write: CalledWrite): Promise<Outcome> {
    if (!isSmall(write)) return this.#planner.write(write);
    const { order } = this.#planner;
    if (order.isEmpty) return super.write(write);
    // The write must not overtake an earlier plan for one of its keys.
    const queued = { ...footprintOf(write), call: write.call, closing: this.closing.signal };
    return order.run(queued, (call) => super.write({ ...write, call }));
  }

  /**
   * Reads on behalf of a planned write. The result of a single-key read can fail the write without
   * any commit, so the read must not overtake an earlier small write that is still in flight.
   * Commits stay in order, so an empty commit with only a check is sent first, as a barrier.
   */
  async #readForPlan(query: PageQuery, call: ReadCall): Promise<Page> {
    const left = remainderOf({ ...call, once: undefined }, this.common.clock);
    if (isOneKey(query)) await this.#send(checkOf(query.start, 0), call);
    return await this.readPage(query, left());
  }

  async #commit(operations: readonly StoreOperation[], call: PlanCall): Promise<CommitResult> {
    const { operationsMax } = this.common;
    const guards = operations.filter((one) => one.kind === 'range');
    for (const { count } of guards) checkComparisons(count + guards.length, operationsMax);
    const reads = guards.map((guard) => this.#keysIn(guard, call));
    const ranges = reads.length > 0 ? await Promise.all(reads) : [];
    checkRequest(operations, { etcd: this.#etcd, space: this.#space, operationsMax, ranges });
    return await this.#send(operations, call);
  }

  /**
   * Sends exactly these operations, which already include the checks that the call's locks are
   * held.
   */
  #send(operations: readonly StoreOperation[], call: PlanCall): Promise<Outcome> {
    const method = call.countsDeleted ? 'deleteMany' : 'atomic';
    const plain = { ...call, once: undefined, lock: undefined };
    return super.write({ method, operations, call: plain, use: undefined });
  }

  /**
   * Lists the keys of a range that a transaction has read. etcd needs one comparison per key to
   * verify that the range is unchanged, so the keys count towards the request's limits.
   */
  async #keysIn(guard: OperationOf<'range'>, call: PlanCall): Promise<GuardedRange> {
    const limit = guard.count;
    const query = { ...guard.span, limit, isReverse: false, revision: 0, what: 'keys' } as const;
    const read = { ...call, once: undefined, consistency: 'linearizable' } as const;
    const entries = limit === 0 ? [] : (await this.readPage(query, read)).entries;
    return { guard, keys: entries.map(({ key }) => keyBytes(key, this.common)) };
  }

  #read<T>(keys: readonly Key[], read: () => Promise<T>): Promise<T> {
    return orRejected(() => {
      for (const key of keys) keyBytes(key, this.common);
      return read();
    });
  }
}

function isSmall({ operations, call }: CalledWrite): boolean {
  let keys = call.lock?.length ?? 0;
  let bytes = 0;
  for (const one of operations) {
    // A key that starts with the byte ff may be reserved.
    if (one.kind === 'move' || ('key' in one && one.key[0] === 0xff)) return false;
    keys += one.kind === 'range' ? one.count + 1 : 1;
    bytes += one.kind === 'value' ? (one.expected?.length ?? 0) : bytesOfWrite(one);
  }
  return keys <= smallWrite.keys && bytes <= smallWrite.bytes;
}
