/**
 * The shared-memory links used by the `Router`, which applies injected network faults. A link is a
 * pair of ring buffers that carries frames from one actor to another, and an actor is a node, a
 * client or the router itself. There are three kinds of link here:
 *
 * - Links from the endpoints (nodes and clients) to the router, which feed its mailbox.
 * - Links from the router to each endpoint, on which it forwards frames.
 * - Direct links between endpoints. While a fault affects such a link, the router marks it as
 *   _routed_, and its frames take a detour through the router. The router also records on the link
 *   when it drops one of those frames.
 */
import { type LinkBuffers, LinkMemory } from '../../actor/mailbox/link.ts';
import { LinkWriter } from '../../actor/mailbox/link-writer.ts';
import { Mailbox } from '../../actor/mailbox/mailbox.ts';
import type { ActorId, Space } from '../../actor/space.ts';
import type { Link } from '../link.ts';

/** An endpoint of the network: a node or a client. */
export interface Endpoint {
  readonly id: string;
  readonly group: 'nodes' | 'clients';
  readonly actor: ActorId;
}

/**
 * The router's links in structured-cloneable form. Ring buffers keep their positions in shared
 * memory, so any thread can continue from this state.
 */
export interface SavedLinks {
  readonly ends: readonly Endpoint[];
  readonly buffers: readonly LinkBuffers[];
}

export class RouterLinks {
  readonly mailbox: Mailbox;
  readonly #space: Space;
  readonly #endpoints = new Map<ActorId, Endpoint>();
  readonly #writers = new Map<ActorId, LinkWriter>();
  /** The direct links between endpoints, keyed by source id and then by destination id. */
  readonly #memories = new Map<string, Map<string, LinkMemory>>();
  readonly #buffers = new Set<LinkBuffers>();

  constructor(space: Space, router: ActorId, saved?: SavedLinks) {
    this.#space = space;
    this.mailbox = new Mailbox(space, router);
    if (saved !== undefined) this.add(saved);
  }

  save(): SavedLinks {
    return { ends: [...this.#endpoints.values()], buffers: [...this.#buffers] };
  }

  /**
   * Registers endpoints and their links. A link to an actor that is not yet an endpoint is ignored,
   * because it is passed again when that endpoint is added.
   */
  add({ ends, buffers }: SavedLinks): void {
    for (const end of ends) {
      this.#endpoints.set(end.actor, end);
      this.#memories.set(end.id, new Map());
    }
    for (const link of buffers) {
      const [from, to] = [this.endpointOf(link.source), this.endpointOf(link.destination)];
      if (from && to) this.#memories.get(from.id)?.set(to.id, new LinkMemory(link));
      else if (link.destination === this.mailbox.owner) this.mailbox.attach(link);
      else if (link.source !== this.mailbox.owner) continue;
      else this.#writers.set(link.destination, new LinkWriter(this.#space, link));
      this.#buffers.add(link);
    }
  }

  remove(id: string): void {
    const actor = [...this.#endpoints.values()].find((end) => end.id === id)?.actor;
    if (actor === undefined) return;
    this.mailbox.detach(actor);
    this.#endpoints.delete(actor);
    this.#writers.delete(actor);
    this.#memories.delete(id);
    for (const memories of this.#memories.values()) memories.delete(id);
    for (const link of this.#buffers) {
      if (link.source === actor || link.destination === actor) this.#buffers.delete(link);
    }
  }

  endpointOf(actor: ActorId): Endpoint | undefined {
    return this.#endpoints.get(actor);
  }

  /** The link from the router to an endpoint. */
  to(actor: ActorId): LinkWriter | undefined {
    return this.#writers.get(actor);
  }

  /** The shared state of the direct link between two endpoints. */
  memoryOf({ source, destination }: Link): LinkMemory | undefined {
    return this.#memories.get(source)?.get(destination);
  }
}
