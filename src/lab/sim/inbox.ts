/**
 * The mailbox of a simulated node or client: the frames that have arrived but have not been read
 * yet. It replaces the ring buffers in shared memory through which real nodes and clients (the
 * _actors_) exchange messages.
 *
 * As in a real mailbox there are two queues, called _lanes_. Frames in the _control_ lane are read
 * before those in the _bulk_ lane, so that large messages do not delay urgent ones. The reader can
 * put a sender on hold, which leaves that sender's bulk frames queued and so applies backpressure
 * to it.
 */
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';

/** A frame that is in flight or waiting in a mailbox. */
export interface SimFrame extends Frame {
  readonly destinationIncarnation: number;
  /**
   * Called when the frame has been read or lost, to free the capacity that it occupied on its link.
   * Duplicates made by the network occupy no capacity.
   */
  readonly freeCapacity: () => void;
}

export class Inbox {
  #control: SimFrame[] = [];
  #bulk: SimFrame[] = [];
  readonly #held = new Set<ActorId>();
  #frames = 0;

  /** The total number of frames read so far. */
  get frames(): number {
    return this.#frames;
  }

  put(frame: SimFrame): void {
    if (frame.lane === 'control') this.#control.push(frame);
    else this.#bulk.push(frame);
  }

  /**
   * Passes all readable frames to `handler`, control frames first, and returns how many it read.
   */
  drain(handler: (frame: Frame) => void): number {
    const before = this.#frames;
    const control = this.#control;
    const bulk = this.#bulk;
    this.#control = [];
    this.#bulk = [];
    for (const frame of control) this.#read(frame, handler);
    for (const frame of bulk) {
      if (this.#held.has(frame.source)) this.#bulk.push(frame);
      else this.#read(frame, handler);
    }
    return this.#frames - before;
  }

  /**
   * Does nothing: simulated frames do not share reusable buffers, so there is nothing to release.
   */
  release(): void {}

  hold(source: ActorId): void {
    this.#held.add(source);
  }

  unhold(source: ActorId): void {
    this.#held.delete(source);
  }

  /** Discards all unread frames, because the actor that owns this mailbox has died. */
  clear(): void {
    for (const frame of [...this.#control, ...this.#bulk]) frame.freeCapacity();
    this.#control = [];
    this.#bulk = [];
    this.#held.clear();
  }

  /** Drops the frames from a removed node, whose actor id may be reused by another node. */
  forget(source: ActorId): void {
    const isKept = (frame: SimFrame): boolean => frame.source !== source;
    for (const frame of [...this.#control, ...this.#bulk]) if (!isKept(frame)) frame.freeCapacity();
    this.#control = this.#control.filter(isKept);
    this.#bulk = this.#bulk.filter(isKept);
    this.#held.delete(source);
  }

  #read(frame: SimFrame, handler: (frame: Frame) => void): void {
    this.#frames += 1;
    frame.freeCapacity();
    handler(frame);
  }
}
