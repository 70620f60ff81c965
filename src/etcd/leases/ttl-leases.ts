/**
 * The leases of keys with `ttlMs`. Nobody renews them.
 *
 * etcd keeps a lease until its time is over, even if its key was replaced long before. So a write
 * ends the lease of the key that it replaces, if that lease was made for `ttlMs` and has no key
 * left. Any client can tell such a lease by its id:
 *
 *     1 │ 34 random bits │ 28 bits that follow from them
 */

import type { CheckedCall } from '../../api/call-options.js';
import type { LeaseId } from '../../api/store.js';
import { Prng } from '../../prng.js';
import { calendarMs } from '../../time/clock.js';
import type { Connection } from '../connection/connection.js';
import { Semaphore } from '../connection/semaphore.js';
import { answerIn } from '../failure.js';
import { revokeLease } from './lease.js';

const checkDigits = 7;
const revokeCall = { timeoutMs: 5_000, signal: undefined, node: undefined };
/** Leases that are ended at the same time, and that wait for it. Any more end by themselves. */
const revokingMax = 128;
const waitingMax = 10_000;

export class TtlLeases {
  /** Whether this store has written a key with `ttlMs`. */
  isInUse = false;
  readonly #connection: Connection;
  readonly #prng: Prng;
  readonly #semaphore = new Semaphore(revokingMax);
  readonly #revoking = new Map<LeaseId, Promise<void>>();

  constructor(connection: Connection) {
    this.#connection = connection;
    // etcd refuses an id that is taken, so a seed only has to differ most of the time.
    this.#prng = new Prng(`${calendarMs()} ${connection.clock.nowMs()} ${process.pid}`);
  }

  /** etcd counts in whole seconds, and gives at least 2. */
  async grant(ttlMs: number, call: CheckedCall): Promise<LeaseId> {
    this.isInUse = true;
    const ttl = Math.ceil(ttlMs / 1_000);
    for (;;) {
      const id = idOf(this.#prng.int(2 ** 34, 2 ** 35 - 1).toString(16));
      try {
        await this.#connection.call('leaseGrant', { ttl, id }, call);
        return id;
      } catch (error) {
        // An attempt without an answer may have been done.
        if (answerIn(error) !== 'full') this.endIfUnused(id);
        if (answerIn(error) !== 'leaseExists') throw error;
      }
    }
  }

  /** Returns at once. Leaves other kinds of leases alone. If it fails, the lease ends by itself. */
  endIfUnused(id: LeaseId): void {
    if (id.length !== 16 || id !== idOf(id.slice(0, -checkDigits))) return;
    if (this.#semaphore.waiting >= waitingMax) return;
    // A look that is under way may have seen the key that has just gone.
    const before = this.#revoking.get(id);
    const revoking = this.#semaphore
      .run(() => this.#end(id, before))
      .catch(() => undefined)
      .then(() => {
        if (this.#revoking.get(id) === revoking) this.#revoking.delete(id);
      });
    this.#revoking.set(id, revoking);
  }

  /** Resolves when all leases that are being ended are gone. */
  async settled(): Promise<void> {
    await Promise.all(this.#revoking.values());
  }

  async #end(id: LeaseId, before: Promise<void> | undefined): Promise<void> {
    await before;
    const request = { id, withKeys: true };
    const { ttl, key } = await this.#connection.call('leaseTimeToLive', request, revokeCall);
    if (ttl >= 0 && key.length === 0) await revokeLease(this.#connection, id);
  }
}

function idOf(digits: string): LeaseId {
  const check = new Prng(digits).uint32() >>> (32 - 4 * checkDigits);
  return digits + check.toString(16).padStart(checkDigits, '0');
}
