/** The store on a real etcd: what `StoreMethods` asks of an engine. */

import { step } from '../api/atomic.js';
import type { CheckedCall, CheckedLease, ReadCall } from '../api/call-options.js';
import { OutstandingBytes, tooManyWatches } from '../api/client-limits.js';
import { checkValue, codecs } from '../api/codec.js';
import { KeyLocker, observationOf } from '../api/key-locks.js';
import { deletedSpanOf, isRange, keyBytes, keyText, watchedSpanOf } from '../api/key-range.js';
import type { CommitResult, Page, PageQuery, StoreOperation } from '../api/operation.js';
import { compacted, notYet, stopped, tryGet } from '../api/refusal.js';
import type * as api from '../api/store.js';
import type { Key, KeyRange, Value } from '../api/store.js';
import { StoreMethods } from '../api/store-methods.js';
import { bytesOfWrite } from '../api/write-limits.js';
import { failureOf } from '../api/write-outcome.js';
import { RaftError } from '../errors.js';
import { checkOption, invalidOption, whole } from '../options/options.js';
import { CallDeadline } from '../time/call-deadline.js';
import { limitClock, sleep, systemClock } from '../time/clock.js';
import { refuseClusterMethods } from './cluster-methods.js';
import { Connection } from './connection/connection.js';
import { loadGrpc } from './connection/grpc.js';
import { changeOf, foundEntryOf, type Reading } from './entry.js';
import { answerIn } from './failure.js';
import { KeySpace } from './key-space.js';
import { EtcdLease, grantLease } from './leases/lease.js';
import { TtlLeases } from './leases/ttl-leases.js';
import { EtcdLocks } from './locks/locks.js';
import { RangeDelete } from './locks/range-delete.js';
import { WatchFilter } from './locks/watch-filter.js';
import {
  type EtcdOptions,
  membersOfUrl,
  type ResolvedEtcdOptions,
  resolveEtcdOptions,
} from './options.js';
import { PageReader } from './reads/page-reader.js';
import { failing, oldestRevision, Watch } from './watches/watch.js';
import { withAttempts } from './writes/attempts.js';
import { IdempotencyKeys } from './writes/idempotency-keys.js';
import { compareAndSwap } from './writes/swap.js';
import { Writer, type Written } from './writes/writer.js';

/** etcd accepts so many checks, and so many writes, in one transaction. */
const operationsMax = 128;
const keyBytesMax = 1_024;
/** How long a store that is closed waits for its leases to end. Later they end by themselves. */
const closingTimeoutMs = 1_000;

/** Opens the store on the etcd that a URL names. Rejects as a call does. */
export async function openEtcdStore(target: string, options?: EtcdOptions): Promise<EtcdStore> {
  const addresses = membersOfUrl(target);
  const resolved = resolveEtcdOptions(options);
  const connection = new Connection(systemClock, await loadGrpc(), addresses, resolved);
  const store = new EtcdStore(connection, resolved);
  try {
    // Finds out whether all of it works: the address, the user, and a majority of the members.
    await store.atomic().commit();
    return store;
  } catch (error) {
    await store.close();
    throw error;
  }
}

export class EtcdStore extends StoreMethods {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  readonly #idempotencyKeys: IdempotencyKeys | undefined;
  readonly #writer: Writer;
  readonly #leases = new Set<EtcdLease>();
  readonly #ttlLeases: TtlLeases;
  readonly #locks: EtcdLocks;
  readonly #pages: PageReader;
  readonly #watchesMax: number;
  #watches = 0;
  #ended: Promise<void> | undefined;

  constructor(connection: Connection, options: ResolvedEtcdOptions) {
    const { codec, requestTimeoutMs, exactlyOnce, valueBytesMax } = options;
    super({
      clock: connection.clock,
      limitClock,
      codec: codecs[codec],
      requestTimeoutMs,
      keyBytesMax,
      valueBytesMax,
      writeBytesMax: valueBytesMax,
      outstanding: new OutstandingBytes(options.outstandingBytesMax),
      // The idempotency key of a write takes one operation in each list.
      operationsMax: exactlyOnce ? operationsMax - 1 : operationsMax,
    });
    this.#connection = connection;
    const space = new KeySpace(options);
    const idempotencyKeys = exactlyOnce ? new IdempotencyKeys(connection, space) : undefined;
    const ttlLeases = new TtlLeases(connection);
    const writer = new Writer({
      connection,
      space,
      codec: codecs[codec],
      idempotencyKeys,
      ttlLeases,
    });
    this.#watchesMax = options.watchesMax;
    this.#space = space;
    this.#idempotencyKeys = idempotencyKeys;
    this.#ttlLeases = ttlLeases;
    this.#writer = writer;
    this.#pages = new PageReader(connection, this.#reading);
    const lease = (call: CheckedLease): Promise<api.Lease> => this.#openLease(call);
    const closing = this.closing.signal;
    this.#locks = new EtcdLocks({ connection, space, writer, keyBytesMax, closing, lease });
  }

