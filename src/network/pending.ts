/**
 * The network model's queue of frames that were submitted but not yet delivered. Scheduled frames
 * wait in a heap ordered by due time. Held frames, which a fault keeps back until it is removed,
 * wait in a list.
 *
 * This file enforces FIFO order on each link. Unless a rule reordered it, a frame is due no earlier
 * than the previous frame on its link, including held ones, and frames that are due at the same
 * time leave in order of submission. A slow frame therefore holds up those behind it, as in TCP. On
 * a link with limited bandwidth, a control frame (such as a heartbeat or a vote) waits only for
 * earlier control frames.
 *
 * Scheduled frames and held frames are each limited in number and in total bytes, and a frame that
 * would exceed a limit is rejected. A frame that is due immediately is never rejected.
 */

import { DueHeap } from '../base/time/due-heap.ts';
import type { Arrival, TrafficCounters } from './link.ts';
import type { ActiveRule, Delay } from './rule-evaluation.ts';

/** Limits on the frames that may be waiting at one time, across all links. */
export interface QueueLimits {
  /** The maximum number of delayed frames. Default: 100,000. */
  readonly delayedFramesMax?: number;
  /** The maximum total size of delayed frames, in bytes. Default: 2^28. */
  readonly delayedBytesMax?: number;
  /** The maximum number of held frames. Default: 100,000. */
  readonly heldFramesMax?: number;
  /** The maximum total size of held frames, in bytes. Default: 2^28. */
  readonly heldBytesMax?: number;
}

/** The per-link state that the queue needs to keep frames in order and to count them. */
export interface LinkOrder {
  readonly source: string;
  readonly destination: string;
  readonly counters: TrafficCounters;
  /** The due time of the last in-order frame. Later frames must not be due before it. */
  tailMs: number;
  /** The due time of the last in-order control frame. */
  controlTailMs: number;
  /** The number of this link's frames that are scheduled. `held` counts those that are held. */
  scheduled: number;
  held: number;
}

/** A frame that is scheduled or held. */
export interface PendingFrame<T> extends Arrival<T> {
  readonly link: LinkOrder;
  /** The frame's position in the order of submission, across all links. */
  readonly sequence: number;
  readonly isReordered: boolean;
  delays: readonly Delay[];
  dueMs: number;
  /** The fault that holds the frame, or `undefined` if the frame is scheduled. */
  heldBy: ActiveRule | 'partition' | undefined;
}

type FramePredicate<T> = (frame: PendingFrame<T>) => boolean;

/** All scheduled and held frames of one network. */
export class PendingQueue<T> {
  readonly #limits: QueueLimits;
  readonly #scheduled = new DueHeap<PendingFrame<T>>();
  #scheduledBytes = 0;
  /** In order of submission. */
  #held: PendingFrame<T>[] = [];
  #heldBytes = 0;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  /** The held frames, oldest first. */
  get held(): readonly PendingFrame<T>[] {
    return this.#held;
  }

