/**
 * The receiving end of a link, the one-way channel in shared memory that carries messages from one
 * actor to another (`link.ts`). An actor's `Mailbox` has one `LinkReader` for each incoming link.
 */
import type { ActorId } from '../space.ts';
import { type LinkBuffers, LinkMemory } from './link.ts';
import { RingReader } from './ring.ts';

/** Holds a reader for each lane of a link. */
export class LinkReader {
  readonly source: ActorId;
  readonly memory: LinkMemory;
  readonly control: RingReader;
  readonly bulk: RingReader;
  /** Whether the bulk lane is being left unread, to apply backpressure to the sender. */
  isHeld = false;

  constructor(buffers: LinkBuffers) {
    this.source = buffers.source;
    this.memory = new LinkMemory(buffers);
    this.control = new RingReader(this.memory, this.memory.control);
    this.bulk = new RingReader(this.memory, this.memory.bulk);
  }

  get isEmpty(): boolean {
    return this.control.isEmpty && (this.isHeld || this.bulk.isEmpty);
  }

  /** Frees the space of the frames that were read. Returns true if the sender is waiting for it. */
  release(): boolean {
    const control = this.control.release();
    const bulk = this.bulk.release();
    return (control || bulk) && this.memory.takeRequestForSpace();
  }
}
