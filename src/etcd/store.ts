/**
 * Implements balsa's `Store` API on an external etcd cluster. `openStore` uses this engine instead
 * of the embedded cluster when it is given an `etcd://` URL.
 *
 * `StoreMethods`, which both engines share, builds most of the API on a few primitives: read a
 * page, apply a write, open a lease and take a lock. `EtcdStore` implements these by
 * delegating to the other parts of this directory:
 *
 *     range reads     PageReader   reads/     pages in either order, without lock keys
 *     writes          WritePlanner plans/     in call order, with reads first where necessary
 *     commits         Writer       writes/    one etcd transaction per commit
 *     watches         Watch        watches/   streams that resume after a failure
 *     leases          EtcdLease    leases/    leases that renew themselves
 *     keys with TTL   TtlLeases    leases/    leases shared by keys that expire together
 *     expired keys    Expiry       leases/    treated as missing before etcd deletes them
 *     locks           EtcdLocks    locks/     fair locks, compatible with `etcdctl lock`
 *
 * `KeySpace` maps the application's keys to etcd keys. Every request then goes through `Connection`
 * (connection/), which picks a member and retries when that is safe. It is encoded in protobuf/ and
 * sent over gRPC by transport/. `failure.ts` decides what a failed request means.
 */

import { BudgetShare } from '../api/call-budget.ts';
import { mayAffect } from '../api/call-context.ts';
import {
  type CheckedCall,
  type CheckedLease,
  isGuarded,
  type ReadCall,
} from '../api/call-options.ts';
import { OutstandingBytes, tooManyWatches } from '../api/client-limits.ts';
import { codecs } from '../api/codec.ts';
import { lateWritesOf } from '../api/hooks.ts';
import { isOneKey, keyBytes, watchedSpanOf } from '../api/key-range.ts';
import type { Page, PageQuery, StoreOperation } from '../api/operation.ts';
import type * as api from '../api/store.ts';
import type { Watch as Changes, Key, KeyRange, Value } from '../api/store.ts';
import { compacted, futureRevision, stopped } from '../api/store-errors.ts';
import { StoreMethods } from '../api/store-methods.ts';
import { visibleReader } from '../api/visible-ranges.ts';
import { bytesOfWrite } from '../api/write-limits.ts';
import type { CalledWrite } from '../api/writes/called-write.ts';
import { incrementOf, type Outcome } from '../api/writes/write.ts';
import { checkOption, integer } from '../base/options/options.ts';
import { sleep } from '../base/time/clock.ts';
import { visiblePartsOf } from '../protocol/reserved-keys.ts';
import { CallQueue } from './call-queue.ts';
import { stubClusterMethods } from './cluster-methods.ts';
import { Connection } from './connection/connection.ts';
import type { OperationOf } from './connection/transaction-parts.ts';
import { changeOf, type EntryDecoding } from './entry.ts';
import { type EtcdEnvironment, loadEnvironment } from './environment.ts';
import { etcdErrorIn } from './failure.ts';
import { KeySpace } from './key-space.ts';
import { windowOf } from './leases/expiry-window.ts';
import { EtcdLease, grantLease } from './leases/lease.ts';
import { TtlLeases } from './leases/ttl-leases.ts';
import { EtcdLocks } from './locks/locks.ts';
import { RangeDelete } from './locks/range-delete.ts';
import { WatchFilter } from './locks/watch-filter.ts';
import {
  type EtcdOptions,
  membersOfUrl,
  type ResolvedEtcdOptions,
  resolveEtcdOptions,
} from './options.ts';
import type { CommitResult, PlanCall } from './plans/plan-engine.ts';
import { WritePlanner } from './plans/planner.ts';
import { PageReader } from './reads/page-reader.ts';
import { rejectPeek, storeLimitsOf } from './store-limits.ts';
import { failedWatch, oldestRevision, Watch } from './watches/watch.ts';
import { withAttempts } from './writes/attempts.ts';
import { IdempotencyKeys } from './writes/idempotency-keys.ts';
import { Writer, type Written } from './writes/writer.ts';

/**
 * How long `close` waits for the store's leases to be revoked. Any that remain are left to expire.
 */
const closingTimeoutMs = 1_000;

/**
 * Opens a store on the etcd cluster at an `etcd://` URL. Rejects with the same errors as a call.
 */
export async function openEtcdStore(target: string, options?: EtcdOptions): Promise<EtcdStore> {
  const addresses = membersOfUrl(target);
  const resolved = resolveEtcdOptions(options);
  const store = new EtcdStore(await loadEnvironment(), addresses, resolved);
  try {
    // An empty commit verifies the address, the user, and that a majority of the members is up.
    await store.atomic().commit({ timeoutMs: resolved.requestTimeoutMs });
    return store;
  } catch (error) {
    await store.close();
    throw error;
  }
}

