/**
 * The next segment of a log, which is made in advance.
 *
 * A disk without room for it does not end the storage while the newest segment has room: a snapshot
 * may free some. The unfinished file is removed, because that snapshot may need its room.
 */
import { join } from 'node:path';
import { isOutOfSpace } from '../../base/system/system.js';
import type { OpenFile } from '../file-system/file-system.js';
import type { SegmentName } from './wal-record.js';
import { preparedName, SegmentMaker, type SegmentOptions } from './wal-segment.js';

/** Which segment is wanted. */
export interface SegmentRequest {
  readonly name: SegmentName;
  /** The length of the segment before it. */
  readonly bytesBefore: number;
  readonly bytesMin: number;
  /** Default: it follows from `bytesBefore`. */
  readonly bytesWanted?: number;
}

export interface SpareOptions extends SegmentOptions {
  /** Chooses the length of a segment, `bytesMin` or more. Default: all have `segmentBytes`. */
  readonly lengthOfNext?: (request: SegmentRequest) => number;
  /** Called when the disk had no room for it. */
  readonly onRefusal?: () => void;
}

/** The length of a segment that `lengthOfNext` chooses is a multiple of this. */
export const segmentBytesMin: number = 2 ** 17;

/** Calls of `step` before another attempt to make a segment that found no room. */
const callsBetweenTries = 100;

export class SpareSegment implements Disposable {
  readonly #options: SpareOptions;
  #maker: SegmentMaker | undefined;
  /** Calls of `step` that still have to pass before the next attempt. */
  #callsToWait = 0;

  constructor(options: SpareOptions) {
    this.#options = options;
  }

  /** The length that it has, or will have. 0 if none is being made. */
  get byteLength(): number {
    return this.#maker?.segmentBytes ?? 0;
  }

  /** Takes over the file of an earlier incarnation. Else somebody could take its room first. */
  inherit(name: SegmentName): void {
    const { fs, directory, lengthOfNext } = this.#options;
    const path = join(directory, preparedName);
    if (lengthOfNext === undefined || !fs.exists(path)) return;
    using file = fs.open(path, 'existing');
    const segmentBytes = file.size();
    if (segmentBytes === 0 || segmentBytes % segmentBytesMin !== 0) return;
    this.#maker = new SegmentMaker({ ...this.#options, segmentBytes }, name, 'existing');
  }

  /** Makes a part of it, if it may. True when it is ready. */
  step(request: SegmentRequest, mayUseSpace: boolean): boolean {
    if (this.#callsToWait === 0) {
      return mayUseSpace && this.#attempt(() => this.#makerFor(request).stepDurably());
    }
    this.#callsToWait -= 1;
    return false;
  }

  /** Makes all of it. False if the disk has no room. */
  complete(request: SegmentRequest): boolean {
    if (this.#callsToWait > 0) return false;
    return this.#attempt(() => {
      const maker = this.#makerFor(request);
      while (!maker.step());
      return true;
    });
  }

  /** Makes all of it, and gives it its name. Throws if the disk has no room. */
  take(request: SegmentRequest): { readonly file: OpenFile; readonly byteLength: number } {
    const maker = this.#makerFor(request);
    const file = maker.finish();
    this.#maker = undefined;
    return { file, byteLength: maker.segmentBytes };
  }

  /** The disk may have room again. */
  endPause(): void {
    this.#callsToWait = 0;
  }

  /**
   * Frees its room, and makes no other one for a while. An earlier incarnation may have left the
   * file.
   */
  giveUp(): void {
    this.discard();
    this.#callsToWait = callsBetweenTries;
  }

  /** Frees its room. */
  discard(): void {
    const { fs, directory } = this.#options;
    const path = join(directory, preparedName);
    this[Symbol.dispose]();
    this.#maker = undefined;
    if (fs.exists(path)) fs.remove(path);
  }

  [Symbol.dispose](): void {
    this.#maker?.[Symbol.dispose]();
  }

  #makerFor(request: SegmentRequest): SegmentMaker {
    const { lengthOfNext } = this.#options;
    // The room of the old file counts when the length is chosen.
    if (lengthOfNext && this.byteLength < Math.max(1, request.bytesMin)) this.discard();
    if (this.#maker !== undefined) return this.#maker;
    const segmentBytes = lengthOfNext?.(request) ?? this.#options.segmentBytes;
    this.#maker = new SegmentMaker({ ...this.#options, segmentBytes }, request.name);
    return this.#maker;
  }

  #attempt(action: () => boolean): boolean {
    try {
      return action();
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      this.giveUp();
      this.#options.onRefusal?.();
      return false;
    }
  }
}