  /** The scheduled frames, and then the held ones. */
  get all(): PendingFrame<T>[] {
    return [...this.#scheduled.elements, ...this.#held];
  }

  /**
   * Fills an empty queue with the frames from another queue's `all`. Their links have already
   * counted them, so the per-link counts are reset first.
   */
  load(frames: readonly PendingFrame<T>[]): void {
    for (const { link } of frames) Object.assign(link, { scheduled: 0, held: 0 });
    for (const frame of frames) {
      if (frame.heldBy === undefined) this.#schedule(frame);
      else this.#hold(frame);
    }
  }

  get nextDueMs(): number | undefined {
    return this.#scheduled.first?.dueMs;
  }

  /** Adds a new frame and computes when it is due. Returns false if a queue limit is exceeded. */
  enter(frame: PendingFrame<T>, nowMs: number): boolean {
    frame.dueMs = dueMsOf(frame);
    const { byteLength } = frame.frame;
    if (frame.heldBy !== undefined) {
      if (!this.#fitsAmongHeld(byteLength)) return false;
      this.#hold(frame);
    } else {
      if (frame.dueMs > nowMs && !this.#fitsAmongDelayed(byteLength)) return false;
      this.#schedule(frame);
    }
    extendTail(frame);
    return true;
  }

  /** Removes and returns the earliest frame that is due by `nowMs`, if any. */
  takeDue(nowMs: number): PendingFrame<T> | undefined {
    const first = this.#scheduled.first;
    if (first === undefined || first.dueMs > nowMs) return undefined;
    this.#scheduled.pop();
    this.#forgetScheduled(first);
    return first;
  }

  /** Reschedules the matching held frames. Those whose due time has passed are due immediately. */
  release(isReleased: FramePredicate<T>): void {
    for (const frame of this.#takeHeld(isReleased)) {
      frame.heldBy = undefined;
      this.#schedule(frame);
    }
  }

  /** Removes and returns the matching held frames. */
  removeHeld(isRemoved: FramePredicate<T>): PendingFrame<T>[] {
    const removed = this.#takeHeld(isRemoved);
    this.#closeGaps(removed);
    return removed;
  }

  /** Removes and returns the matching scheduled frames. */
  removeScheduled(isRemoved: FramePredicate<T>): PendingFrame<T>[] {
    const removed = this.#takeScheduled(isRemoved);
    this.#closeGaps(removed);
    return removed;
  }

  /**
   * Holds the matching scheduled frames on behalf of a partition. Frames that exceed the limits for
   * held frames are removed from the queue and returned in `refused`.
   */
  holdScheduled(isCaught: FramePredicate<T>): {
    caught: PendingFrame<T>[];
    refused: PendingFrame<T>[];
  } {
    const caught: PendingFrame<T>[] = [];
    const refused: PendingFrame<T>[] = [];
    for (const frame of this.#takeScheduled(isCaught).sort(bySequence)) {
      if (!this.#fitsAmongHeld(frame.frame.byteLength)) {
        refused.push(frame);
        continue;
      }
      frame.heldBy = 'partition';
      this.#hold(frame);
      caught.push(frame);
    }
    this.#held.sort(bySequence);
    this.#closeGaps(refused);
    return { caught, refused };
  }

  /** Cancels the delays that one rule added to waiting frames, or those of all rules. */
  cancelDelays(rule: ActiveRule | 'all'): void {
    let isChanged = false;
    for (const frame of this.all) {
      const left = rule === 'all' ? [] : frame.delays.filter((delay) => delay.rule !== rule);
      if (left.length === frame.delays.length) continue;
      frame.delays = left;
      isChanged = true;
    }
    if (isChanged) this.#restoreOrder();
  }

  /**
   * Recomputes due times after frames were removed, so that no frame waits behind a removed one.
   */
  #closeGaps(removed: readonly PendingFrame<T>[]): void {
    if (removed.length === 0) return;
    for (const { link } of removed) clearTail(link);
    this.#restoreOrder();
  }

  #restoreOrder(): void {
    const all = this.all.sort(bySequence);
    for (const { link } of all) clearTail(link);
    for (const frame of all) {
      frame.dueMs = dueMsOf(frame);
      extendTail(frame);
    }
    this.#scheduled.restore();
  }

  #schedule(frame: PendingFrame<T>): void {
    this.#scheduled.push(frame);
    this.#scheduledBytes += frame.frame.byteLength;
    frame.link.scheduled += 1;
  }

  #takeScheduled(isTaken: FramePredicate<T>): PendingFrame<T>[] {
    const taken = this.#scheduled.split((frame) => !isTaken(frame));
    for (const frame of taken) this.#forgetScheduled(frame);
    return taken;
  }

  #forgetScheduled(frame: PendingFrame<T>): void {
    this.#scheduledBytes -= frame.frame.byteLength;
    frame.link.scheduled -= 1;
  }

  #hold(frame: PendingFrame<T>): void {
    this.#held.push(frame);
    this.#heldBytes += frame.frame.byteLength;
    frame.link.held += 1;
  }

  #takeHeld(isTaken: FramePredicate<T>): PendingFrame<T>[] {
    const kept: PendingFrame<T>[] = [];
    const taken: PendingFrame<T>[] = [];
    for (const frame of this.#held) (isTaken(frame) ? taken : kept).push(frame);
    this.#held = kept;
    for (const frame of taken) {
      this.#heldBytes -= frame.frame.byteLength;
      frame.link.held -= 1;
    }
    return taken;
  }

  #fitsAmongDelayed(byteLength: number): boolean {
    const { delayedFramesMax = 100_000, delayedBytesMax = 2 ** 28 } = this.#limits;
    const isBelowCount = this.#scheduled.size < delayedFramesMax;
    return isBelowCount && this.#scheduledBytes + byteLength <= delayedBytesMax;
  }

  #fitsAmongHeld(byteLength: number): boolean {
    const { heldFramesMax = 100_000, heldBytesMax = 2 ** 28 } = this.#limits;
    return this.#held.length < heldFramesMax && this.#heldBytes + byteLength <= heldBytesMax;
  }
}

/** The submission time plus all delays, postponed as needed to keep the link's FIFO order. */
function dueMsOf<T>(frame: PendingFrame<T>): number {
  let ownDueMs = frame.submittedMs;
  for (const { ms } of frame.delays) ownDueMs += ms;
  if (frame.isReordered) return ownDueMs;
  const hasPriority =
    frame.frame.isControl && frame.delays.some(({ rule }) => rule.effect.kind === 'throttle');
  return Math.max(ownDueMs, hasPriority ? frame.link.controlTailMs : frame.link.tailMs);
}

/** Makes the later frames of the link wait for this one. */
function extendTail<T>({ frame, link, dueMs, isReordered }: PendingFrame<T>): void {
  if (isReordered) return;
  link.tailMs = Math.max(link.tailMs, dueMs);
  if (frame.isControl) link.controlTailMs = dueMs;
}

function clearTail(link: LinkOrder): void {
  link.tailMs = Number.NEGATIVE_INFINITY;
  link.controlTailMs = Number.NEGATIVE_INFINITY;
}

function bySequence(some: { sequence: number }, other: { sequence: number }): number {
  return some.sequence - other.sequence;
}
