/**
 * Writes the messages of one server as frames, and deletes the frames that all servers have read.
 *
 * One frame is in flight at a time, and is repeated until the store confirms it. That keeps the
 * order. If the outcome of an attempt was unknown, readers may see it twice, with one serial number.
 */
import { isRaftError, type RaftError } from '../../../base/errors.js';
import { systemClock } from '../../../base/time/clock.js';
import type { OpenedStore } from '../namespace.js';
import { Outbox, pingFrame } from './frames.js';
import { frameToValue } from './keys.js';
import type { Reader } from './reader.js';
import type { Scope } from './scope.js';

interface KeptFrame {
  readonly serial: number;
  readonly revision: number;
  readonly bytes: number;
  readonly writtenMs: number;
}

/** It keeps a commit short, also in base64. */
const frameBytesMax = 2 ** 18;

/** With its key, and in base64, it fits the part of a store's reserve that is for small calls. */
const smallFrameBytes = 384;

/** More than the key of a frame, and what the store adds to it. */
const keyBytes = 512;

/** A frame outlives its server, because another one may still have to read it. */
const frameTtlMs = 30_000;

/** Even without room, the others get so long to read the newest frame. */
const newestFrameMs = 1_000;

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
  #allowedBytes = Infinity;
  /** A ping is due until `serial` has reached it. */
  #pingSerial = 0;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  /** The store has room for so many bytes of kept frames. */
  allow(bytes: number): void {
    this.#allowedBytes = bytes;
    this.#scope.changed();
  }

  /** Resolves when the store has one more frame, with messages or without. */
  async ping(): Promise<void> {
    this.#pingSerial = this.serial + 1;
    this.#scope.changed();
    await this.#scope.until(() => this.serial >= this.#pingSerial);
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
    const availableBytes = Math.min(opened.valueBytesMax, opened.writeBytesMax - 2 * keyBytes);
    const bytesMax = Math.max(16, Math.min(frameBytesMax, Math.floor(0.7 * availableBytes)));
    // The reader must see the requests of its own server.
    await scope.until(() => this.#reader.revision !== undefined);
    const isDue = (): boolean => this.#outbox.length > 0 || this.serial < this.#pingSerial;
    let frameBytes = bytesMax;
    while (await scope.until(() => isDue() || this.#needlessCount() > 0)) {
      await scope.retry('delete messages', () => this.#delete(opened, this.#needlessCount()));
      if (isDue()) {
        const fits = await this.#send(opened, frameBytes);
        frameBytes = fits ? Math.min(bytesMax, 2 * frameBytes) : smallFrameBytes;
      }
      scope.changed();
    }
  }

  /** Resolves to false if the frame has no room, and its messages wait for a smaller one. */
  async #send(opened: OpenedStore, frameBytes: number): Promise<boolean> {
    const { frame, count, putBack } = this.#outbox.takeFrame(frameBytes);
    let mayShrink = frame.length > smallFrameBytes;
    let fits = true;
    await this.#scope.retry('send messages', async () => {
      try {
        await this.#write(opened, frame.length > 0 ? frame : pingFrame);
        this.written += count;
      } catch (error) {
        // After any other failure, a reader may have this frame under its serial number.
        mayShrink &&= isFull(error) && error.details.outcome === 'rejected';
        if (!mayShrink) throw error;
        putBack();
        fits = false;
      }
    });
    return fits;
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
      if (!isFull(error)) throw error;
      // The earlier frames go first, so a server takes a full store past its limit by one frame.
      await this.#delete(opened, this.#kept.length);
      const result = await commit({ reserveBytes: bytes });
      if (frame !== pingFrame) this.#scope.reportCause('keeps only its newest messages', error);
      return result;
    });
    this.serial = serial;
    this.#kept.push({ serial, revision, bytes, writtenMs: systemClock.nowMs() });
    this.#keptBytes += bytes;
  }

  /** How many of the oldest frames all servers have read, or have no room. */
  #needlessCount(): number {
    const { confirmed } = this.#reader;
    const newest = this.#kept.at(-1);
    if (newest === undefined) return 0;
    const sparedBytes = systemClock.nowMs() < newest.writtenMs + newestFrameMs ? newest.bytes : 0;
    let excess = Math.max(
      excessOf(this.#keptBytes, this.#scope.options.keptBytesMax),
      excessOf(this.#keptBytes - sparedBytes, this.#allowedBytes),
    );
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

function isFull(error: unknown): error is RaftError {
  return isRaftError(error, 'RAFT_OVERLOADED') && Boolean(error.details['resource']);
}

/** It makes room for more than one frame, or else each write would need a delete. */
function excessOf(bytes: number, bytesMax: number): number {
  return bytes > bytesMax ? bytes - (7 / 8) * bytesMax : 0;
}
