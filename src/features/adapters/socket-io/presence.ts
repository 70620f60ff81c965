/**
 * A background task of the socket.io adapter that maintains this server's _presence key_.
 *
 * The key tells the other servers to wait for this server's responses. Its value acknowledges how
 * far this server has read, so that the others can delete their frames. The task rewrites the key
 * after reading new frames, and whenever the key is missing.
 *
 * If the server dies, the key expires with its lease. If the server hangs, another server deletes
 * the key (`watchdog.ts`).
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Lease } from '../../../for-features.ts';
import { jsonToValue, type OpenedStore } from '../namespace.ts';
import type { ServerRecord } from './keys.ts';
import type { Reader } from './reader.ts';
import type { Scope } from './scope.ts';

/**
 * The TTL of the presence key's lease. It is shorter than the default `timeoutMs`, so that requests
 * outlast a dead server. A live server that loses its lease loses no frames.
 */
const leaseTtlMs = 3_000;

/**
 * A server acknowledges new frames after this delay, or sooner once it has read this many bytes.
 */
const acknowledgeAfter = { ms: 100, bytes: 2 ** 20 };

/**
 * Lets the writes use the store's reserved space, the headroom that ordinary writes may not use.
 * Even in a full store, a server must be able to join, and to acknowledge frames so that the others
 * can delete them.
 */
const reserveBytes = 1_024;

export class Presence {
  readonly #scope: Scope;
  readonly #reader: Reader;
  #lease: Lease | undefined;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  /**
   * Runs until the server's scope is stopped, then closes the lease, which deletes the key. If that
   * fails, the key expires with the lease.
   */
  async run(opened: OpenedStore): Promise<void> {
    const [scope, reader] = [this.#scope, this.#reader];
    const isMissing = (): boolean => !reader.servers.has(scope.id);
    await scope.until(() => reader.revision !== undefined);
    while (!scope.signal.aborted) {
      const { bytesRead } = reader;
      await scope.retry('register this server in the store', () => this.#write(opened));
      await scope.until(() => reader.bytesRead > bytesRead || isMissing());
      const isUrgent = (): boolean => reader.bytesRead >= bytesRead + acknowledgeAfter.bytes;
      await scope.until(() => isUrgent() || isMissing(), acknowledgeAfter.ms);
    }
    await this.#lease?.close().catch(() => undefined);
  }

  /**
   * Writes the key, with a new lease if needed. Resolves once our own reader has seen the write.
   */
  async #write(opened: OpenedStore): Promise<void> {
    const { store, codec } = opened;
    const { id, keys, signal } = this.#scope;
    const reader = this.#reader;
    if (this.#lease?.signal.aborted) this.#lease = undefined;
    const isNew = this.#lease === undefined;
    this.#lease ??= await store.lease({ ttlMs: leaseTtlMs, reserveBytes, signal });
    const record: ServerRecord = { read: reader.revision ?? 0, sent: reader.serialOf(id) };
    const expiry = { leaseId: this.#lease.id };
    const write = store.atomic().set(keys.server(id), jsonToValue(record, codec), expiry);
    try {
      const { revision } = await write.commit({ reserveBytes, signal });
      // The wait has a timeout, because a store that was replaced may never reach this revision.
      await this.#scope.until(() => (reader.revision ?? 0) >= revision, leaseTtlMs);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_LEASE_ENDED')) throw error;
      void this.#lease.close().catch(() => undefined);
      this.#lease = undefined;
      if (isNew) throw error;
      await this.#write(opened);
    }
  }
}
