/**
 * The wait queue of one lock in etcd, as seen by one store. Each holder or waiter has a key
 * `NAME/LEASE_ID`. Keys are ordered by their create revision, which is also the fencing token:
 *
 *     report/694d5a1f3c8e0a07   the oldest key holds the lock
 *     report/694d5a1f3c8e0a12   waits until the first key is deleted
 *     report/694d5a1f3c8e0a2b   waits until the second key is deleted
 *
 * Only this store's first waiter reads and watches etcd. The store's other waiters sleep until the
 * first has left, and then reuse the keys that the first has read. That list remains valid, because
 * a new key can never join the queue ahead of an existing one.
 */

import type { CheckedCall } from '../../api/call-options.ts';
import type { Change } from '../../api/store.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { withResolvers } from '../../base/runtime/promises.ts';
import { untilAborted } from '../../base/time/call-deadline.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { Connection } from '../connection/connection.ts';
import type { EtcdSpan } from '../key-space.ts';
import type { EtcdTimeline } from '../newest-revision.ts';
import type { Received } from '../protobuf/messages.ts';
import { Watch } from '../watches/watch.ts';
import {
  isLockKey,
  type KeyValue,
  lockKeysIn,
  locksAmong,
  mayBeLockKey,
  partsOf,
  type RangeReader,
  retryOnCompaction,
} from './lock-keys.ts';

/** The key of a lock's holder or of a waiter. */
export type LockKey = Pick<KeyValue, 'key' | 'createRevision'>;
export type WaitingCall = CheckedCall & { readonly signal: AbortSignal };

/** Sorts by create revision in descending order. */
const newestFirst = { sortOrder: 2, sortTarget: 2 } as const;

export class LockQueue {
  /** The etcd history that this queue belongs to. Its cached keys are invalid after a restore. */
  readonly timeline: EtcdTimeline;
  readonly #connection: Connection;
  readonly #stem: Uint8Array;
  readonly #span: EtcdSpan;
  /** The tokens of this store's holder and waiters, oldest first. */
  readonly #tokens: number[] = [];
  /** By token, the callback that wakes a waiter when it becomes this store's first. */
  readonly #wakers = new Map<number, () => void>();
  /**
   * The cached queue, oldest first. Invariant: it includes every existing key that was created up
   * to revision `#knownTo`.
   */
  #known: LockKey[] = [];
  #knownTo = 0;
  /** The running read of the queue. `ended` never rejects. */
  #refresh: { readonly ended: Promise<void>; readonly controller: AbortController } | undefined;

  /** `stem` is the part of the queue's keys before the last slash. */
  constructor(connection: Connection, stem: Uint8Array) {
    this.#connection = connection;
    this.timeline = connection.restores.timeline;
    this.#stem = stem;
    // A hexadecimal lease id begins with a digit from 1 to f.
    const [key, rangeEnd] = ['/1', '/g'].map((end) => Buffer.concat([stem, Buffer.from(end)]));
    this.#span = { key: key as Buffer, rangeEnd: rangeEnd as Buffer };
  }

  get isEmpty(): boolean {
    return this.#tokens.length === 0;
  }

