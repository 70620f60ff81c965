/**
 * The `Lock` handle that the etcd-backed store returns from `lock()`.
 *
 * The lock is a key in etcd that is attached to the holder's lease. Its fencing token is the key's
 * create revision, and releasing the lock revokes the lease. The key is kept out of the public
 * object; writes that are guarded by the lock look it up with `keyOfLock`.
 */
import type { Lease, Lock } from '../../api/store.ts';
import { optionError } from '../../base/options/options.ts';
import type { LockKey } from './wait-queue.ts';

const keys = new WeakMap<Lock, LockKey>();

export class HeldLock implements Lock {
  readonly name: string;
  readonly token: number;
  readonly #lease: Lease;

  constructor(name: string, key: LockKey, lease: Lease) {
    this.name = name;
    this.token = key.createRevision;
    this.#lease = lease;
    keys.set(this, key);
  }

  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  release(): Promise<void> {
    return this.#lease.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/**
 * Returns the etcd key whose existence means that the lock is held. Throws `RAFT_INVALID_OPTION` if
 * `lock` is not a `HeldLock`.
 */
export function keyOfLock(lock: Lock): LockKey {
  const key = keys.get(lock);
  if (key) return key;
  throw optionError(
    'lock',
    "The lock in the 'lock' option is a copy or belongs to another store. Pass the object that " +
      "this store's lock() returned.",
  );
}
