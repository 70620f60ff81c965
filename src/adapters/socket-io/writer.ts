/**
 * Writes the messages of one server as frames, and deletes the frames that all servers have read.
 *
 * One frame is in flight at a time, and is repeated until the store confirms it. That keeps the
 * order. If the outcome of an attempt was unknown, readers may see it twice, with one serial number.
 */
import { isRaftError } from '../../errors.js';
import type { OpenedStore } from '../namespace.js';
import { Outbox } from './frames.js';
import { frameToValue } from './keys.js';
import type { Reader } from './reader.js';
import type { Scope } from './scope.js';

interface KeptFrame {
  readonly serial: number;
  readonly revision: number;
  readonly bytes: number;
}

/** It keeps a commit short, also in base64. */
const frameBytesMax = 2 ** 18;

/** More than the key of a frame, and what the store adds to it. */
const keyBytes = 512;

/** A frame outlives its server, because another one may still have to read it. */
const frameTtlMs = 30_000;

export class Writer {
  /** The messages that it has accepted. */
  added = 0;
  /** Those of them that the store has. */
  written = 0;
  /** Of the newest frame that the store has. */
  serial = 0;
  readonly #scope: Scope;
  readonly #reader: Reader;
  readonly #outbox = new Outbox();
  /** The frames that are not deleted yet, the oldest first. */
  readonly #kept: KeptFrame[] = [];
  #keptBytes = 0;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  get keepsFrames(): boolean {
    return this.#kept.length > 0;
  }

  /** Returns false if too much is waiting. */
  add(message: Buffer): boolean {
    if (!this.#outbox.add(message, this.#scope.options.waitingBytesMax)) return false;
    this.added += 1;
    if (this.#outbox.length === 1) this.#scope.changed();
    return true;
  }

  /** Frees the messages that will never be written. */
  clear(): void {
    this.#outbox.clear();
  }

  /** Resolves when the scope ends. */
  async run(opened: OpenedStore): Promise<void> {
    const scope = this.#scope;
    const roomBytes = Math.min(opened.valueBytesMax, opened.writeBytesMax - 2 * keyBytes);
    const bytesMax = Math.max(16, Math.min(frameBytesMax, Math.floor(0.7 * roomBytes)));
    // The reader must see the requests of its own server.
    await scope.until(() => this.#reader.revision !== undefined);
    while (await scope.until(() => this.#outbox.length > 0 || this.#needlessCount() > 0)) {
      await scope.retry('delete messages', () => this.#delete(opened, this.#needlessCount()));
      if (this.#outbox.length > 0) {
        const { frame, count } = this.#outbox.takeFrame(bytesMax);
        await scope.retry('send messages', async () => {
          await this.#write(opened, frame);
          this.written += count;
        });
      }
      scope.changed();
    }
  }

  async #write(opened: OpenedStore, frame: Buffer): Promise<void> {
    const { id, keys, signal } = this.#scope;
    const serial = this.serial + 1;
    const value = frameToValue(frame, opened.codec);
    const bytes = (value as string | Buffer).length + keyBytes;
    const commit = (reserve: { reserveBytes?: number }): Promise<{ revision: number }> => {
      const write = opened.store.atomic().set(keys.frame(id, serial), value, { ttlMs: frameTtlMs });
      return write.commit({ ...reserve, signal });
    };
    const { revision } = await commit({}).catch(async (error: unknown) => {
      if (!isRaftError(error, 'RAFT_OVERLOADED') || !error.details['resource']) throw error;
      // The earlier frames go first, so a server takes a full store past its limit by one frame.
      await this.#delete(opened, this.#kept.length);
      const result = await commit({ reserveBytes: bytes });
      this.#scope.reportCause('keeps only its newest messages', error);
      return result;
    });
    this.serial = serial;
    this.#kept.push({ serial, revision, bytes });
    this.#keptBytes += bytes;
  }

  /** How many of the oldest frames all servers have read, or do not fit into `keptBytesMax`. */
  #needlessCount(): number {
    const { confirmed } = this.#reader;
    const { keptBytesMax } = this.#scope.options;
    // It makes room for more than one frame, or else each write would need a delete.
    let excess = this.#keptBytes > keptBytesMax ? this.#keptBytes - (7 / 8) * keptBytesMax : 0;
    let count = 0;
    for (const { revision, bytes } of this.#kept) {
      if (revision > confirmed && excess <= 0) break;
      excess -= bytes;
      count += 1;
    }
    return count;
  }

  async #delete({ store }: OpenedStore, count: number): Promise<void> {
    const last = this.#kept[count - 1];
    if (last === undefined) return;
    const { id, keys, signal } = this.#scope;
    await store.delete({ gte: keys.frame(id, 0), lte: keys.frame(id, last.serial) }, { signal });
    for (const { bytes } of this.#kept.splice(0, count)) this.#keptBytes -= bytes;
  }
}
