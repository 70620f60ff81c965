/**
 * Makes the calls of the etcd-backed store treat a key as missing once its TTL has run out. etcd
 * itself deletes the key up to seconds later, or much later after a restart or an election.
 *
 * A key's lease id encodes a short _window_ of time in which the key expires (`expiry-window.ts`).
 * The key is _due_ once that window has begun. A call that finds a due key waits for the end of the
 * window, so that the key expires neither early nor late. It then deletes the key, as etcd would
 * soon do itself. Merely hiding the key would not be enough, because a delayed write could extend
 * its TTL and bring it back. The deletion makes the expiry final before any caller observes it.
 *
 * This machine's clock may be wrong, so it never suffices for a deletion. `expired-keys.ts` has the
 * evidence that does, and what a call does without it.
 */
import type { CheckedCall } from '../../api/call-options.ts';
import { RaftError } from '../../base/errors.ts';
import { sleep } from '../../base/time/clock.ts';
import type { Connection } from '../connection/connection.ts';
import { leaseBelow, notModifiedAfter, testOf } from '../connection/transaction-parts.ts';
import { etcdErrorIn } from '../failure.ts';
import { type EtcdSpan, nameOf, spanFrom } from '../key-space.ts';
import {
  type KeyValue,
  keysOnlyPages,
  type RangeReader,
  retryOnCompaction,
} from '../locks/lock-keys.ts';
import type { Outgoing } from '../protobuf/messages.ts';
import { readPageThatFits } from '../reads/page-size-limit.ts';
import { ExpiredKeys, endOf, type Purpose } from './expired-keys.ts';
import { firstDueId, windowOf } from './expiry-window.ts';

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
  #expiredKeys: ExpiredKeys | undefined;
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
    await this.delete(due, 'read').catch((error) => {
      // Reads must still work for a read-only user, and on an etcd that accepts no writes.
      const name = etcdErrorIn(error);
      if (name !== 'denied' && name !== 'corrupt' && name !== 'full') throw error;
    });
    // A key that was rewritten during its window may never have expired.
    const unsure = due.filter((kv) => endOf([kv]) > this.#wallMs);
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

  /**
   * Waits until due keys have expired, and deletes them. If etcd does not confirm their expiry, they
   * stay, which is an error only for the purpose `condition`.
   */
  async delete(due: readonly KeyValue[], purpose: Purpose): Promise<void> {
    if (due.length === 0) return;
    await this.#waitUntil(endOf(due));
    if (this.#call.isStale) return;
    this.#expiredKeys ??= new ExpiredKeys(this.#connection, this.#call.remaining);
    if (await this.#expiredKeys.delete(due, purpose)) this.hasDeleted = true;
  }

  /** Deletes the due keys in the spans, for a write that cannot include `noneDue` itself. */
  async deleteIn(spans: readonly EtcdSpan[], purpose: Purpose): Promise<void> {
    for (const left = [...spans]; left.length > 0;) {
      const some = left.splice(0, this.#limits.expiredDeletesMax);
      const test = testOf(some.map((span) => this.noneDue(span)));
      const { succeeded } = await this.#connection.call('txn', test, this.#call.remaining());
      if (succeeded) continue;
      await Promise.all(
        some.map((span) => retryOnCompaction(() => this.#scanAndDelete(span, purpose))),
      );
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

  async #scanAndDelete(span: EtcdSpan, purpose: Purpose): Promise<void> {
    for await (const page of keysOnlyPages(this.#read, span, 0, this.#limits)) {
      await this.delete(await this.dueIn({ ...page, keysOnly: true }), purpose);
    }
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

/** Returns the span from the first to the last of some keys, which are sorted in either order. */
function spanOf(kvs: readonly KeyValue[]): EtcdSpan {
  const ends = [kvs[0], kvs.at(-1)].map((kv) => (kv as KeyValue).key);
  return spanFrom(...(ends.sort(Buffer.compare) as [Uint8Array, Uint8Array]));
}
