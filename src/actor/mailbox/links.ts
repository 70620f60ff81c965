/**
 * The supervisor's registry of links, the one-way shared-memory channels between actors
 * (`link.ts`). Connecting two actors allocates one link in each direction. The registry owns the
 * links, so they survive when an actor restarts.
 */

import type { ActorId } from '../space.ts';
import type { LinkReport } from '../supervisor/supervisor-event.ts';
import { allocateLink, type LinkBuffers, LinkMemory, type RingOptions } from './link.ts';

export class Links {
  readonly #options: RingOptions;
  readonly #memories = new Map<number, LinkMemory>();

  constructor(options: RingOptions = {}) {
    this.#options = options;
  }

  /** Returns the two links between a pair of actors, allocating them if they do not exist yet. */
  connect(a: ActorId, b: ActorId, options: RingOptions = {}): LinkBuffers[] {
    return [this.#ensure(a, b, options), this.#ensure(b, a, options)];
  }

  disconnect(a: ActorId, b: ActorId): void {
    this.#memories.delete(key(a, b));
    this.#memories.delete(key(b, a));
  }

  memory(source: ActorId, destination: ActorId): LinkMemory | undefined {
    return this.#memories.get(key(source, destination));
  }

  /** Returns all links to and from an actor. */
  of(actor: ActorId): LinkMemory[] {
    return [...this.#memories.values()].filter(
      ({ buffers }) => buffers.source === actor || buffers.destination === actor,
    );
  }

  /** Returns the actors that have a link to the given one. */
  peersOf(actor: ActorId): ActorId[] {
    const sources = this.of(actor).map(({ buffers }) => buffers.source);
    return sources.filter((source) => source !== actor);
  }

  /** Lets the memory of all rings be freed. The links' counters remain readable. */
  release(): void {
    for (const memory of this.#memories.values()) memory.release();
  }

  report(): LinkReport[] {
    return [...this.#memories.values()].map(({ buffers, isRouted, counters }) => {
      const { source, destination } = buffers;
      return { source, destination, isRouted, ...counters };
    });
  }

  #ensure(source: ActorId, destination: ActorId, options: RingOptions): LinkBuffers {
    const found = this.memory(source, destination);
    if (found) return found.buffers;
    const buffers = allocateLink(source, destination, { ...this.#options, ...options });
    this.#memories.set(key(source, destination), new LinkMemory(buffers));
    return buffers;
  }
}

function key(source: ActorId, destination: ActorId): number {
  return source * 0x10000 + destination;
}
