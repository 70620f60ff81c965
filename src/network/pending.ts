/**
 * The frames between `submit` and `due`: scheduled ones in a heap, held ones in a list.
 *
 * This file keeps the order of a link. A frame that keeps the order is due no earlier than the one
 * before it on its link, held ones included, and what is due at the same time leaves in the order
 * of submission; so a slow frame holds up those behind it, as TCP does. On a link with limited
 * bandwidth, a control frame waits only for the control frames before it.
 *
 * Bounds: scheduled frames have a maximum number and a maximum of bytes, and so have held ones. A
 * frame that would exceed them is refused. A frame that is due at once is never refused.
 */

import { DueHeap } from '../base/time/due-heap.js';
import type { Arrival, TrafficCounters } from './link.js';
import type { ActiveRule, Delay } from './verdict.js';

/** How much may wait at once, on all links together. */
export interface QueueBounds {
  /** Frames that may be delayed. Default: 100,000. */
  readonly delayedFramesMax?: number;
  /** Their bytes. Default: 2^28. */
  readonly delayedBytesMax?: number;
  /** Frames that may be held. Default: 100,000. */
  readonly heldFramesMax?: number;
  /** Their bytes. Default: 2^28. */
  readonly heldBytesMax?: number;
}

/** What a link knows about its order and its load. */
export interface LinkOrder {
  readonly source: string;
  readonly destination: string;
  readonly counters: TrafficCounters;
  /** When the last frame that keeps the order is due. */
  tailMs: number;
  /** When the last control frame that keeps the order is due. */
  controlTailMs: number;
  scheduled: number;
  held: number;
}

/** A frame that waits. */
export interface PendingFrame<T> extends Arrival<T> {
  readonly link: LinkOrder;
  /** Order of submission over all links. */
  readonly sequence: number;
  readonly isReordered: boolean;
  delays: readonly Delay[];
  dueMs: number;
  /** Who holds it, if it is held. */
  heldBy: ActiveRule | 'partition' | undefined;
}

type FramePredicate<T> = (frame: PendingFrame<T>) => boolean;

/** All frames that wait. */
export class Pending<T> {
  readonly #bounds: QueueBounds;
  readonly #scheduled = new DueHeap<PendingFrame<T>>();
  #scheduledBytes = 0;
  /** In order of submission. */
  #held: PendingFrame<T>[] = [];
  #heldBytes = 0;

  constructor(bounds: QueueBounds) {
    this.#bounds = bounds;
  }

  /** Oldest first. */
  get held(): readonly PendingFrame<T>[] {
    return this.#held;
  }

  /** The scheduled frames, and then the held ones. */
  get all(): PendingFrame<T>[] {
    return [...this.#scheduled.elements, ...this.#held];
  }

  /** Fills an empty queue with `all` of another one. Their links have counted them already. */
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

  /** Accepts a new frame and computes when it is due. False if there is no room for it. */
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

  /** Takes out the next frame that is due, the earliest first. */
  takeDue(nowMs: number): PendingFrame<T> | undefined {
    const first = this.#scheduled.first;
    if (first === undefined || first.dueMs > nowMs) return undefined;
    this.#scheduled.pop();
    this.#forgetScheduled(first);
    return first;
  }

  /** Schedules held frames again. Those whose time has passed are due at once. */
  release(isReleased: FramePredicate<T>): void {
    for (const frame of this.#takeHeld(isReleased)) {
      frame.heldBy = undefined;
      this.#schedule(frame);
    }
  }

  /** Takes out frames that are held. */
  removeHeld(isRemoved: FramePredicate<T>): PendingFrame<T>[] {
    const removed = this.#takeHeld(isRemoved);
    this.#close(removed);
    return removed;
  }

  /** Takes out frames that are scheduled. */
  removeScheduled(isRemoved: FramePredicate<T>): PendingFrame<T>[] {
    const removed = this.#takeScheduled(isRemoved);
    this.#close(removed);
    return removed;
  }

  /** Holds scheduled frames. `refused` are those for which there was no room; they are gone. */
  catch(isCaught: FramePredicate<T>): { caught: PendingFrame<T>[]; refused: PendingFrame<T>[] } {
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
    this.#close(refused);
    return { caught, refused };
  }

  /** Takes back the delays that a rule has added, or all of them. */
  endDelays(rule: ActiveRule | 'all'): void {
    let isChanged = false;
    for (const frame of this.all) {
      const left = rule === 'all' ? [] : frame.delays.filter((delay) => delay.rule !== rule);
      if (left.length === frame.delays.length) continue;
      frame.delays = left;
      isChanged = true;
    }
    if (isChanged) this.#restoreOrder();
  }

  /** Closes the gaps that removed frames leave: no frame waits behind one that is gone. */
  #close(removed: readonly PendingFrame<T>[]): void {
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
    const { delayedFramesMax = 100_000, delayedBytesMax = 2 ** 28 } = this.#bounds;
    const isBelowCount = this.#scheduled.size < delayedFramesMax;
    return isBelowCount && this.#scheduledBytes + byteLength <= delayedBytesMax;
  }

  #fitsAmongHeld(byteLength: number): boolean {
    const { heldFramesMax = 100_000, heldBytesMax = 2 ** 28 } = this.#bounds;
    return this.#held.length < heldFramesMax && this.#heldBytes + byteLength <= heldBytesMax;
  }
}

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
