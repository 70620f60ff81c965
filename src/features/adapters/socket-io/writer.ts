/**
 * The sending side of the socket.io adapter. It packs a server's outgoing messages into frames, and
 * writes each frame to the store under a key with the next serial number.
 *
 * One frame is in flight at a time, and is retried until the store confirms it, which preserves the
 * order. If the outcome of an attempt was unknown, readers may see the frame twice, with the same
 * serial number.
 *
 * The writer keeps its frames in the store until all servers have read them. It deletes the oldest
 * ones earlier if they exceed `keptBytesMax` or the store is low on space.
 */
import { isRaftError, type RaftError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { OpenedStore } from '../namespace.ts';
import { Outbox, pingFrame } from './frames.ts';
import { frameToValue } from './keys.ts';
import type { Reader } from './reader.ts';
import type { Scope } from './scope.ts';

interface KeptFrame {
  readonly serial: number;
  readonly revision: number;
  readonly bytes: number;
  readonly writtenMs: number;
}

/** The size limit of a frame, which keeps a commit small even in Base64. */
const frameBytesMax = 2 ** 18;

/**
 * The frame size to fall back to when the store is full. Including its key, and in Base64, such a
 * frame fits in the part of the store's reserved space (headroom that ordinary writes may not use)
 * that is set aside for small calls.
 */
const smallFrameBytes = 384;

/** An upper bound on the size of a frame's key plus the store's overhead for it. */
const keyBytes = 512;

/**
 * The TTL of a frame. Frames are not attached to their server's lease, because other servers may
 * still need to read them after the sender is gone.
 */
const frameTtlMs = 30_000;

/**
 * The newest frame is kept this long even if the store is low on space, so that others can read it.
 */
const newestFrameMs = 1_000;

export class Writer {
  /** The number of messages accepted so far. */
  added = 0;
  /** The number of accepted messages that have been written to the store. */
  written = 0;
  /** The serial number of the newest frame written. */
  serial = 0;
  readonly #scope: Scope;
  readonly #reader: Reader;
  readonly #outbox = new Outbox();
  /** The frames that have not been deleted yet, oldest first. */
  readonly #kept: KeptFrame[] = [];
  #keptBytes = 0;
  #quotaBytes = Infinity;
  /** A ping is pending until `serial` reaches this value. */
  #pingSerial = 0;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  /** Sets how many bytes of frames the store currently has space to keep. */
  setQuota(bytes: number): void {
    this.#quotaBytes = bytes;
    this.#scope.changed();
  }

  /**
   * Resolves once one more frame has been written. If no messages are waiting, the frame is empty.
   */
  async ping(): Promise<void> {
    this.#pingSerial = this.serial + 1;
    this.#scope.changed();
    await this.#scope.until(() => this.serial >= this.#pingSerial);
  }

  /** Queues a message. Returns false if the queue would exceed `waitingBytesMax`. */
  add(message: Buffer): boolean {
    if (!this.#outbox.add(message, this.#scope.options.waitingBytesMax)) return false;
    this.added += 1;
    if (this.#outbox.length === 1) this.#scope.changed();
    return true;
  }

  /** Discards the queued messages, once they can no longer be written. */
  clear(): void {
    this.#outbox.clear();
  }

  /** Writes and deletes frames until the server's scope is stopped. */
  async run(opened: OpenedStore): Promise<void> {
    const scope = this.#scope;
    const availableBytes = Math.min(opened.valueBytesMax, opened.writeBytesMax - 2 * keyBytes);
    // The factor 0.7 leaves space for Base64, which makes a frame a third larger.
    const bytesMax = Math.max(16, Math.min(frameBytesMax, Math.floor(0.7 * availableBytes)));
    // Wait for the reader to start, because it must see this server's own requests.
    await scope.until(() => this.#reader.revision !== undefined);
    const isDue = (): boolean => this.#outbox.length > 0 || this.serial < this.#pingSerial;
    let frameBytes = bytesMax;
    while (await scope.until(() => isDue() || this.#deletableCount() > 0)) {
      await scope.retry('delete old messages from the store', () =>
        this.#delete(opened, this.#deletableCount()),
      );
      if (isDue()) {
        const fits = await this.#send(opened, frameBytes);
        frameBytes = fits ? Math.min(bytesMax, 2 * frameBytes) : smallFrameBytes;
      }
      scope.changed();
    }
  }

  /**
   * Writes the next frame, retrying on failure. Resolves to false if the store has no space for it,
   * in which case its messages are requeued for a smaller frame.
   */
  async #send(opened: OpenedStore, frameBytes: number): Promise<boolean> {
    const { frame, count, putBack } = this.#outbox.takeFrame(frameBytes);
    let mayShrink = frame.length > smallFrameBytes;
    let fits = true;
    await this.#scope.retry('send messages to the other servers', async () => {
      try {
        await this.#write(opened, frame.length > 0 ? frame : pingFrame);
        this.written += count;
      } catch (error) {
        // Shrink the frame only if every attempt was definitely rejected. After any other failure,
        // a reader may already have this frame under its serial number.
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
      // Delete the earlier frames before using reserved space, so that a server takes a full store
      // past its limit by at most one frame.
      await this.#delete(opened, this.#kept.length);
      const result = await commit({ reserveBytes: bytes });
      if (frame !== pingFrame)
        this.#scope.reportCause(
          'is keeping only its newest messages, because the store is full',
          error,
        );
      return result;
    });
    this.serial = serial;
    this.#kept.push({ serial, revision, bytes, writtenMs: systemClock.nowMs() });
    this.#keptBytes += bytes;
  }

  /**
   * Returns how many of the oldest frames to delete, because all servers have read them or there is
   * no space to keep them.
   */
  #deletableCount(): number {
    const { acknowledgedRevision } = this.#reader;
    const newest = this.#kept.at(-1);
    if (newest === undefined) return 0;
    const sparedBytes = systemClock.nowMs() < newest.writtenMs + newestFrameMs ? newest.bytes : 0;
    let excess = Math.max(
      excessOf(this.#keptBytes, this.#scope.options.keptBytesMax),
      excessOf(this.#keptBytes - sparedBytes, this.#quotaBytes),
    );
    let count = 0;
    for (const { revision, bytes } of this.#kept) {
      if (revision > acknowledgedRevision && excess <= 0) break;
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

/**
 * Returns how many bytes to delete if `bytes` exceeds the limit. Goes down to 7/8 of the limit, so
 * that not every write needs a delete.
 */
function excessOf(bytes: number, bytesMax: number): number {
  return bytes > bytesMax ? bytes - (7 / 8) * bytesMax : 0;
}
