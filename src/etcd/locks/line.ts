/**
 * Those who hold or want one lock, as one store sees them.
 *
 *     report/694d5a1f3c8e0a07   the oldest key has the lock; its creation is the token
 *     report/694d5a1f3c8e0a12   waits until the key before it is deleted
 *     report/694d5a1f3c8e0a2b   waits for the second one
 *
 * Only the first waiter of this store asks etcd. The others wait until it has left. They share what
 * it has read, because no key can join the line before one that is there.
 */

import type { CheckedCall } from '../../api/call-options.js';
import type { Change } from '../../api/store.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import { onAbort } from '../../base/time/on-abort.js';
import type { Connection } from '../connection/connection.js';
import type { EtcdSpan } from '../key-space.js';
import type { EtcdTimeline } from '../newest.js';
import type { Received } from '../protobuf/messages.js';
import { Watch } from '../watches/watch.js';
import {
  despiteCompaction,
  isLockKey,
  type KeyValue,
  lockKeysIn,
  locksAmong,
  mayBeLockKey,
  partsOf,
  type RangeReader,
} from './lock-keys.js';

/** The key of a holder, or of somebody who waits. */
export type LockKey = Pick<KeyValue, 'key' | 'createRevision'>;
export type WaitingCall = CheckedCall & { readonly signal: AbortSignal };

const newestFirst = { sortOrder: 2, sortTarget: 2 } as const;

export class LockLine {
  /** What it knows is void in another history of etcd. */
  readonly timeline: EtcdTimeline;
  readonly #connection: Connection;
  readonly #stem: Uint8Array;
  readonly #span: EtcdSpan;
  /** The tokens of this store, the oldest first. */
  readonly #tokens: number[] = [];
  /** By token: what tells a waiter that it is the first one of this store. */
  readonly #wakers = new Map<number, () => void>();
  /** Invariant: it has all keys of the line that were created up to `#knownTo`, oldest first. */
  #known: LockKey[] = [];
  #knownTo = 0;

  /** `stem`: the keys of the line before their last slash. */
  constructor(connection: Connection, stem: Uint8Array) {
    this.#connection = connection;
    this.timeline = connection.restores.timeline;
    this.#stem = stem;
    // The id of a lease begins with a digit from 1 to f.
    const [key, rangeEnd] = ['/1', '/g'].map((end) => Buffer.concat([stem, Buffer.from(end)]));
    this.#span = { key: key as Buffer, rangeEnd: rangeEnd as Buffer };
  }

  get isEmpty(): boolean {
    return this.#tokens.length === 0;
  }

