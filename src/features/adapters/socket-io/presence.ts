/**
 * The key of one server. It tells the other servers to wait for this server's answers, and how far this
 * server has read. If a server dies, its key ends with its lease. If it hangs, `watchdog.ts` deletes the key.
 */
import type { Lease } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { jsonToValue, type OpenedStore } from '../namespace.js';
import type { ServerRecord } from './keys.js';
import type { Reader } from './reader.js';
import type { Scope } from './scope.js';

/** Shorter than the default of `timeoutMs`. A live server that loses its lease loses no frame. */
const leaseTtlMs = 3_000;

/** A server confirms its frames after this time, or when it has read so many bytes. */
const confirmAfter = { ms: 100, bytes: 2 ** 20 };

/** In a full store, too, a server must join, and let the others delete their frames. */
const reserveBytes = 1_024;

export class Presence {
  readonly #scope: Scope;
  readonly #reader: Reader;
  #lease: Lease | undefined;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  /** Resolves when the scope has ended, and the key is gone or left to its lease. */
  async run(opened: OpenedStore): Promise<void> {
    const [scope, reader] = [this.#scope, this.#reader];
    const isMissing = (): boolean => !reader.servers.has(scope.id);
    await scope.until(() => reader.revision !== undefined);
    while (!scope.signal.aborted) {
      const { bytesRead } = reader;
      await scope.retry('announce its server', () => this.#write(opened));
      await scope.until(() => reader.bytesRead > bytesRead || isMissing());
      const isUrgent = (): boolean => reader.bytesRead >= bytesRead + confirmAfter.bytes;
      await scope.until(() => isUrgent() || isMissing(), confirmAfter.ms);
    }
    await this.#lease?.close().catch(() => undefined);
  }

  /** Resolves when the reader has seen the write. */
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