export class EtcdStore extends StoreMethods {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  readonly #idempotencyKeys: IdempotencyKeys;
  readonly #planner: WritePlanner;
  readonly #writer: Writer;
  readonly #leases = new Set<EtcdLease>();
  readonly #ttlLeases: TtlLeases;
  readonly #locks: EtcdLocks;
  readonly #pages: PageReader;
  /** Limits the number of concurrent reads. Used only with `retry` or a memory budget. */
  readonly #reads: CallQueue | undefined;
  readonly #watchesMax: number;
  #watches = 0;
  #shutdown: Promise<void> | undefined;

  constructor(
    environment: EtcdEnvironment,
    addresses: readonly string[],
    options: ResolvedEtcdOptions,
  ) {
    // `limitClock` is the clock for timeouts. It stops while the process is frozen.
    const { clock, limitClock, network } = environment;
    const connection = new Connection(environment, addresses, options);
    const { codec, requestTimeoutMs, retry, exactlyOnce } = options;
    const share = options.callBudget && new BudgetShare(options.callBudget, 'writes');
    const limits = storeLimitsOf(options);
    const { keyBytesMax, operationsMax } = limits;
    super({
      clock,
      limitClock,
      codec: codecs[codec],
      // With `retry`, a call has no default timeout: only its own `timeoutMs` or `signal` ends it.
      requestTimeoutMs: retry ? Number.POSITIVE_INFINITY : requestTimeoutMs,
      retry,
      ...limits,
      outstanding: new OutstandingBytes(options.outstandingBytesMax, share),
      // One etcd has many addresses, and reports its id when the store opens. A proxy may hide it.
      storeId: () => {
        const { clusterId } = connection.restores.timeline;
        return `${network} ${clusterId === '0' ? addresses.toSorted() : clusterId} ${options.prefix}`;
      },
    });
    const closing = this.closing.signal;
    const parts = { ...this.common, limits: connection.limits, closing };
    this.#reads = retry || share ? new CallQueue({ ...parts, clock: limitClock }) : undefined;
    this.#planner = new WritePlanner({
      ...parts,
      readPage: visibleReader((query, call) => this.readPage(query, call)),
      commit: (operations, call) => this.#commit(operations, call),
    });
    this.#connection = connection;
    const space = new KeySpace(options);
    const features = lateWritesOf(this.common.info.client);
    const isProtected = (key: Uint8Array): boolean => features.protects(key, space.prefixBytes);
    const idempotencyKeys = new IdempotencyKeys(
      connection,
      space,
      exactlyOnce ? 'all' : isProtected,
    );
    const ttlLeases = new TtlLeases(connection, space);
    const writer = new Writer({
      connection,
      space,
      codec: codecs[codec],
      operationsMax,
      contention: this.common.contention,
      idempotencyKeys,
      ttlLeases,
    });
    this.#watchesMax = options.watchesMax;
    this.#space = space;
    this.#idempotencyKeys = idempotencyKeys;
    this.#ttlLeases = ttlLeases;
    this.#writer = writer;
    this.#pages = new PageReader(connection, this.#decoding);
    const lease = (call: CheckedLease): Promise<api.Lease> => this.openLease(call);
    this.#locks = new EtcdLocks({ connection, space, writer, keyBytesMax, closing, lease });
  }

  async get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    this.checkContext('store.get');
    return (await this.entry<T>(key, options))?.value;
  }

  peek<T = Value>(key: Key): T | undefined {
    this.checkContext('store.peek', 'Use tx.get()');
    return rejectPeek(key, this.common);
  }

  /**
   * Increments a key by reading it and writing the sum, because etcd has no increment operation.
   * Calls on one key are queued. If the previous call was an increment too, its sum is used as a
   * guess instead of a read, and `Writer` retries if the guess is wrong.
   */
  override async increment(
    key: Key,
    ...args: api.IncrementArguments<api.IncrementOptions>
  ): Promise<number> {
    const call = checkOption(this.common.options.increment, '', args[1]);
    // A lock or the `once` option needs extra guards, which the general write path adds.
    if (isGuarded(call) || mayAffect(this.common.info.client))
      return await super.increment(key, ...args);
    const own = keyBytes(key, this.common);
    const add = incrementOf(own, args, call);
    const queued = { call, keys: [own], closing: this.closing.signal };
    const { sums } = await this.#planner.order.run(queued, (left, previous) => {
      const { sums: [sum] = [], revision = 0 } = (previous ?? {}) as Partial<Written>;
      return this.#writer.commit([add], left, sum && [{ value: sum.value, revision }]);
    });
    return sums[0]?.total ?? 0;
  }

  watch<T = Value>(target: Key | KeyRange, options?: api.WatchOptions): Changes<T> {
    const decoding = this.#decoding;
    try {
      this.checkContext('store.watch');
      const watched = watchedSpanOf(target, this.common);
      const span = this.#space.span(watched);
      const call = checkOption(this.common.options.watch, '', options);
      if (this.#watches >= this.#watchesMax) throw tooManyWatches(this.#watchesMax);
      const watch = new Watch(this.#connection, span, call, {
        changeOf: (event) => changeOf(event, decoding),
        filter: this.#space.hidesLocksIn(span)
          ? new WatchFilter(this.#connection.limits)
          : undefined,
        skips: this.#space.skippedBy(watched),
        closing: this.closing.signal,
        count: (change) => {
          this.#watches += change;
        },
      });
      return watch as Changes<T>;
    } catch (error) {
      return Object.assign(failedWatch(error), { [Symbol.asyncDispose]: async () => {} });
    }
  }

  protected override async openLease(call: CheckedLease): Promise<api.Lease> {
    const grant = await withAttempts(() => grantLease(this.#connection, call));
    const lease = new EtcdLease(this.#connection, grant);
    this.#leases.add(lease);
    // Keep tracking the lease until it is revoked, because the caller of a release may close the
    // store without waiting for it.
    const forget = (): unknown => lease.settled().then(() => this.#leases.delete(lease));
    lease.signal.addEventListener('abort', forget);
    return lease;
  }

  protected override takeLock(
    name: string,
    call: CheckedLease,
    hasLimit: boolean,
  ): Promise<api.Lock> {
    return this.#locks.take(name, call, hasLimit ? call.timeoutMs : undefined);
  }

  async locks(options?: api.CallOptions): Promise<api.LockInfo[]> {
    this.checkContext('store.locks');
    return await this.#locks.list(checkOption(this.common.options.call, '', options));
  }

  async breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean> {
    this.checkContext('store.breakLock');
    return await this.#locks.break(name, checkOption(this.common.options.breakLock, '', options));
  }

  /**
   * Returns an upper bound on the milliseconds until a lease expires, or 0 if it is gone. The lease
   * may belong to any client. `balsa migrate` uses this to copy the TTLs of keys.
   */
  async timeLeftOf(leaseId: api.LeaseId, options?: api.CallOptions): Promise<number> {
    const call = checkOption(this.common.options.call, '', options);
    const { ttl } = await this.#connection.call('leaseTimeToLive', { id: leaseId }, call);
    // etcd rounds the TTL down to whole seconds, and reports -1 for a lease that is gone.
    const leftMs = Math.max(0, ttl + 1) * 1_000;
    return Math.min(leftMs, this.#timeUntil(windowOf(leaseId)?.toMs ?? Infinity));
  }

  /**
   * Returns a lower bound on a lease's remaining time, for `store.ttl`. Unless the lease id encodes
   * the expiry time, the result is rounded down to whole seconds, so it is 0 during the lease's
   * last second.
   */
  protected override async timeLeft(leaseId: api.LeaseId, call: CheckedCall): Promise<number> {
    const window = windowOf(leaseId);
    if (window) return this.#timeUntil(window.fromMs);
    const { ttl } = await this.#connection.call('leaseTimeToLive', { id: leaseId }, call);
    return Math.max(0, ttl) * 1_000;
  }

  async compact(revision: number, options?: api.CallOptions): Promise<void> {
    const call = checkOption(this.common.options.call, '', options);
    this.checkContext('store.compact');
    const checked = checkOption(integer({ min: 1 }), 'revision', revision);
    const remaining = this.#connection.remainderOf(call);
    // Wait briefly for this thread's watches that are still starting. The compaction could
    // otherwise discard their start revision and make them fail.
    await this.#connection.restores.timeline.starts.waitUntilStarted(this.common.clock, call);
    await withAttempts((attempts) => {
      attempts.isRepeatable = true;
      return this.#explainRevisionErrors(checked, call, async () => {
        try {
          await this.#connection.call('compact', { revision: checked }, remaining(), attempts);
        } catch (error) {
          // A retry fails with "compacted" if an earlier attempt succeeded, which is not an error.
          if (!attempts.isInDoubt || etcdErrorIn(error) !== 'compacted') throw error;
        }
      });
    });
  }

  close(): Promise<void> {
    this.#shutdown ??= this.#shutDown();
    return this.#shutdown;
  }

  protected override readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    const read = (left: ReadCall): Promise<Page> =>
      this.#explainRevisionErrors(query.revision, left, () => this.#pages.read(query, left));
    return this.#reads?.run({ call, closing: this.closing.signal }, read) ?? read(call);
  }

  protected override write(write: CalledWrite): Promise<Outcome> {
    return this.#planner.write(write);
  }

  async #commit(operations: readonly StoreOperation[], call: PlanCall): Promise<CommitResult> {
    if (operations.length === 0) {
      const { key } = this.#space.emptySpan;
      const { header } = await this.#connection.call('range', { key }, call);
      const revision = header?.revision ?? 0;
      return { succeeded: true, revision, index: revision };
    }
    const bytes = operations.reduce((sum, one) => sum + bytesOfWrite(one), 0);
    const writing = this.common.outstanding.during(bytes, () => this.#send(operations, call));
    const { succeeded, revision, entries, deleted } = await writing;
    const result = { succeeded, revision, index: revision };
    if (!succeeded) return { ...result, entries };
    return call.countsDeleted ? { ...result, deleted } : result;
  }

  /**
   * Commits the operations. A range delete covers only the visible parts of its range, and goes
   * through `RangeDelete` if they may contain lock keys, which must not be deleted.
   */
  async #send(
    operations: readonly StoreOperation[],
    call: PlanCall,
  ): Promise<Omit<Written, 'sums'>> {
    const space = this.#space;
    const isRange = (one: StoreOperation): one is OperationOf<'delete'> =>
      one.kind === 'delete' && !isOneKey(one.span);
    if (!operations.some(isRange)) return await this.#writer.commit(operations, call);
    const others = operations.filter((one) => !isRange(one));
    const parts = operations.filter(isRange).flatMap(({ span }) => visiblePartsOf(span));
    const spans = parts.map((part) => space.span(part));
    const deletion = new RangeDelete(this.#connection, this.#writer, call);
    const written = { succeeded: true, entries: [] };
    if (spans.some((span) => space.hidesLocksIn(span))) {
      if (others.length > 0) return await deletion.runGuarded(others, spans);
      return { ...(await deletion.run(spans)), ...written };
    }
    const deletes = parts.map((span) => ({ kind: 'delete', span }) as const);
    try {
      return await this.#writer.commit([...others, ...deletes], call);
    } catch (error) {
      if (etcdErrorIn(error) !== 'full' || others.length > 0 || spans.length === 1) throw error;
      return { ...(await deletion.runOnFullEtcd(spans)), ...written };
    }
  }

  /** Returns the whole milliseconds until a wall clock time, or 0 if it has passed. */
  #timeUntil(wallMs: number): number {
    const nowMs = this.common.clock.nowMs() + this.#connection.wallOffsetMs();
    return Math.max(0, Math.floor(wallMs - nowMs));
  }

  get #decoding(): EntryDecoding {
    return { space: this.#space, codec: this.common.codec };
  }

  /**
   * Runs a request for a given revision. If etcd rejects that revision as compacted or in the
   * future, throws an error that includes the oldest or the current revision.
   */
  async #explainRevisionErrors<T>(
    revision: number,
    call: CheckedCall,
    run: () => Promise<T>,
  ): Promise<T> {
    const endMs = this.common.clock.nowMs() + call.timeoutMs;
    try {
      return await run();
    } catch (error) {
      call.signal?.throwIfAborted();
      const left = {
        ...call,
        timeoutMs: Math.max(1, Math.ceil(endMs - this.common.clock.nowMs())),
      };
      if (etcdErrorIn(error) === 'compacted') {
        throw compacted(revision, await oldestRevision(this.#connection, this.#space, left));
      }
      if (etcdErrorIn(error) !== 'future') throw error;
      throw futureRevision(revision, (await this.#commit([], left)).revision);
    }
  }

  async #shutDown(): Promise<void> {
    this.closing.abort(stopped('rejected'));
    // Cancel the calls in flight and reject new ones. Requests that clean up leases still go
    // through until the connection is closed below.
    this.#connection.stop();
    // Revoke the leases so that their keys are deleted now rather than when they expire.
    const closing = Array.from(this.#leases, (lease) => lease.close());
    const until = Promise.allSettled([
      ...closing,
      this.#idempotencyKeys.close(),
      this.#ttlLeases.close(),
    ]);
    await sleep(this.common.clock, closingTimeoutMs, { until });
    this.#connection.close();
  }
}

stubClusterMethods(EtcdStore.prototype);
