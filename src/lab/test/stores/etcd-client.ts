/**
 * The store client that `simulate` gives to a program that targets etcd. It talks to simulated
 * balsa nodes, but accepts only what a store on etcd accepts, and rejects the rest with the etcd
 * engine's own code and errors.
 *
 * A write that is far from every limit goes to the nodes as it is. Any other write is planned on the
 * client, as on etcd (`api/writes/plans.ts`), and each commit of that plan is first translated to
 * etcd's request and measured (`etcd-request.ts`).
 */
import type { CheckedLease } from '../../../api/call-options.js';
import { keyBytes } from '../../../api/key-range.js';
import type { CommitCall, CommitResult, StoreOperation } from '../../../api/operation.js';
import type * as api from '../../../api/store.js';
import type { Key, Value } from '../../../api/store.js';
import { orRejected } from '../../../api/store-errors.js';
import { bytesOfWrite } from '../../../api/write-limits.js';
import type { Decider } from '../../../api/writes/key-writes.js';
import type { CalledWrite } from '../../../api/writes/plan-execution.js';
import { anyList, checkOption } from '../../../base/options/options.js';
import { EmbeddedClient } from '../../../client/embedded-client.js';
import type { ClientSetup } from '../../../client/setup.js';
import { stubClusterMethods } from '../../../etcd/cluster-methods.js';
import type { OperationOf } from '../../../etcd/connection/transaction-parts.js';
import { KeySpace } from '../../../etcd/key-space.js';
import { etcdLimits } from '../../../etcd/limits.js';
import { lockNameBytes } from '../../../etcd/locks/locks.js';
import { rejectPeek, storeLimitsOf } from '../../../etcd/store-limits.js';
import { checkComparisons } from '../../../etcd/writes/range-guards.js';
import { checkRequest, type GuardedRange } from './etcd-request.js';
import type { EtcdTarget } from './etcd-target.js';

/** A write with at most this many keys and bytes of values is within every limit of etcd. */
const smallWrite = { keys: 32, bytes: 2 ** 19 };
const listOfKeys = anyList<Key>('keys');

export function etcdEngineOptions(etcd: EtcdTarget): ClientSetup['engine'] {
  return { ...storeLimitsOf(etcd), hasEmptyKey: false, hasSessions: false };
}

/** Removes the methods that a store on etcd lacks, and adds its stubs for those of a cluster. */
export function removeEmbeddedMethods(store: object): void {
  for (const name of ['machine', 'submit', 'query', 'readIndex'])
    Object.defineProperty(store, name, { value: undefined });
  stubClusterMethods(store);
}

/** A handle to a client that was created with `etcdEngineOptions`. */
export class EtcdLikeClient extends EmbeddedClient {
  readonly #etcd: EtcdTarget;
  readonly #space: KeySpace;

  constructor(client: EmbeddedClient, etcd: EtcdTarget) {
    super(client);
    this.#etcd = etcd;
    this.#space = new KeySpace(etcd);
    const nodes = this.decider as Decider;
    this.decider = { decides: (write) => isSmall(write), commit: (write) => nodes.commit(write) };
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

  protected override hasOperation(operation: StoreOperation): boolean {
    const { comparedBytesMax } = etcdLimits;
    return operation.kind !== 'value' || (operation.expected?.length ?? 0) <= comparedBytesMax;
  }

  protected override async commit(
    operations: readonly StoreOperation[],
    call: CommitCall,
  ): Promise<CommitResult> {
    const { operationsMax } = this.common;
    const guards = operations.filter((one) => one.kind === 'range');
    for (const { count } of guards) checkComparisons(count + guards.length, operationsMax);
    const reads = guards.map((guard) => this.#keysIn(guard, call));
    const ranges = reads.length > 0 ? await Promise.all(reads) : [];
    checkRequest(operations, { etcd: this.#etcd, space: this.#space, operationsMax, ranges });
    return await super.commit(operations, call);
  }

  /** Reads a guarded range again, as the etcd engine does, because each key needs a comparison. */
  async #keysIn(guard: OperationOf<'range'>, call: CommitCall): Promise<GuardedRange> {
    const limit = guard.count;
    const query = { ...guard.span, limit, isReverse: false, revision: 0, what: 'keys' } as const;
    const read = { ...call, consistency: 'linearizable' } as const;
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
