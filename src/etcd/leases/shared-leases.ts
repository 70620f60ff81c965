/**
 * Finds an existing etcd lease for a new key with `ttlMs`, in constant time.
 *
 * A key can join a lease if it expires within the lease's _window_, a period whose width is one of
 * a few fixed ones (`expiry-window.ts`). For each width, time is cut into _buckets_ of that width,
 * and a lease is filed under the bucket in which its window begins. A window that contains a given
 * time therefore begins in the bucket of that time, or in the one before:
 *
 *     buckets   |         |         |         |
 *     window          |---------|
 *     key                     ^ expires here
 */

import { widthFor, widthsMs } from './expiry-window.ts';
import type { TtlLease } from './ttl-lease.ts';

export interface NewKey {
  readonly ttlMs: number;
  /** The wall clock time at which the key expires. */
  readonly expiryMs: number;
  /** The current time on the local monotonic clock. */
  readonly nowMs: number;
}

export class SharedLeases {
  readonly #leaseKeysMax: number;
  /** Holds only the newest lease of each bucket, which accepts keys for longest. */
  readonly #byBucket = new Map<string, TtlLease>();

  constructor(leaseKeysMax: number) {
    this.#leaseKeysMax = leaseKeysMax;
  }

  /** Returns a lease that the key can join, preferring a narrow window. */
  find(key: NewKey): TtlLease | undefined {
    for (const widthMs of widthsMs) {
      if (widthMs > widthFor(key.ttlMs)) break;
      for (const timeMs of [key.expiryMs, key.expiryMs - widthMs]) {
        const lease = this.#byBucket.get(bucketAt(timeMs, widthMs));
        if (lease && this.#accepts(lease, key)) return lease;
      }
    }
    return undefined;
  }

  add(lease: TtlLease): void {
    this.#byBucket.set(bucketOf(lease), lease);
  }

  delete(lease: TtlLease): void {
    const bucket = bucketOf(lease);
    if (this.#byBucket.get(bucket) === lease) this.#byBucket.delete(bucket);
  }

  clear(): void {
    this.#byBucket.clear();
  }

  #accepts(lease: TtlLease, { ttlMs, expiryMs, nowMs }: NewKey): boolean {
    return (
      lease.window.fromMs <= expiryMs &&
      expiryMs <= lease.window.toMs &&
      // If the wall clock was set back, the window can match although the lease ends too soon.
      lease.endMs >= nowMs + ttlMs &&
      nowMs <= lease.sharedUntilMs &&
      lease.counts.keys < this.#leaseKeysMax
    );
  }
}

function bucketOf({ window: { fromMs, toMs } }: TtlLease): string {
  return bucketAt(fromMs, toMs - fromMs);
}

function bucketAt(timeMs: number, widthMs: number): string {
  return `${widthMs} ${Math.floor(timeMs / widthMs)}`;
}
