/**
 * Which actors a supervisor has, and how they are connected. `Topology` owns their ids
 * (`actor-ids.ts`) and links, the one-way channels between them (`../mailbox/links.ts`). It
 * notifies running actors of new links and dead peers through calls over a `MessagePort`
 * (`../control.ts`). The `Supervisor` validates the arguments.
 */
import { isRaftError } from '../../base/errors.ts';
import type { Clock } from '../../base/time/clock.ts';
import { timeToAdopt } from '../../base/time/thread-time.ts';
import type { ControlClient } from '../control.ts';
import type { DownNotice } from '../down-notice.ts';
import type { LinkBuffers, RingOptions } from '../mailbox/link.ts';
import { Links } from '../mailbox/links.ts';
import type { ActorRecord, RunningActor } from '../running-actor.ts';
import { type ActorId, type Space, supervisorId } from '../space.ts';
import { ActorIds } from './actor-ids.ts';
import type { SupervisorEvent } from './supervisor-event.ts';

/** What `Topology` needs from its supervisor. */
interface TopologySetup {
  /** The supervisor's own actor, which has a link to every other actor. */
  readonly self: RunningActor;
  readonly space: Space;
  readonly clock: Clock;
  readonly linkOptions: RingOptions | undefined;
  /** Returns the client for control calls to an actor, or `undefined` if it is not running. */
  readonly controlOf: (actor: ActorId) => Pick<ControlClient, 'call'> | undefined;
  readonly onEvent: (event: SupervisorEvent) => void;
}

export class Topology {
  readonly ids: ActorIds;
  readonly links: Links;
  readonly #setup: TopologySetup;

  constructor(setup: TopologySetup) {
    this.#setup = setup;
    this.ids = new ActorIds(setup.space.actorsMax);
    this.links = new Links(setup.linkOptions);
  }

  /**
   * Allocates an actor id, and connects it to the router and, with `ownRings`, to the supervisor.
   * Throws `RAFT_OVERLOADED` if all ids are in use.
   */
  allocate(ownRings: RingOptions = {}): ActorId {
    const actor = this.ids.allocate();
    this.#setup.self.attach(this.links.connect(supervisorId, actor, ownRings));
    this.links.connect(this.ids.router, actor);
    return actor;
  }

  isAllocated(actor: ActorId): boolean {
    return this.#setup.self.link(actor) !== undefined;
  }

  /** Returns all links to and from an actor, oldest first. */
  linksOf(actor: ActorId): LinkBuffers[] {
    return this.links.of(actor).map(({ buffers }) => buffers);
  }

  /**
   * Assigns the actor's next incarnation number, and builds the record that its thread starts from.
   */
  recordOf(id: ActorId): ActorRecord {
    const incarnation = this.ids.nextIncarnation(id);
    const links = this.linksOf(id);
    const { router } = this.ids;
    const space = this.#setup.space.buffers;
    return { id, incarnation, space, links, router, time: timeToAdopt() };
  }

  /** Connects two different actors, and resolves once those that are running know of it. */
  async connect(from: ActorId, to: ActorId, options: RingOptions = {}): Promise<void> {
    if (this.links.memory(from, to)) return;
    const links = this.links.connect(from, to, options);
    const { clock, onEvent } = this.#setup;
    onEvent({ kind: 'connected', at: clock.nowMs(), actors: [from, to] });
    await Promise.all([from, to].map((actor) => this.#call(actor, 'attach', links)));
  }

  async disconnect(from: ActorId, to: ActorId): Promise<void> {
    if (!this.links.memory(from, to)) return;
    this.links.disconnect(from, to);
    const { clock, onEvent } = this.#setup;
    onEvent({ kind: 'disconnected', at: clock.nowMs(), actors: [from, to] });
    await Promise.all([this.#call(from, 'detach', to), this.#call(to, 'detach', from)]);
  }

  /**
   * Handles an actor's death, once none of its code is running: notifies its monitors and peers.
   */
  handleDeath(
    notice: DownNotice,
    { announce }: { readonly announce: boolean } = { announce: true },
  ): void {
    const { actor } = notice;
    // Routed frames from or to this actor no longer count as in flight.
    for (const link of this.links.of(actor)) link.resetRoute();
    this.#setup.self.peerDown(notice);
    if (!announce) return;
    for (const peer of this.links.peersOf(actor)) void this.#call(peer, 'peerDown', notice);
  }

  /** Disconnects an actor, and frees its id once no peer can still hold one of its links. */
  async releaseActor(actor: ActorId): Promise<void> {
    const peers = this.links.peersOf(actor).filter((peer) => peer !== supervisorId);
    await Promise.all(peers.map((peer) => this.disconnect(actor, peer)));
    this.links.disconnect(actor, supervisorId);
    this.#setup.self.detach(actor);
    this.ids.free(actor);
  }

  /** Sends an update to an actor's runtime. An actor that is dead or dies does not need it. */
  async #call(actor: ActorId, method: string, update: unknown): Promise<void> {
    try {
      await this.#setup.controlOf(actor)?.call(method, [update], { isUpdate: true });
    } catch (error) {
      const isGone = isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_STOPPED');
      if (!isGone) throw error;
    }
  }
}