  async get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    return (await this.entry<T>(key, options))?.value;
  }

  /** Always throws: nobody can look into the memory of another process. */
  peek<T = Value>(key: Key): T | undefined {
    keyBytes(key, this.common);
    throw tryGet('this store is an etcd in other processes, and cannot answer at once');
  }

  async set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    checkValue(value);
    const { ttlMs, leaseId, ifRevision, ...call } = checkOption(
      this.common.options.set,
      '',
      options,
    );
    const bytes = keyBytes(key, this.common);
    const encoded = this.#encode(value);
    const set = { kind: 'set', key: bytes, value: encoded, ttlMs, leaseId } as const;
    return resultOf(await this.#write([...checkOf(bytes, ifRevision), set], call));
  }

  async delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    const { ifRevision, ...call } = checkOption(this.common.options.delete, '', options);
    if (ifRevision !== undefined && isRange(target)) {
      throw invalidOption('ifRevision', 'is given for a range', 'it for one key only');
    }
    const span = deletedSpanOf(target, this.common);
    const inside = this.#space.span(span);
    if (this.#space.hidesLocksIn(inside)) {
      const deletion = new RangeDelete(this.#connection, this.#writer, call);
      const { revision, deleted } = await deletion.run(inside);
      return { succeeded: true, revision, index: revision, deleted, existed: deleted > 0 };
    }
    const checks = checkOf(span.start, ifRevision);
    const written = await this.#writer.commit([...checks, { kind: 'delete', span }], call);
    const { deleted } = written;
    return { ...resultOf(written), deleted, existed: deleted > 0 };
  }

  /** etcd cannot add. So increments of one key by this client lock the key, instead of racing. */
  async increment(key: Key, by?: number, options?: api.IncrementOptions): Promise<number> {
    const { clock, keyLocks } = this.common;
    const { ttlMs, ...call } = checkOption(this.common.options.increment, '', options);
    const bytes = keyBytes(key, this.common);
    const add = { kind: 'increment', key: bytes, by: checkOption(step, 'by', by), ttlMs } as const;
    const name = keyText(bytes);
    const remaining = this.#connection.remainderOf(call);
    const locker = new KeyLocker(keyLocks);
    const signals = [call.signal, this.closing.signal];
    using deadline = new CallDeadline({
      clock,
      signals,
      timeoutMs: call.timeoutMs,
      late: () => late(call),
    });
    try {
      const seen = await deadline.race(locker.take(name)).catch((reason) => {
        throw failureOf(reason, 'rejected');
      });
      const { revision, sums } = await this.#writer.commit([add], remaining(), seen && [seen]);
      locker.tell(name, observationOf(sums[0]?.value, revision, revision));
      return sums[0]?.total ?? 0;
    } finally {
      locker.end();
    }
  }

  async cas(
    key: Key,
    expected: Value | undefined,
    value: Value | undefined,
    options?: api.WriteOptions,
  ): Promise<api.CasResult> {
    const call = checkOption(this.common.options.write, '', options);
    const { codec } = this.common;
    const own = this.#space.inside(keyBytes(key, this.common));
    const wanted = expected === undefined ? undefined : this.#encode(expected);
    const encoded = value === undefined ? undefined : this.#encode(value);
    const parts = { connection: this.#connection, writer: this.#writer, codec };
    const swap = { key: own, expected: wanted, value: encoded };
    const bytes = (wanted?.length ?? 0) + (encoded?.length ?? 0);
    const swapping = this.common.outstanding.during(bytes, () => compareAndSwap(parts, swap, call));
    const { succeeded, revision, found } = await swapping;
    const entries = [found && foundEntryOf(found, this.#reading)];
    return resultOf({ succeeded, revision, entries });
  }

  watch<T = Value>(
    target: Key | KeyRange,
    options?: api.WatchOptions,
  ): AsyncIterableIterator<api.RevisionChanges<T>> {
    const reading = this.#reading;
    try {
      const span = this.#space.span(watchedSpanOf(target, this.common));
      const call = checkOption(this.common.options.watch, '', options);
      if (this.#watches >= this.#watchesMax) throw tooManyWatches(this.#watchesMax);
      const watch = new Watch(this.#connection, span, call, {
        changeOf: (event) => changeOf(event, reading),
        filter: this.#space.hidesLocksIn(span) ? new WatchFilter() : undefined,
        closing: this.closing.signal,
        count: (change) => {
          this.#watches += change;
        },
      });
      return watch as AsyncIterableIterator<api.RevisionChanges<T>>;
    } catch (error) {
      return failing(error);
    }
  }

  async lease(options?: api.LeaseOptions): Promise<api.Lease> {
    return await this.#openLease(checkOption(this.common.options.lease, '', options));
  }

  async lock(name: string, options?: api.LeaseOptions): Promise<api.Lock> {
    const call = checkOption(this.common.options.lease, '', options);
    return await this.#locks.take(name, call, options?.timeoutMs);
  }

  async locks(options?: api.CallOptions): Promise<api.LockInfo[]> {
    return await this.#locks.list(checkOption(this.common.options.call, '', options));
  }

  async breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean> {
    return await this.#locks.break(name, checkOption(this.common.options.breakLock, '', options));
  }

  /** The ms until a lease ends, whoever has opened it; 0 if it has ended. */
  async timeLeftOf(leaseId: api.LeaseId, options?: api.CallOptions): Promise<number> {
    const call = checkOption(this.common.options.call, '', options);
    const { ttl } = await this.#connection.call('leaseTimeToLive', { id: leaseId }, call);
    return Math.max(0, ttl) * 1_000;
  }

  async compact(revision: number, options?: api.CallOptions): Promise<void> {
    const call = checkOption(this.common.options.call, '', options);
    const checked = checkOption(whole({ min: 1 }), 'revision', revision);
    const remaining = this.#connection.remainderOf(call);
    await this.#connection.restores.timeline.starts.over(this.common.clock, call);
    await withAttempts((attempts) => {
      attempts.isRepeatable = true;
      return this.#past(checked, call, async () => {
        try {
          await this.#connection.call('compact', { revision: checked }, remaining(), attempts);
        } catch (error) {
          // The repeat of an attempt that was done finds nothing left to do.
          if (!attempts.isInDoubt || answerIn(error) !== 'compacted') throw error;
        }
      });
    });
  }

  close(): Promise<void> {
    this.#ended ??= this.#end();
    return this.#ended;
  }

  protected override readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    return this.#past(query.revision, call, () => this.#pages.read(query, call));
  }

  protected override async commit(
    operations: readonly StoreOperation[],
    call: CheckedCall,
  ): Promise<CommitResult> {
    if (operations.length > 0) {
      const written = await this.#write(operations, call);
      const { succeeded, revision, entries } = written;
      return { succeeded, revision, index: revision, ...(succeeded ? {} : { entries }) };
    }
    const { key } = this.#space.nothing;
    const { header } = await this.#connection.call('range', { key }, call);
    const revision = header?.revision ?? 0;
    return { succeeded: true, revision, index: revision };
  }

  #encode(value: Value): Uint8Array {
    const { codec, valueBytesMax, outstanding } = this.common;
    outstanding.admit();
    return codec.encode(value, valueBytesMax);
  }

  #write(operations: readonly StoreOperation[], call: CheckedCall): Promise<Written> {
    const bytes = operations.reduce((sum, one) => sum + bytesOfWrite(one), 0);
    return this.common.outstanding.during(bytes, () => this.#writer.commit(operations, call));
  }

  get #reading(): Reading {
    return { space: this.#space, codec: this.common.codec };
  }

  async #openLease(call: CheckedLease): Promise<api.Lease> {
    const grant = await withAttempts(() => grantLease(this.#connection, call));
    const lease = new EtcdLease(this.#connection, grant);
    this.#leases.add(lease);
    lease.signal.addEventListener('abort', () => this.#leases.delete(lease));
    return lease;
  }

  /** Says which revisions there are, if etcd refuses the one that a call names. */
  async #past<T>(revision: number, call: CheckedCall, run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      call.signal?.throwIfAborted();
      if (answerIn(error) === 'compacted') {
        throw compacted(revision, await oldestRevision(this.#connection, this.#space, call));
      }
      if (answerIn(error) !== 'future') throw error;
      throw notYet(revision, (await this.commit([], call)).revision);
    }
  }

  async #end(): Promise<void> {
    this.closing.abort(stopped('rejected'));
    this.#connection.stop();
    // Their keys go now, and not when their time is over.
    const closing = Array.from(this.#leases, (lease) => lease.close());
    const until = Promise.allSettled([
      ...closing,
      this.#idempotencyKeys?.close(),
      this.#ttlLeases.settled(),
    ]);
    await sleep(this.common.clock, closingTimeoutMs, { until });
    this.#connection.close();
  }
}

refuseClusterMethods(EtcdStore.prototype);

function checkOf(key: Uint8Array, revision: number | undefined): StoreOperation[] {
  return revision === undefined ? [] : [{ kind: 'check', key, revision }];
}

/** The result for one key instead of several. */
function resultOf({
  succeeded,
  revision,
  entries: [entry],
}: Pick<Written, 'succeeded' | 'revision' | 'entries'>): api.SetResult {
  const result = { succeeded, revision, index: revision };
  return entry ? { ...result, entry } : result;
}

function late({ timeoutMs }: CheckedCall): RaftError {
  const message = `the key was not free within ${timeoutMs} ms: other increments are under way`;
  return new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
}
