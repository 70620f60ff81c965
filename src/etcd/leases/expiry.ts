/**
 * Makes the calls of the etcd-backed store treat a key as missing once its TTL has run out. etcd
 * itself deletes the key up to seconds later, or much later after a restart or an election.
 *
 * A key's lease id encodes a short _window_ of time in which the key expires (`expiry-window.ts`).
 * The key is _due_ once that window has begun. A call that finds a due key waits for the end of the
 * window, so that the key expires neither early nor late. It then revokes the key's lease, as etcd
 * would soon do itself. Merely hiding the key would not be enough, because a delayed write could
 * extend its TTL and bring it back. The revoke makes the deletion final before any caller observes
 * it.
 *
 * If etcd still has a lot of time on the lease, then either etcd has restarted the lease or this
 * machine's clock is wrong. A wrong clock must not destroy data, so the lease stays. A read then
 * only hides the key, and a write deletes only the due keys that it depends on.
 */
import type { CheckedCall } from '../../api/call-options.js';
import type { LeaseId } from '../../api/store.js';
import { RaftError } from '../../base/errors.js';
import { sleep } from '../../base/time/clock.js';
import type { Connection } from '../connection/connection.js';
import { leaseBelow, leaseIs, notModifiedAfter } from '../connection/transaction-parts.js';
import { etcdErrorIn } from '../failure.js';
import { type EtcdSpan, nameOf, spanFrom } from '../key-space.js';
import {
  type KeyValue,
  keysOnlyPages,
  type RangeReader,
  retryOnCompaction,
} from '../locks/lock-keys.js';
import type { Outgoing } from '../protobuf/messages.js';
import { readPageThatFits } from '../reads/page-size-limit.js';
import { firstDueId, windowOf } from './expiry-window.js';

/**
 * etcd confirms an expiry if the lease has at most this many seconds left. A lease outlasts its
 * window, because etcd grants whole seconds, and at least two.
 */
const confirmingSeconds = 5;
/**
 * If a lease still exists this long after its window, etcd has restarted it or this machine's clock
 * is wrong. Asking etcd about each such lease would only slow down every scan.
 */
const overdueMs = 60_000;

/** Consecutive keys that were read at one revision, in either order. */
export interface ReadKeys {
  readonly kvs: readonly KeyValue[];
  readonly revision: number;
  readonly keysOnly: boolean;
}

export interface ExpiryCall {
  /** Returns the call's options with its remaining timeout. */
  readonly remaining: () => CheckedCall;
  /** The time on the store's monotonic clock that decides which keys are due for this call. */
  readonly atMs: number;
  /** Whether the call must work without a leader. Such a call changes nothing. Default false. */
  readonly isStale?: boolean;
}

/** The handling of expired keys by one call. */
export class Expiry {
  /** Whether a key that the call has read was deleted afterwards, because it had expired. */
  hasDeleted = false;
  readonly #connection: Connection;
  readonly #call: ExpiryCall;
  /** For each due lease that the call has found, whether it is gone. */
  #leases: Map<LeaseId, Promise<boolean>> | undefined;
  #knownWallMs: number | undefined;

  constructor(connection: Connection, call: ExpiryCall) {
    this.#connection = connection;
    this.#call = call;
  }

