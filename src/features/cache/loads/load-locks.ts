/**
 * Acquires, fills and releases the _load locks_ that let only one caller of the cache's `getOrLoad`
 * load a missing key.
 *
 * A load lock (a "claim" in the stored format) is a record written at the entry's own key. It has a
 * unique token, carries the entry's tags, and is attached to a lease so that it disappears if its
 * holder dies.
 *
 * The data may change while it is being loaded, and the loaded value is then stale. The value
 * therefore replaces the lock only if the lock is still there, and the entry inherits the lock's
 * tag tokens (the versions of its tags). A delete, overwrite or invalidation during the load thus
 * keeps the value from being served.
 */

import { isRaftError } from '../../../base/errors.ts';
import { outcomeClaimedBy } from '../../../for-features.ts';
import type { SizeLimit } from '../capacity/size-limit.ts';
import type { SpaceAllocator } from '../capacity/space-allocator.ts';
import { tagPath } from '../format/keys.ts';
import type { Packed } from '../format/payload.ts';
import { headerOf, isLoadLock, type TagLink } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { type CheckedEntry, tagsMax } from '../options.ts';
import type { LoadLock, Miss } from '../reader.ts';
import {
  type Condition,
  entryBytesMaxOf,
  fits,
  loadLockStep,
  removeStep,
  type Step,
  tagSteps,
  valueSteps,
} from '../writes/steps.ts';
import type { WriteResult, Writer } from '../writes/writer.ts';
import { type LeaseUse, LoadLockLease } from './load-lock-lease.ts';

/** The entry that a load is meant to produce: its key, TTL and tags. */
export interface LoadTarget extends CheckedEntry {
  readonly key: string;
}

/**
 * A load lock. `use`, the reference to its lease, is set only if this load acquired the lock
 * itself.
 */
export interface HeldLoadLock extends LoadLock {
  readonly use?: LeaseUse;
}

/**
 * The acquired lock, or the reason for failure. `taken` means that the key has changed since the
 * miss, and `none` that the cache has no space for a lock.
 */
export type LoadLockResult = HeldLoadLock | 'taken' | 'none';

export interface LoadLockParts {
  readonly space: CacheSpace;
  readonly sizeLimit: SizeLimit;
  readonly allocator: SpaceAllocator;
  readonly writer: Writer;
}

export class LoadLocks {
  readonly #parts: LoadLockParts;
  readonly #lease: LoadLockLease;
  /** The total size of the locks that are waiting to be committed. */
  #waitingBytes = 0;

  constructor(parts: LoadLockParts) {
    this.#parts = parts;
    this.#lease = new LoadLockLease(parts.space);
  }

