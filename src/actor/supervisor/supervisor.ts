/**
 * The `Supervisor`, the entry point of the actor runtime. It starts actors in worker threads,
 * connects them with shared-memory links, monitors and restarts them, and can pause or crash them
 * for fault testing. It also admits guests, which are actors in threads that it did not start.
 *
 * The supervisor owns the links (`../mailbox/links.ts`) and the state that all actors share
 * (`../space.ts`). It delegates the restart policy to `children.ts`, the tracking of guests to
 * `guests.ts`, and the allocation of ids to `actor-ids.ts`. It notifies running actors of new links
 * and dead peers through control calls (`../control.ts`).
 *
 * The supervisor is also an actor itself, with id 0 and a link to and from every other actor.
 * Frames between two actors normally bypass it. If their link is set to "routed", they go through
 * its mailbox and `onRouted`, or through a separate router, so that network faults can be applied
 * to them.
 */
import { type MessagePort, threadId } from 'node:worker_threads';
import { isRaftError, packError } from '../../base/errors.js';
import { anyList, checkOption, checkOptions, invalidValue } from '../../base/options/options.js';
import { EventHub } from '../../base/runtime/events.js';
import { KeepAlive } from '../../base/runtime/keep-alive.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import { timeToAdopt } from '../../base/time/thread-time.js';
import { throwUncaught } from '../actor.js';
import type { DownNotice } from '../down-notice.js';
import { acceptGuests, type GuestPort } from '../guest.js';
import { Loop } from '../loop.js';
import { envelopeBytes } from '../mailbox/envelope.js';
import type { LinkBuffers, LinkMemory, LinkWriter, RingOptions } from '../mailbox/link.js';
import { Links } from '../mailbox/links.js';
import type { Frame, Mailbox } from '../mailbox/mailbox.js';
import type { Messenger } from '../messages/messenger.js';
import { rejected, stopped } from '../request-errors.js';
import { type ActorRecord, RunningActor } from '../running-actor.js';
import { type ActorId, allocateSpace, Space, supervisorId } from '../space.js';
import { ActorIds } from './actor-ids.js';
import type { Child } from './child.js';
import { type ChildSpec, childSpec, type ValidChildSpec } from './child-spec.js';
import { Children } from './children.js';
import { Guests } from './guests.js';
import type { SupervisorCounters, SupervisorEvent } from './supervisor-event.js';
import { ringOptions, type SupervisorOptions, supervisorOptions } from './supervisor-options.js';

/**
 * Minimal rings for the links between a guest and a supervisor that has a separate router. Such a
 * guest sends the supervisor nothing, so this saves address space.
 */
const unusedRings: RingOptions = { controlBytes: 1024, bulkBytes: 1024 };

/** Identifies a child by its name, or any actor by its id. */
export type ActorName = string | ActorId;

/**
 * Starts, connects, monitors and restarts actors. If a child dies of an error and no `subscribe` or
 * `monitor` listener is notified, the process emits the warning `BALSA_ACTOR_CRASHED`.
 *
 * @example
 * await using supervisor = new Supervisor();
 * const counter = await supervisor.start({ id: 'counter', worker });
 * await supervisor.ask(counter.ref, { kind: 'add', by: 2 });
 */
export class Supervisor implements AsyncDisposable {
  /** The scheduler for the actors that run in the supervisor's own thread. */
  readonly loop: Loop;
  /** The state that all of this supervisor's actors share. */
  readonly space: Space;
  /** The mailbox for frames that are sent to the supervisor or routed through it. */
  readonly mailbox: Mailbox;
  /** The messenger that implements `tell` and `ask`. */
  readonly messenger: Messenger;
  /** Sends a message without expecting a response, as `Messenger.tell` does. */
  readonly tell: Messenger['tell'];
  /** Sends a request and resolves to its response, as `Messenger.ask` does. */
  readonly ask: Messenger['ask'];
  /** Called with each frame that is routed through the supervisor to another actor. */
  onRouted: ((frame: Frame) => void) | undefined;
  /**
   * Called on each of the supervisor's turns, to retry frames that found a ring full. Return true
   * to request another turn.
   */
  onTurn: (() => boolean) | undefined;
  /** Called with the id of each new guest, before the guest can send anything. */
  onGuest: ((actor: ActorId, name?: string) => void) | undefined;
  /** @internal Validates the name that a guest requests, and throws to reject the guest. */
  checkGuestName: ((name: string) => void) | undefined;
  /** @internal Returns the peers to connect a new guest to, overriding those in its port. */
  peersOfGuests: (() => readonly ActorId[]) | undefined;
  /** The value of `context.data` for every guest. */
  guestData: unknown;
  /** @internal Creates each guest's data, overriding `guestData`. Its `port` is transferred. */
  guestDataOf: ((actor: ActorId) => { readonly port: MessagePort }) | undefined;

