/**
 * The keys that a store has written with its newest leases, and the proof that they were replaced.
 *
 * A lease gets to another key only by `move`, which deletes its source. A key whose create revision
 * is not above that of our write has not been deleted since. So if each key of a lease is that old,
 * and has left the lease, no key has it, inside the prefix or outside.
 */

import type { LeaseId } from '../../api/store.js';
import { type Connection, cleanUpCall } from '../connection/connection.js';
import { nameOf } from '../key-space.js';
import type { KeyValue } from '../locks/lock-keys.js';

export class WrittenKeys {
  readonly #connection: Connection;
  /** The oldest lease first. Each has all its keys by `nameOf`, with their first revision on it. */
  readonly #leases = new Map<LeaseId, Map<string, number>>();
  #keyCount = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** The lease has had no key so far. */
  begin(id: LeaseId): void {
    this.#leases.set(id, new Map());
  }

  add(id: LeaseId, keys: readonly Uint8Array[], revision: number): void {
    const revisions = this.#leases.get(id);
    if (revisions === undefined) return;
    for (const name of keys.map(nameOf)) {
      if (!revisions.has(name)) this.#keyCount += 1;
      revisions.set(name, Math.min(revision, revisions.get(name) ?? revision));
    }
    while (this.#keyCount > this.#connection.limits.writtenKeysMax) {
      this.forget(this.#leases.keys().next().value as LeaseId);
    }
  }

  forget(id: LeaseId): void {
    this.#keyCount -= this.#leases.get(id)?.size ?? 0;
    this.#leases.delete(id);
  }

  /** Those of the leases whose keys were all replaced. Their writes must have ended. */
  async replacedAmong(ids: readonly LeaseId[]): Promise<LeaseId[]> {
    const names = new Set(ids.flatMap((id) => [...(this.#leases.get(id)?.keys() ?? [])]));
    const found = await this.#read([...names]);
    return ids.filter((id) => {
      const revisions = this.#leases.get(id);
      if (revisions === undefined) return false;
      return [...revisions].every(([name, revision]) => {
        const kv = found.get(name);
        return kv !== undefined && kv.createRevision <= revision && kv.lease !== id;
      });
    });
  }

  async #read(names: string[]): Promise<ReadonlyMap<string, KeyValue>> {
    const found = new Map<string, KeyValue>();
    while (names.length > 0) {
      const success = names
        .splice(0, this.#connection.limits.keyReadsMax)
        .map((name) => ({ range: { key: Buffer.from(name, 'latin1'), keysOnly: true } }));
      const { responses } = await this.#connection.call('txn', { success }, cleanUpCall);
      for (const kv of responses.flatMap(({ range }) => range?.kvs ?? [])) {
        found.set(nameOf(kv.key), kv);
      }
    }
    return found;
  }
}