  /** Returns a comparison that fails if a key in the span is due. */
  noneDue(span: EtcdSpan): Outgoing<'Compare'> {
    return leaseBelow(span, firstDueId(this.#wallMs));
  }

  /** Whether a key is due. It must have been read with its lease. */
  isDue({ lease }: KeyValue): boolean {
    const window = lease === '0' ? undefined : windowOf(lease);
    return window !== undefined && window.fromMs <= this.#wallMs;
  }

  /** Whether a page has a due key, or might have one because etcd omitted the lease ids. */
  mayHaveDue(page: ReadKeys): boolean {
    return this.#lacksLeases(page) || page.kvs.some((kv) => this.isDue(kv));
  }

  /** Returns the due keys of a page, with their leases. */
  async dueIn(page: ReadKeys): Promise<readonly KeyValue[]> {
    if (this.#lacksLeases(page)) return await this.#findDue(page);
    return page.kvs.filter((kv) => this.isDue(kv));
  }

  /** Returns the names of the keys that a read must omit from a page, because they have expired. */
  async expiredIn(page: ReadKeys): Promise<ReadonlySet<string>> {
    const due = await this.dueIn(page);
    const expired = new Set(due.map(({ key }) => nameOf(key)));
    if (due.length === 0) return expired;
    await this.#expire(due);
    // A key that was rewritten during its window may never have expired.
    const unsure = due.filter((kv) => endOf(kv) > this.#wallMs);
    if (unsure.length === 0) return expired;
    const before = new Map(unsure.map((kv) => [nameOf(kv.key), kv]));
    for await (const { kvs } of keysOnlyPages(this.#read, spanOf(unsure), 0, this.#limits)) {
      for (const { key, createRevision, modRevision, lease } of kvs) {
        const old = before.get(nameOf(key));
        const isRewritten = old?.createRevision === createRevision && old.modRevision < modRevision;
        if (isRewritten && old.lease !== lease) expired.delete(nameOf(key));
      }
    }
    return expired;
  }

  /** Deletes due keys for a write, unless they have been given another lease in the meantime. */
  async delete(due: readonly KeyValue[]): Promise<void> {
    const deletes = (await this.#expire(due)).map(({ key, lease }) => {
      return { txn: { compare: [leaseIs(key, lease)], success: [{ deleteRange: { key } }] } };
    });
    while (deletes.length > 0) {
      const success = deletes.splice(0, this.#limits.expiredDeletesMax);
      await this.#connection.call('txn', { success }, this.#call.remaining());
    }
  }

  /** Deletes the due keys in the spans, for a write that cannot include `noneDue` itself. */
  async deleteIn(spans: readonly EtcdSpan[]): Promise<void> {
    for (const left = [...spans]; left.length > 0;) {
      const some = left.splice(0, this.#limits.expiredDeletesMax);
      const compare = some.map((span) => this.noneDue(span));
      const { succeeded } = await this.#connection.call('txn', { compare }, this.#call.remaining());
      if (succeeded) continue;
      await Promise.all(some.map((span) => retryOnCompaction(() => this.#scanAndDelete(span))));
    }
  }

  get #limits(): Connection['limits'] {
    return this.#connection.limits;
  }

  /** The call's time on the wall clock, which most calls never need. */
  get #wallMs(): number {
    this.#knownWallMs ??= this.#call.atMs + this.#connection.wallOffsetMs();
    return this.#knownWallMs;
  }

  get #read(): RangeReader {
    const { remaining, isStale: serializable } = this.#call;
    return (request) => this.#connection.call('range', { ...request, serializable }, remaining());
  }

  #lacksLeases({ kvs, keysOnly }: ReadKeys): boolean {
    if (!keysOnly || kvs.length === 0 || this.#connection.listsLeases) return false;
    return kvs.every(({ lease }) => lease === '0');
  }

  async #scanAndDelete(span: EtcdSpan): Promise<void> {
    for await (const page of keysOnlyPages(this.#read, span, 0, this.#limits)) {
      await this.delete(await this.dueIn({ ...page, keysOnly: true }));
    }
  }

  /** Waits until due keys have expired, and revokes their leases. Returns the keys that remain. */
  async #expire(due: readonly KeyValue[]): Promise<readonly KeyValue[]> {
    if (due.length === 0) return due;
    await this.#waitUntil(due.reduce((latestMs, kv) => Math.max(latestMs, endOf(kv)), 0));
    if (this.#call.isStale) return due;
    this.#leases ??= new Map();
    const leases = this.#leases;
    for (const { lease } of due.filter((kv) => endOf(kv) + overdueMs > this.#wallMs)) {
      if (!leases.has(lease)) leases.set(lease, this.#revoke(lease));
    }
    const areGone = await Promise.all(due.map(({ lease }) => leases.get(lease)));
    this.hasDeleted ||= areGone.includes(true);
    return due.filter((_, at) => !areGone[at]);
  }

  async #waitUntil(wallMs: number): Promise<void> {
    const { clock } = this.#connection;
    const waitMs = wallMs - this.#wallMs - (clock.nowMs() - this.#call.atMs);
    if (waitMs <= 0) return;
    const { signal, timeoutMs } = this.#call.remaining();
    await sleep(clock, Math.min(waitMs, timeoutMs), signal ? { signal } : {});
    signal?.throwIfAborted();
    if (waitMs <= timeoutMs) return;
    const message =
      'The call timed out while it waited for a key to expire, which can take up to 256 ms on ' +
      "etcd. Use a longer 'timeoutMs'.";
    throw new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
  }

  /** Revokes an expired lease if etcd confirms the expiry. Resolves to whether it is gone. */
  async #revoke(id: LeaseId): Promise<boolean> {
    const { remaining } = this.#call;
    try {
      const { ttl } = await this.#connection.call('leaseTimeToLive', { id }, remaining());
      if (ttl > confirmingSeconds) return false;
      await this.#connection.call('leaseRevoke', { id }, remaining());
      return true;
    } catch (error) {
      // Ignore permission and corruption errors, because reads must still work for a read-only user
      // and on an etcd that accepts no writes.
      const name = etcdErrorIn(error);
      if (name !== 'leaseNotFound' && name !== 'denied' && name !== 'corrupt') throw error;
      return name === 'leaseNotFound';
    }
  }

  /**
   * Finds the due keys of a page that has no leases, because etcd 3.7 omits them with the values.
   * The values are read only if etcd can't confirm that the page is current and has no due key.
   */
  async #findDue({ kvs, revision }: ReadKeys): Promise<KeyValue[]> {
    const span = spanOf(kvs);
    const { remaining, isStale: serializable } = this.#call;
    const compare = [this.noneDue(span), notModifiedAfter(span, revision)];
    const success = [{ range: { ...span, serializable, countOnly: true } }];
    const response = await this.#connection
      .call('txn', { compare, success }, remaining())
      .catch((error) => {
        if (etcdErrorIn(error) !== 'full' && etcdErrorIn(error) !== 'corrupt') throw error;
      });
    if (response?.responses[0]?.range?.count === kvs.length) return [];
    const due: KeyValue[] = [];
    for (let { key } = span, limit = kvs.length; ;) {
      const request = { ...span, key, revision };
      const page = await readPageThatFits({ limit }, (fewer) =>
        this.#read({ ...request, limit: fewer }),
      );
      for (const kv of page.kvs) if (this.isDue(kv)) due.push(kv);
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) return due;
      key = spanFrom(last.key, last.key).rangeEnd;
      limit = 2 * page.limit;
    }
  }
}

/** Returns the wall clock time by which a due key has certainly expired. */
function endOf({ lease }: KeyValue): number {
  return windowOf(lease)?.toMs ?? 0;
}

/** Returns the span from the first to the last of some keys, which are sorted in either order. */
function spanOf(kvs: readonly KeyValue[]): EtcdSpan {
  const ends = [kvs[0], kvs.at(-1)].map((kv) => (kv as KeyValue).key);
  return spanFrom(...(ends.sort(Buffer.compare) as [Uint8Array, Uint8Array]));
}