  /** @internal Tracks the children's threads, which keep the process alive. */
  readonly keepAlive: KeepAlive = new KeepAlive();

  readonly #clock: Clock;
  /** The supervisor's own actor context. */
  readonly #self: RunningActor;
  readonly #links: Links;
  readonly #children: Children;
  readonly #guests: Guests;
  readonly #ids: ActorIds;
  readonly #guestAcceptor: Disposable;
  readonly #createdMs: number;
  /** The hub lists no event kinds, because subscribers receive all events. */
  readonly #events = new EventHub<SupervisorEvent>([]);
  #unrouted = 0;
  #disposal: Promise<void> | undefined;

  /**
   * Creates a supervisor with no children. Throws `RAFT_INVALID_OPTION` if an option is invalid.
   */
  constructor(options: SupervisorOptions = {}) {
    const checked = checkOptions(supervisorOptions, options);
    const { clock, actorsMax } = checked;
    this.#clock = clock;
    this.#links = new Links(checked.linkOptions);
    const space = allocateSpace(actorsMax);
    const loop = new Loop(new Space(space), supervisorId);
    this.loop = loop;
    this.#self = new RunningActor(
      { id: supervisorId, incarnation: 1, space, links: [] },
      { loop, clock, exit: throwUncaught },
    );
    this.space = loop.space;
    this.mailbox = this.#self.mailbox;
    this.messenger = this.#self.messenger;
    this.tell = this.#self.tell;
    this.ask = this.#self.ask;
    this.space.setIncarnation(supervisorId, 1);
    this.#ids = new ActorIds(this.space.actorsMax);
    this.#children = new Children({
      ...checked,
      space: this.space,
      keepAlive: this.keepAlive,
      recordOf: (actor) => this.#recordOf(actor),
      onDown: (notice, how) => this.#handleDeath(notice, how),
      onEvent: (event) => this.#events.emit(event),
      isWatched: (actor) => this.#events.listenerCount > 0 || this.#self.isMonitoring(actor),
    });
    this.#guests = new Guests({
      space: this.space,
      clock,
      monitor: (actor, listener) => this.monitor(actor, listener),
      onDown: (notice) => {
        this.#handleDeath(notice);
        void this.#releaseActor(notice.actor);
      },
    });
    this.#createdMs = systemClock.nowMs();
    this.#guestAcceptor = acceptGuests(this.#createdMs, {
      loop,
      admit: (control, peers, name) => this.#admit(control, peers, name),
    });
    this.#self.run({ turn: () => this.#turn() });
  }

  /** The children, in the order in which they were started. */
  get children(): readonly Child[] {
    return this.#children.all;
  }

  /** Returns the child with this name. Throws `RAFT_UNKNOWN_NODE` if there is none. */
  child(id: string): Child {
    return this.#children.get(id);
  }

  /**
   * Reserves an actor id, so that you can connect an actor before starting it. Throws
   * `RAFT_OVERLOADED` if all `actorsMax` ids are in use.
   */
  allocateActor(): ActorId {
    return this.#allocate();
  }

  /**
   * @internal Gives routed frames their own mailbox, so that another thread can read them. Returns
   * the router's actor id, which is the highest one. Call this before allocating any other id.
   */
  allocateRouter(): ActorId {
    return this.#ids.reserveRouter();
  }

  /** @internal Returns all links to and from an actor, oldest first. */
  linksOf(actor: ActorId): LinkBuffers[] {
    return this.#links.of(actor).map(({ buffers }) => buffers);
  }

  #allocate(ownRings: RingOptions = {}): ActorId {
    this.#assertOpen();
    const actor = this.#ids.allocate();
    this.#self.attach(this.#links.connect(supervisorId, actor, ownRings));
    this.#links.connect(this.#ids.router, actor);
    return actor;
  }

  /**
   * Starts a child, and resolves once its actor is ready.
   *
   * Rejects with `RAFT_WORKER_FAILED` if the worker cannot be loaded, throws, exits, or is not
   * ready in time. A failed first start is not retried. Also rejects with `RAFT_INVALID_OPTION` if
   * the spec is invalid, and with `RAFT_STOPPED`.
   */
  async start(spec: ChildSpec): Promise<Child> {
    const valid = this.#validate(spec);
    const actor = spec.actor ?? this.allocateActor();
    try {
      return await this.#children.start(valid, actor);
    } catch (error) {
      if (spec.actor === undefined) void this.#releaseActor(actor);
      throw error;
    }
  }

  /** Registers a child without starting it. Call `restart` to start it for the first time. */
  prepare(spec: ChildSpec): Child {
    const valid = this.#validate(spec);
    return this.#children.add(valid, spec.actor ?? this.allocateActor());
  }

  /**
   * Starts children one after another. If one fails, the earlier ones are stopped in reverse order.
   */
  async startAll(specs: readonly ChildSpec[]): Promise<Child[]> {
    const list = checkOption(anyList<ChildSpec>('specs'), 'specs', specs);
    const started: Child[] = [];
    try {
      for (const spec of list) started.push(await this.start(spec));
    } catch (error) {
      for (const { id } of started.reverse()) await this.stop(id);
      throw error;
    }
    return started;
  }

  /**
   * Kills a child's thread abruptly, and resolves once the thread has exited. The child is
   * restarted according to its spec, unless `restart` is false. If `announce` is false, the other
   * actors get no `DownNotice`, so their pending requests time out. Sending to the child still
   * fails while it is down.
   */
  async crash(
    id: string,
    { restart = true, announce = true }: { restart?: boolean; announce?: boolean } = {},
  ): Promise<void> {
    await this.#children.crash(this.#children.get(id), { restart, announce });
  }

  /**
   * Pauses a child at the end of its current turn, and resolves once it is paused. Until it is
   * resumed, the child gets no turns and its control calls wait. A paused child can also be
   * restarted or crashed. Pausing a child that is down has no effect.
   */
  async pause(id: string): Promise<void> {
    const child = this.#children.get(id);
    if (child.thread === undefined) return;
    this.space.pause(child.actor);
    await this.space.waitForPause(child.actor);
  }

  /** Resumes a paused child. */
  resume(id: string): void {
    this.space.resume(this.#children.get(id).actor);
  }

  /** Stops a child if it is running, and starts it again. This resets its restart count. */
  async restart(id: string): Promise<Child> {
    const child = this.#children.get(id);
    await this.#children.restart(child);
    return child;
  }

  /**
   * Stops a child, giving it `shutdownTimeoutMs` to close. It keeps its name, its id and its links.
   */
  async stop(id: string): Promise<void> {
    await this.#children.stop(this.#children.get(id));
  }

  /** @internal Removes a child that is down. Its name is free immediately, and its id later. */
  remove(id: string): void {
    const child = this.#children.get(id);
    this.#children.remove(child);
    void this.#releaseActor(child.actor);
  }

  /**
   * @internal Handles the frames in the supervisor's mailbox now. The response to a control call
   * travels separately, and may arrive before frames that were sent earlier.
   */
  readMail(): void {
    if (this.#turn()) this.space.remind(supervisorId);
  }

  /** @internal Returns how many incarnations an id has had, across all the actors that used it. */
  incarnationsOf(actor: ActorId): number {
    return this.#ids.incarnationsOf(actor);
  }

  /** Calls `listener` each time the actor dies, until the result is disposed. */
  monitor(name: ActorName, listener: (notice: DownNotice) => void): Disposable {
    return this.#self.monitor(this.#actorOf(name), listener);
  }

  /** Calls `listener` with every child and link event, until the result is disposed. */
  subscribe(listener: (event: SupervisorEvent) => void): Disposable {
    return this.#events.onAny(listener);
  }

  /**
   * Links two actors in both directions, unless they are already linked. Resolves once those that
   * are running have opened the links. Until then, frames wait in the ring. The links survive
   * restarts of either actor.
   */
  async connect(a: ActorName, b: ActorName, options: RingOptions = {}): Promise<void> {
    this.#assertOpen();
    const from = this.#resolveEndpoint(a);
    const to = this.#resolveEndpoint(b);
    if (from === to) throw invalidValue('peer', b, 'another actor');
    checkOptions(ringOptions, options);
    if (this.#links.memory(from, to)) return;
    const links = this.#links.connect(from, to, options);
    this.#events.emit({ kind: 'connected', at: this.#clock.nowMs(), actors: [from, to] });
    await Promise.all([from, to].map((actor) => this.#call(actor, 'attach', links)));
  }

  /** Removes the links between two actors. Unread frames are lost. */
  async disconnect(a: ActorName, b: ActorName): Promise<void> {
    const from = this.#actorOf(a);
    const to = this.#actorOf(b);
    if (!this.#links.memory(from, to)) return;
    this.#links.disconnect(from, to);
    this.#events.emit({ kind: 'disconnected', at: this.#clock.nowMs(), actors: [from, to] });
    await Promise.all([this.#call(from, 'detach', to), this.#call(to, 'detach', from)]);
  }

  /** Returns a link's shared memory, which holds its mode, or `undefined` if there is no link. */
  linkMemory(source: ActorName, destination: ActorName): LinkMemory | undefined {
    return this.#links.memory(this.#actorOf(source), this.#actorOf(destination));
  }

  /** Returns the link from the supervisor to an actor, or `undefined` if the actor is gone. */
  linkTo(name: ActorName): LinkWriter | undefined {
    return this.#self.link(this.#actorOf(name));
  }

  /**
   * Returns a port through which other threads can join as guests, connected to `peers`. Pass it to
   * `openGuest`. When a guest closes or its thread exits, its links are removed and its id is
   * freed.
   */
  openPort(peers: readonly ActorName[]): GuestPort {
    this.#assertOpen();
    const list = checkOption(anyList<ActorName>('actors'), 'peers', peers);
    return {
      threadId,
      supervisor: this.#createdMs,
      space: this.space.buffers,
      peers: list.map((peer) => this.#resolveEndpoint(peer)),
      control: new ArrayBuffer(0),
    };
  }

  /** Returns the state of all children and the counters of all links. No actor is contacted. */
  counters(): SupervisorCounters {
    return {
      children: this.#children.all.map(({ id, actor, incarnation, state }) => {
        return { id, actor, incarnation, state };
      }),
      guests: this.#guests.size,
      links: this.#links.report(),
      own: this.#self.counters,
      unrouted: this.#unrouted,
    };
  }

  /**
   * Shuts the supervisor down. It rejects pending requests with `RAFT_STOPPED`, closes the guests,
   * and stops the children in reverse order. No thread, timer or port is left behind. Disposing
   * again has no further effect.
   */
  [Symbol.asyncDispose](): Promise<void> {
    this.#disposal ??= this.#dispose();
    return this.#disposal;
  }

  #validate(spec: ChildSpec): ValidChildSpec {
    this.#assertOpen();
    const valid = checkOptions(childSpec, spec);
    const { id, actor } = valid;
    const children = this.#children.all;
    if (children.some((child) => child.id === id)) {
      throw invalidValue('id', id, 'a name that no other child has');
    }
    if (actor === undefined) return valid;
    const isTaken =
      this.#guests.find(actor) !== undefined || children.some((child) => child.actor === actor);
    if (isTaken || !this.#isAllocated(actor)) {
      throw invalidValue('actor', actor, 'an id from allocateActor that no other has');
    }
    return valid;
  }

  async #dispose(): Promise<void> {
    // Close the requesters before the children that serve them, so that pending requests fail
    // because of the shutdown rather than because a child died.
    this.messenger.close(stopped('the supervisor'));
    await this.#guests.close();
    await this.#children.close();
    // Mark the supervisor as dead, so that a late guest does not wait for a response.
    this.space.setIncarnation(supervisorId, 0);
    this.#guestAcceptor[Symbol.dispose]();
    await this.#self.close();
    this.#self.release();
    this.guestData = undefined;
    this.#links.release();
    this.#events.close(stopped('the supervisor'));
  }

  #turn(): boolean {
    this.messenger.flush();
    const hasMore = this.onTurn?.() ?? false;
    const frames = this.mailbox.drain((frame) => {
      if (frame.destination !== supervisorId) this.#route(frame);
      else if (!this.messenger.accept(frame)) this.messenger.countUnhandled();
    });
    this.mailbox.release();
    // Routed frames that were just received may need another `onTurn`.
    return hasMore || (frames > 0 && this.onTurn !== undefined);
  }

  #route(frame: Frame): void {
    if (this.onRouted) {
      this.onRouted(frame);
      return;
    }
    this.#unrouted += 1;
    const memory = this.#links.memory(frame.source, frame.destination);
    memory?.settle(frame.bytes, frame.start - envelopeBytes);
  }

  /**
   * Assigns the actor's next incarnation number, and builds the record that its thread starts from.
   */
  #recordOf(id: ActorId): ActorRecord {
    const incarnation = this.#ids.nextIncarnation(id);
    const links = this.linksOf(id);
    const { router } = this.#ids;
    return { id, incarnation, space: this.space.buffers, links, router, time: timeToAdopt() };
  }

  /** Handles a guest's request to join. Replies with the guest's record, or with an error. */
  #admit(control: MessagePort, peers: readonly ActorId[], name?: string): void {
    try {
      if (name !== undefined) this.checkGuestName?.(name);
      const actor = this.#allocate(this.#ids.router === supervisorId ? {} : unusedRings);
      // Publish the incarnation before connecting, because the peers read it as soon as they
      // connect.
      this.space.setIncarnation(actor, this.#ids.incarnationsOf(actor) + 1);
      for (const peer of this.peersOfGuests?.() ?? peers) {
        if (this.#isAllocated(peer)) void this.connect(actor, peer);
      }
      const record = this.#recordOf(actor);
      this.onGuest?.(actor, name);
      const own = this.guestDataOf?.(actor);
      control.postMessage({ ...record, data: own ?? this.guestData }, own ? [own.port] : []);
      this.#guests.add(control, record);
    } catch (error) {
      control.postMessage(packError(error));
      control.close();
    }
  }

  /**
   * Handles an actor's death, once none of its code is running: notifies its monitors and peers.
   */
  #handleDeath(notice: DownNotice, { announce } = { announce: true }): void {
    const { actor } = notice;
    // Routed frames from or to this actor no longer count as in flight.
    for (const link of this.#links.of(actor)) link.resetRoute();
    this.#self.peerDown(notice);
    if (!announce) return;
    for (const peer of this.#links.peersOf(actor)) void this.#call(peer, 'peerDown', notice);
  }

  /** Disconnects an actor, and frees its id once no peer can still hold one of its links. */
  async #releaseActor(actor: ActorId): Promise<void> {
    const peers = this.#links.peersOf(actor).filter((peer) => peer !== supervisorId);
    await Promise.all(peers.map((peer) => this.disconnect(actor, peer)));
    this.#links.disconnect(actor, supervisorId);
    this.#self.detach(actor);
    this.#ids.free(actor);
  }

  /** Sends an update to an actor's runtime. An actor that is dead or dies does not need it. */
  async #call(actor: ActorId, method: string, update: unknown): Promise<void> {
    const callee = this.#guests.find(actor) ?? this.#children.find(actor)?.thread;
    try {
      await callee?.call(method, [update], { isUpdate: true });
    } catch (error) {
      const isGone = isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_STOPPED');
      if (!isGone) throw error;
    }
  }

  #actorOf(name: ActorName): ActorId {
    return typeof name === 'number' ? name : this.#children.get(name).actor;
  }

  /**
   * Resolves one end of a link to an actor id. Throws `RAFT_UNKNOWN_NODE` if the id is not in use.
   */
  #resolveEndpoint(name: ActorName): ActorId {
    const actor = this.#actorOf(name);
    if (actor === supervisorId || this.#isAllocated(actor)) return actor;
    throw rejected('RAFT_UNKNOWN_NODE', `there is no actor ${actor}`, { nodeId: `actor ${actor}` });
  }

  #isAllocated(actor: ActorId): boolean {
    return this.#self.link(actor) !== undefined;
  }

  #assertOpen(): void {
    if (this.#disposal) throw stopped('the supervisor');
  }
}
