/** A lock in etcd, as its holder sees it. */
import type { Lease, Lock } from '../../api/store.js';
import { invalidOption } from '../../base/options/options.js';
import type { LockKey } from './line.js';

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

/** The lock is held as long as this key exists. Throws `RAFT_INVALID_OPTION`. */
export function keyOfLock(lock: Lock): LockKey {
  const key = keys.get(lock);
  if (key) return key;
  throw invalidOption('lock', 'is of another store, or a copy', 'what `lock()` has given');
}
