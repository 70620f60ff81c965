/** Frames that an actor has not read yet. It reads control frames first, as in a mailbox. */
import type { Frame } from '../../actor/mailbox/mailbox.js';
import type { ActorId } from '../../actor/space.js';

/** A frame on its way, or at its end. */
export interface SimFrame extends Frame {
  readonly destinationIncarnation: number;
  /** Called when the frame was read or lost, so that its room is free. Copies use no room. */
  readonly settle: () => void;
}

export class Inbox {
  #control: SimFrame[] = [];
  #bulk: SimFrame[] = [];
  readonly #held = new Set<ActorId>();
  #frames = 0;

  /** Frames read since the beginning. */
  get frames(): number {
    return this.#frames;
  }

  put(frame: SimFrame): void {
    if (frame.lane === 'control') this.#control.push(frame);
    else this.#bulk.push(frame);
  }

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

  /** Frames are not reused here, so there is nothing to give back. */
  release(): void {}

  hold(source: ActorId): void {
    this.#held.add(source);
  }

  unhold(source: ActorId): void {
    this.#held.delete(source);
  }

  /** The actor has died. What it had not read is lost. */
  clear(): void {
    for (const frame of [...this.#control, ...this.#bulk]) frame.settle();
    this.#control = [];
    this.#bulk = [];
    this.#held.clear();
  }

  /** Drops the frames of a node that is gone: its actor may become another node. */
  forget(source: ActorId): void {
    const isKept = (frame: SimFrame): boolean => frame.source !== source;
    for (const frame of [...this.#control, ...this.#bulk]) if (!isKept(frame)) frame.settle();
    this.#control = this.#control.filter(isKept);
    this.#bulk = this.#bulk.filter(isKept);
    this.#held.delete(source);
  }

  #read(frame: SimFrame, handler: (frame: Frame) => void): void {
    this.#frames += 1;
    frame.settle();
    handler(frame);
  }
}