  /**
   * Resolves to true if `mine` has the lock, and to false if it is gone. Call `leave` later.
   *
   * The own key has to pass the same test as those of others. A test that no key passes would
   * otherwise give the lock to everybody.
   */
  async wait(mine: LockKey, call: WaitingCall): Promise<boolean> {
    const token = mine.createRevision;
    await this.#beFirst(token, call.signal);
    const read = patientRead(this.#connection, call);
    for (;;) {
      const knownTo = this.#knownTo;
      const before = await despiteCompaction(() => this.#before(token, read));
      if (before === undefined) {
        const isInLine = this.#known[0]?.createRevision === token;
        if (isInLine && this.#knownTo > knownTo) return true;
        const isMissing = !isInLine && token <= this.#knownTo;
        // If our key is gone, the next waiter takes the lock. We must not take it, too.
        if ((await seenAt(read, mine)) === undefined) return false;
        if (isMissing) throw notInLine();
        return true;
      }
      await untilGone(this.#connection, before, call);
      this.forget(before.createRevision);
    }
  }

  /** The next waiter of this store goes on. */
  leave(token: number): void {
    if (!this.#wakers.delete(token)) return;
    this.#tokens.splice(this.#tokens.indexOf(token), 1);
    this.#wakers.get(this.#tokens[0] ?? 0)?.();
  }

  /** The key of this token is gone. */
  forget(token: number): void {
    const at = this.#known.findIndex(({ createRevision }) => createRevision >= token);
    if (this.#known[at]?.createRevision === token) this.#known.splice(at, 1);
  }

  /** Reads who has the lock. Resolves to `undefined` for a holder with another token. */
  async holder(read: RangeReader, token: number | undefined): Promise<LockKey | undefined> {
    await despiteCompaction(() => this.#readAll(read));
    const [first] = this.#known;
    return token === undefined || first?.createRevision === token ? first : undefined;
  }

  async #beFirst(token: number, signal: AbortSignal): Promise<void> {
    // The answers of etcd may come in another order than that of the keys.
    const at = this.#tokens.findLastIndex((other) => other < token) + 1;
    this.#tokens.splice(at, 0, token);
    let wake = (): void => {};
    const woken = new Promise<void>((resolve) => {
      wake = resolve;
    });
    this.#wakers.set(token, wake);
    using _ = onAbort(signal, wake);
    if (at > 0) await woken;
    signal.throwIfAborted();
  }

  /** The newest key that is older than the token, and may still be there. */
  async #before(token: number, read: RangeReader): Promise<LockKey | undefined> {
    const { keysForWaiter, lineChecksMax } = this.#connection.limits;
    if (token > this.#knownTo) await this.#readIfShort(read);
    if (token <= this.#knownTo && this.#countBefore(token) <= lineChecksMax) {
      return this.#known[this.#countBefore(token) - 1];
    }
    const older = { ...this.#span, maxCreateRevision: token - 1, keysOnly: true };
    const { kvs, more } = await read({ ...older, ...newestFirst, limit: keysForWaiter });
    for (const kv of kvs.filter((one) => this.#belongs(one) && mayBeLockKey(one))) {
      if ((await seenAt(read, kv)) !== undefined) return kv;
    }
    // Data is in the way. etcd would load all of it for each further page in this order.
    if (more) await this.#readAll(read);
    else this.#known.splice(0, this.#countBefore(token));
    return this.#known[this.#countBefore(token) - 1];
  }

  #countBefore(token: number): number {
    const at = this.#known.findIndex(({ createRevision }) => createRevision >= token);
    return at < 0 ? this.#known.length : at;
  }

  async #readIfShort(read: RangeReader): Promise<void> {
    const { keysForWaiter } = this.#connection.limits;
    const first = { ...this.#span, limit: keysForWaiter, keysOnly: true };
    const { header, kvs, more, count } = await read(first);
    if (more) {
      if (count <= keysForWaiter * this.#tokens.length) await this.#readAll(read);
      return;
    }
    const revision = header?.revision ?? 0;
    // Where all keys are of this store, there is nobody to overlook.
    const areOwn = kvs.every(({ modRevision }) => this.#wakers.has(modRevision));
    const locks = [...(areOwn ? kvs : await locksAmong(read, kvs, revision))];
    locks.sort((a, b) => a.createRevision - b.createRevision);
    this.#learn(locks, revision);
  }

  async #readAll(read: RangeReader): Promise<void> {
    const { locks, revision } = await lockKeysIn(read, this.#span, 0, this.#connection.limits);
    this.#learn(locks, revision);
  }

  #learn(locks: readonly KeyValue[], revision: number): void {
    if (revision < this.#knownTo) return;
    this.#knownTo = revision;
    // A key that is no copy would keep the whole answer in memory.
    this.#known = locks
      .filter((kv) => this.#belongs(kv))
      .map(({ key, createRevision }) => ({ key: Uint8Array.from(key), createRevision }));
  }

  /** The span also has the keys of locks with longer names. */
  #belongs({ key }: KeyValue): boolean {
    return partsOf(key).stem.equals(this.#stem);
  }
}

function notInLine(): RaftError {
  const message =
    'the key of this caller is in etcd, but a read of the keys of its lock does not show it, so ' +
    'nobody can tell who holds the lock; connect without a proxy, to a version in docs/etcd/README.md';
  return new RaftError('RAFT_WRONG_SERVER', message, { details: { outcome: 'rejected' } });
}

/** Waits until the key is deleted, or is no lock key any more. */
export async function untilGone(
  connection: Connection,
  lockKey: LockKey,
  call: WaitingCall,
): Promise<void> {
  const read = patientRead(connection, call);
  const span = { key: lockKey.key, rangeEnd: new Uint8Array(0) };
  for (;;) {
    const since = await seenAt(read, lockKey);
    if (since === undefined) return;
    try {
      const watch = new Watch(connection, span, { ...call, since }, { changeOf: deletionOf });
      const { value } = await watch.next().finally(() => watch.return());
      if (value?.changes.length > 0) return;
    } catch (error) {
      call.signal.throwIfAborted();
      // The history was shortened before the watch has seen it.
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
  }
}

function deletionOf({ type, kv }: Received<'Event'>): Change | undefined {
  if (type === 0) return undefined;
  return { type: 'delete', key: '', value: undefined, revision: kv?.modRevision ?? 0 };
}

/** The revision of etcd, or `undefined` if the lock key is not there. */
async function seenAt(
  read: RangeReader,
  { key, createRevision }: LockKey,
): Promise<number | undefined> {
  const { header, kvs } = await read({ key });
  const isThere = kvs[0]?.createRevision === createRevision && isLockKey(kvs[0]);
  return isThere ? header?.revision : undefined;
}

function patientRead(connection: Connection, call: WaitingCall): RangeReader {
  return (request) => connection.callUntilAnswered('range', request, call);
}