  /**
   * Waits for the lock. Resolves to true once `mine` holds it, or to false if that key was deleted.
   * The caller must call `leave` afterwards.
   *
   * The caller's own key must pass the same test for lock keys as everyone else's. Otherwise a test
   * that no key passes would grant the lock to every caller.
   */
  async wait(mine: LockKey, call: WaitingCall): Promise<boolean> {
    const token = mine.createRevision;
    await this.#waitUntilFirst(token, call.signal);
    if (this.#refresh) await untilAborted(this.#refresh.ended, call.signal);
    const read = retryingReader(this.#connection, call);
    for (;;) {
      const knownTo = this.#knownTo;
      const before = await retryOnCompaction(() => this.#findPredecessor(token, call));
      if (before === undefined) {
        const isFirstInQueue = this.#known[0]?.createRevision === token;
        if (isFirstInQueue && this.#knownTo > knownTo) return true;
        const isMissing = !isFirstInQueue && token <= this.#knownTo;
        // If our key is gone, the next waiter takes the lock, so we must not take it as well.
        if ((await revisionIfPresent(read, mine)) === undefined) return false;
        if (isMissing) throw notInQueueError();
        return true;
      }
      await untilGone(this.#connection, before, call);
      this.forget(before.createRevision);
    }
  }

  /** Removes a token of this store from the queue, and wakes the store's first remaining waiter. */
  leave(token: number): void {
    if (!this.#wakers.delete(token)) return;
    this.#tokens.splice(this.#tokens.indexOf(token), 1);
    this.#wakers.get(this.#tokens[0] ?? 0)?.();
    if (this.isEmpty) this.#refresh?.controller.abort();
  }

  /** Removes the key with this token from the cache, because it was deleted. */
  forget(token: number): void {
    const at = this.#known.findIndex(({ createRevision }) => createRevision >= token);
    if (this.#known[at]?.createRevision === token) this.#known.splice(at, 1);
  }

  /**
   * Reads the current holder. Resolves to `undefined` if there is none, or if `token` is given and
   * the holder has a different one.
   */
  async holder(read: RangeReader, token: number | undefined): Promise<LockKey | undefined> {
    await retryOnCompaction(() => this.#readAll(read));
    const [first] = this.#known;
    return token === undefined || first?.createRevision === token ? first : undefined;
  }

  async #waitUntilFirst(token: number, signal: AbortSignal): Promise<void> {
    // Insert in token order, because etcd's responses may arrive in a different order.
    const at = this.#tokens.findLastIndex((other) => other < token) + 1;
    this.#tokens.splice(at, 0, token);
    const { promise: woken, resolve: wake } = withResolvers();
    this.#wakers.set(token, wake);
    using _ = onAbort(signal, wake);
    if (at > 0) await woken;
    signal.throwIfAborted();
  }

  /**
   * Finds the predecessor to wait for: the newest key that is older than `token` and may still
   * exist.
   */
  async #findPredecessor(token: number, call: WaitingCall): Promise<LockKey | undefined> {
    const { keysForWaiter, lineChecksMax } = this.#connection.limits;
    const read = retryingReader(this.#connection, call);
    if (token > this.#knownTo) await untilAborted(this.#startRefresh(call), call.signal);
    if (token <= this.#knownTo && this.#countBefore(token) <= lineChecksMax) {
      return this.#known[this.#countBefore(token) - 1];
    }
    const older = { ...this.#span, maxCreateRevision: token - 1, keysOnly: true };
    const { kvs, more } = await read({ ...older, ...newestFirst, limit: keysForWaiter });
    for (const kv of kvs.filter((one) => this.#belongs(one) && mayBeLockKey(one))) {
      if ((await revisionIfPresent(read, kv)) !== undefined) return kv;
    }
    // Ordinary keys in the span may hide older lock keys. Read the span in key order, because etcd
    // would load all of it for every further page sorted by revision.
    if (more) await this.#readAll(read);
    else this.#known.splice(0, this.#countBefore(token));
    return this.#known[this.#countBefore(token) - 1];
  }

  /**
   * Reads the queue on behalf of all of this store's waiters. The read continues if the first waiter
   * gives up. Under overload, each waiter has too little time left to finish the read by itself.
   */
  #startRefresh(call: WaitingCall): Promise<void> {
    const controller = new AbortController();
    const reading = this.#readIfShort(
      retryingReader(this.#connection, { ...call, signal: controller.signal }),
    );
    const end = (): void => {
      if (this.#refresh?.controller === controller) this.#refresh = undefined;
    };
    this.#refresh = { ended: reading.then(end, end), controller };
    return reading;
  }

  #countBefore(token: number): number {
    const at = this.#known.findIndex(({ createRevision }) => createRevision >= token);
    return at < 0 ? this.#known.length : at;
  }

  /**
   * Reads the whole queue into the cache, unless it is long compared with the number of local
   * waiters.
   */
  async #readIfShort(read: RangeReader): Promise<void> {
    const { keysForWaiter } = this.#connection.limits;
    const first = { ...this.#span, limit: keysForWaiter, keysOnly: true };
    const { header, kvs, more, count } = await read(first);
    if (more) {
      if (count <= keysForWaiter * this.#tokens.length) await this.#readAll(read);
      return;
    }
    const revision = header?.revision ?? 0;
    // If all keys belong to this store, no other client can be overlooked, so skip the check for
    // lock keys.
    const areOwn = kvs.every(({ modRevision }) => this.#wakers.has(modRevision));
    const locks = [...(areOwn ? kvs : await locksAmong(read, kvs, revision))];
    locks.sort((a, b) => a.createRevision - b.createRevision);
    this.#updateKnown(locks, revision);
  }

  async #readAll(read: RangeReader): Promise<void> {
    const { locks, revision } = await lockKeysIn(read, this.#span, 0, this.#connection.limits);
    this.#updateKnown(locks, revision);
  }

  #updateKnown(locks: readonly KeyValue[], revision: number): void {
    if (revision < this.#knownTo) return;
    this.#knownTo = revision;
    // Copy each key, because a view would keep the whole response in memory.
    this.#known = locks
      .filter((kv) => this.#belongs(kv))
      .map(({ key, createRevision }) => ({ key: Uint8Array.from(key), createRevision }));
  }

  /**
   * Whether a key belongs to this lock. The span also contains the keys of locks with longer names.
   */
  #belongs({ key }: KeyValue): boolean {
    return partsOf(key).stem.equals(this.#stem);
  }
}

function notInQueueError(): RaftError {
  const message =
    "Cannot determine who holds the lock: this caller's lock key exists in etcd, but is missing " +
    "from a range read of the lock's keys. Connect to etcd directly instead of through a proxy, " +
    'and use a supported etcd version (see docs/etcd/README.md).';
  return new RaftError('RAFT_WRONG_SERVER', message, { details: { outcome: 'rejected' } });
}

/** Waits until the key is deleted or is no longer a lock key. */
export async function untilGone(
  connection: Connection,
  lockKey: LockKey,
  call: WaitingCall,
): Promise<void> {
  const read = retryingReader(connection, call);
  const span = { key: lockKey.key, rangeEnd: new Uint8Array(0) };
  for (;;) {
    const since = await revisionIfPresent(read, lockKey);
    if (since === undefined) return;
    try {
      const watch = new Watch(connection, span, { ...call, since }, { changeOf: deletionOf });
      const { value } = await watch.next().finally(() => watch.return());
      if (value?.changes.length > 0) return;
    } catch (error) {
      call.signal.throwIfAborted();
      // A compaction overtook the watch. Read the key again and start a new watch.
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
  }
}

/** Converts a delete event to a change, and drops a put (type 0). Callers ignore the key. */
function deletionOf({ type, kv }: Received<'Event'>): Change | undefined {
  if (type === 0) return undefined;
  return { type: 'delete', key: '', value: undefined, revision: kv?.modRevision ?? 0 };
}

/** Returns etcd's current revision if the lock key still exists, and `undefined` otherwise. */
async function revisionIfPresent(
  read: RangeReader,
  { key, createRevision }: LockKey,
): Promise<number | undefined> {
  const { header, kvs } = await read({ key });
  const isThere = kvs[0]?.createRevision === createRevision && isLockKey(kvs[0]);
  return isThere ? header?.revision : undefined;
}

function retryingReader(connection: Connection, call: WaitingCall): RangeReader {
  return (request) => connection.callUntilResponse('range', request, call);
}
