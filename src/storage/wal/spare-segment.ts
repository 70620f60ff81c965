/**
 * Manages the write-ahead log's spare segment. The log is a series of files called _segments_, and
 * the _spare_ is the next one. It is preallocated in the background, so that it is ready when the
 * current segment fills up.
 *
 * Running out of disk space while preallocating does not fail the storage as long as the current
 * segment has space, because a snapshot may free some. The unfinished file is removed, since that
 * snapshot may need its space, and the preallocation is retried after a pause.
 */
import { join } from 'node:path';
import { isOutOfSpace } from '../../base/system/system.ts';
import type { OpenFile } from '../file-system/file-system.ts';
import type { SegmentName } from './wal-record.ts';
import { SegmentMaker, type SegmentOptions, spareSegmentName } from './wal-segment.ts';

/** Describes the segment to create. */
export interface SegmentRequest {
  readonly name: SegmentName;
  /** The size of the previous segment. */
  readonly bytesBefore: number;
  readonly bytesMin: number;
  /** The preferred size. Default: derived from `bytesBefore`. */
  readonly bytesWanted?: number;
}

export interface SpareOptions extends SegmentOptions {
  /** Chooses a segment's size, at least `bytesMin`. Default: every segment has `segmentBytes`. */
  readonly lengthOfNext?: (request: SegmentRequest) => number;
  /** Called when the disk had no space for the spare segment. */
  readonly onOutOfSpace?: () => void;
}

/** Every size that `lengthOfNext` chooses is a multiple of this. */
export const segmentBytesMin: number = 2 ** 17;

/** The number of `step` calls to skip before retrying after the disk was full. */
const callsBetweenTries = 100;

export class SpareSegment implements Disposable {
  readonly #options: SpareOptions;
  #maker: SegmentMaker | undefined;
  /** The remaining number of `step` calls to skip before the next attempt. */
  #callsToWait = 0;

  constructor(options: SpareOptions) {
    this.#options = options;
  }

  /** The size of the spare segment once it is complete, or 0 if none has been started. */
  get byteLength(): number {
    return this.#maker?.segmentBytes ?? 0;
  }

  /**
   * Adopts the spare file left by the node's previous run. Recreating the file instead would let
   * another process take its space first.
   */
  inherit(name: SegmentName): void {
    const { fs, directory, lengthOfNext } = this.#options;
    const path = join(directory, spareSegmentName);
    if (lengthOfNext === undefined || !fs.exists(path)) return;
    using file = fs.open(path, 'existing');
    const segmentBytes = file.size();
    if (segmentBytes === 0 || segmentBytes % segmentBytesMin !== 0) return;
    this.#maker = new SegmentMaker({ ...this.#options, segmentBytes }, name, 'existing');
  }

  /**
   * Does one step of preallocation, unless paused or `mayUseSpace` is false. Returns true when
   * done.
   */
  step(request: SegmentRequest, mayUseSpace: boolean): boolean {
    if (this.#callsToWait === 0) {
      return mayUseSpace && this.#attempt(() => this.#makerFor(request).stepDurably());
    }
    this.#callsToWait -= 1;
    return false;
  }

  /** Finishes the preallocation. Returns false if the disk is full, or was recently. */
  complete(request: SegmentRequest): boolean {
    if (this.#callsToWait > 0) return false;
    return this.#attempt(() => {
      const maker = this.#makerFor(request);
      while (!maker.step());
      return true;
    });
  }

  /**
   * Finishes the preallocation, gives the file its segment name and returns it. Throws if the disk
   * is full.
   */
  take(request: SegmentRequest): { readonly file: OpenFile; readonly byteLength: number } {
    const maker = this.#makerFor(request);
    const file = maker.finish();
    this.#maker = undefined;
    return { file, byteLength: maker.segmentBytes };
  }

  /** Allows an immediate retry, because the disk may have space again. */
  endPause(): void {
    this.#callsToWait = 0;
  }

  /**
   * Removes the spare file, which may be left from a previous run, and pauses preallocation for a
   * while.
   */
  giveUp(): void {
    this.discard();
    this.#callsToWait = callsBetweenTries;
  }

  /** Removes the spare file to free its space. */
  discard(): void {
    const { fs, directory } = this.#options;
    const path = join(directory, spareSegmentName);
    this[Symbol.dispose]();
    this.#maker = undefined;
    if (fs.exists(path)) fs.remove(path);
  }

  [Symbol.dispose](): void {
    this.#maker?.[Symbol.dispose]();
  }

  #makerFor(request: SegmentRequest): SegmentMaker {
    const { lengthOfNext } = this.#options;
    // Remove an undersized or leftover file first, so that its space counts as free when the new
    // size is chosen.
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
      this.#options.onOutOfSpace?.();
      return false;
    }
  }
}