  /**
   * Acquires the lock by writing it over the record that the miss found, if any. `check` throws
   * once no caller is waiting for the lock.
   *
   * The lock also inherits the tags of a valid record that it replaces, as far as they fit.
   * Otherwise, callers that read one key with different tags would keep replacing each other's
   * entries.
   */
  async acquire(
    entry: LoadTarget,
    { stale, validTags }: Miss,
    check: () => void,
  ): Promise<LoadLockResult> {
    const { space, sizeLimit } = this.#parts;
    const use = this.#lease.use();
    const token = space.tokens.next();
    const key = space.keys.entry(entry.key);
    const ownPaths = entry.tags.map(tagPath);
    const allPaths = validTags
      ? [...new Set([...ownPaths, ...validTags.map(([path]) => path)])]
      : ownPaths;
    const condition: Condition = (record) =>
      record === undefined || (stale !== undefined && headerOf(record) === headerOf(stale));
    try {
      const leaseId = (await use.lease).id;
      const lockWith = (paths: readonly string[]) => {
        const { steps, links } = tagSteps(space, paths);
        const target = { key, ttlMs: undefined, tags: links, condition };
        const step = loadLockStep(space, target, { token, leaseId });
        const all = [...steps, step];
        return fits(space, all, sizeLimit.bytesMax) ? { all, step, links } : undefined;
      };
      const lock = lockWith(allPaths.slice(0, tagsMax)) ?? lockWith(ownPaths);
      const written = lock && (await this.#write(lock.all, lock.step.bytes, check));
      if (lock && written && !written.hasFailedCondition && !written.isTooLarge) {
        return { token, tags: lock.links(), use };
      }
      use.end('gone');
      return written?.hasFailedCondition ? 'taken' : 'none';
    } catch (error) {
      use.end(outcomeClaimedBy(error) === 'rejected' ? 'gone' : 'left');
      throw error;
    }
  }

  /**
   * Replaces the lock with the loaded value, if the lock is still there. If there is no value, or
   * it is too large, releases the lock instead.
   */
  async fill(entry: LoadTarget, lock: HeldLoadLock, packed: Packed | undefined): Promise<void> {
    const steps = packed && this.#valueSteps(entry, lock, packed);
    if (!steps) return await this.release(entry, lock);
    try {
      await this.#parts.writer.write(steps);
      lock.use?.end('gone');
    } catch (error) {
      void this.release(entry, lock);
      throw error;
    }
  }

  /**
   * Deletes the lock if it is still there. Never rejects: if the delete fails, the lock is removed
   * when its lease is closed.
   */
  async release({ key }: LoadTarget, { token, use }: HeldLoadLock): Promise<void> {
    const storeKey = this.#parts.space.keys.entry(key);
    try {
      await this.#parts.writer.write([removeStep(storeKey, isLockWithToken(token))]);
      use?.end('gone');
    } catch {
      use?.end('left');
    }
  }

  /** Returns the id of the lease attached to an entry's key, which for a lock is its holder's. */
  async leaseAt(key: string): Promise<string | undefined> {
    const { store, keys } = this.#parts.space;
    return (await store.entry(keys.entry(key)))?.leaseId;
  }

  /**
   * Whether a lease has expired or was closed. For another process's lease, the only way to find
   * out is to attempt a write with it.
   */
  isLeaseGone(leaseId: string): Promise<boolean> {
    const probe = this.#parts.allocator.writeIfSpare('lease', '', { leaseId });
    return probe.then(
      () => false,
      (error) => isRaftError(error, 'RAFT_LEASE_ENDED'),
    );
  }

  /**
   * Builds the writes that store the value, or returns `undefined` if it is too large. Drops the
   * inherited tags if the value would not fit with them.
   */
  #valueSteps(entry: LoadTarget, lock: LoadLock, packed: Packed): Step[] | undefined {
    const { space, sizeLimit } = this.#parts;
    if (packed.payload.length > entryBytesMaxOf(sizeLimit.bytesMax)) return undefined;
    const [key, ttlMs] = [space.keys.entry(entry.key), entry.ttlMs];
    const stepsWith = (tags: readonly TagLink[]): Step[] | undefined => {
      const target = { key, ttlMs, tags: () => tags, condition: isLockWithToken(lock.token) };
      const steps = valueSteps(space, target, packed);
      return fits(space, steps, sizeLimit.bytesMax) ? steps : undefined;
    };
    const isOwn = ([path]: TagLink): boolean => entry.tags.some((tag) => tagPath(tag) === path);
    return stepsWith(lock.tags) ?? stepsWith(lock.tags.filter(isOwn));
  }

  /**
   * Writes a lock, unless the pending locks would exceed 75% of the capacity. More locks than that
   * would evict the earlier ones before their values arrive.
   */
  async #write(steps: Step[], bytes: number, check: () => void): Promise<WriteResult | undefined> {
    const { allocator, writer } = this.#parts;
    const bytesMax = 0.75 * allocator.capacity;
    if (this.#waitingBytes > 0 && this.#waitingBytes + bytes > bytesMax) return undefined;
    this.#waitingBytes += bytes;
    try {
      return await writer.write(steps, check);
    } finally {
      this.#waitingBytes -= bytes;
    }
  }
}

function isLockWithToken(token: string): Condition {
  return (record) => record !== undefined && isLoadLock(record, token);
}
