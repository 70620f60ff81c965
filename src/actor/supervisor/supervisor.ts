/**
 * The `Supervisor`, the entry point of the actor runtime. It starts actors in worker threads,
 * connects them with shared-memory links, monitors and restarts them, and can pause or crash them
 * for fault testing. It also admits guests, which are actors in threads that it did not start.
 *
 * The supervisor owns the state that all actors share (`../space.ts`). It delegates the restart
 * policy to `children.ts`, the ids and links of the actors to `topology.ts`, and guests to
 * `guest-admission.ts` and `guests.ts`.
 *
 * The supervisor is also an actor itself, with id 0 and a link to and from every other actor.
 * Frames between two actors normally bypass the supervisor. If their link is set to "routed", they
 * go through its mailbox (`relay.ts`), or through a separate router, so that network faults can be
 * applied to them.
 */

import { type MessagePort, threadId } from 'node:worker_threads';
import {
  anyList,
  checkOption,
  checkOptions,
  describe,
  optionError,
} from '../../base/options/options.ts';
import { EventHub } from '../../base/runtime/events.ts';
import { KeepAlive } from '../../base/runtime/keep-alive.ts';
import { systemClock } from '../../base/time/clock.ts';
import { throwUncaught } from '../actor.ts';
import type { DownNotice } from '../down-notice.ts';
import { acceptGuests, type GuestPort } from '../guest.ts';
import { Loop } from '../loop.ts';
import type { LinkBuffers, LinkMemory, RingOptions } from '../mailbox/link.ts';
import type { LinkWriter } from '../mailbox/link-writer.ts';
import type { Frame, Mailbox } from '../mailbox/mailbox.ts';
import type { Messenger } from '../messages/messenger.ts';
import { rejected, stopped } from '../request-errors.ts';
import { RunningActor } from '../running-actor.ts';
import { type ActorId, allocateSpace, Space, supervisorId } from '../space.ts';
import type { Child } from './child.ts';
import { type ChildSpec, checkChildSpec, type ValidChildSpec } from './child-spec.ts';
import { Children } from './children.ts';
import { GuestAdmission } from './guest-admission.ts';
import { Guests } from './guests.ts';
import { Relay } from './relay.ts';
import type { SupervisorCounters, SupervisorEvent } from './supervisor-event.ts';
import { ringOptions, type SupervisorOptions, supervisorOptions } from './supervisor-options.ts';
import { Topology } from './topology.ts';

/**
 * Identifies an actor in a call to a `Supervisor` method: either the string `id` that was passed to
 * `Supervisor.start`, or the actor's numeric id.
 */
export type ActorName = string | ActorId;

/**
 * Starts, connects, monitors and restarts actors, in the style of Erlang/OTP. An actor is a task
 * that communicates by messages, usually in its own worker thread. The actors that a supervisor
 * starts are called its children.
 *
 * If a child dies of an error and no `subscribe` or `monitor` listener is notified, the process
 * emits the warning `BALSA_ACTOR_CRASHED`. A monitor inside another actor does not prevent the
 * warning. A second warning with the same code is emitted if the supervisor gives up restarting the
 * child. Calling `crash` or `stop` causes no warning, and neither does an error with which `ask`,
 * `start` or `restart` rejects.
 *
 * Crash warnings are rate-limited for each child. The same error is reported at most once per
 * minute, and at most five different errors are reported per minute.
 *
 * @example
 * await using supervisor = new Supervisor();
 * const counter = await supervisor.start({ id: 'counter', worker });
 * await supervisor.ask(counter.ref, { kind: 'add', by: 2 });
 */
export class Supervisor implements AsyncDisposable {
  /** The scheduler for the actors that run in the supervisor's own thread. */
  readonly loop: Loop;
  /**
   * The memory that all actors of this supervisor share. It records which of them are alive, and
   * provides their common clock.
   */
  readonly space: Space;
  /**
   * The supervisor's queue of incoming messages. It holds both the messages addressed to the
   * supervisor and those that the supervisor relays between actors.
   */
  readonly mailbox: Mailbox;
  /**
   * The object that sends the supervisor's messages and requests to actors. The supervisor's `tell`
   * and `ask` methods call it.
   */
  readonly messenger: Messenger;
  /**
   * Sends a message to an actor without expecting a response. Returns false if the recipient is
   * down or its message buffer is full. See `Messenger.tell` for the errors.
   */
  readonly tell: Messenger['tell'];
  /**
   * Sends a request to an actor, and resolves to its response. Rejects with the handler's error,
   * `RAFT_NODE_DOWN` or `RAFT_TIMEOUT`. See `Messenger.ask` for all errors.
   */
  readonly ask: Messenger['ask'];
  /**
   * A callback that receives each message that the supervisor is asked to relay. Actors can send
   * their messages through the supervisor so that it can inject network faults. The callback is
   * responsible for forwarding those messages. If no callback is set, they are dropped.
   */
  onRouted: ((frame: Frame) => void) | undefined;
  /**
   * A callback for each iteration of the supervisor's message loop. Use it to retry messages that
   * could not be sent because a buffer was full. Return true to be called again immediately.
   */
  onTurn: (() => boolean) | undefined;
  /**
   * A callback that runs when a guest connects. A guest is an actor that another thread creates by
   * calling `openGuest`. The callback receives the guest's id before the guest can send anything.
   */
  onGuest: ((actor: ActorId, name?: string) => void) | undefined;
  /** @internal Validates the name that a guest requests, and throws to reject the guest. */
  checkGuestName: ((name: string) => void) | undefined;
  /** @internal Returns the peers to connect a new guest to, overriding those in its port. */
  peersOfGuests: (() => readonly ActorId[]) | undefined;
  /**
   * The startup data that the supervisor gives to every guest. A guest is an actor that another
   * thread creates by calling `openGuest`. The guest finds this value in the `data` field of its
   * `context`.
   */
  guestData: unknown;
  /** @internal Creates each guest's data, overriding `guestData`. Its `port` is transferred. */
  guestDataOf: ((actor: ActorId) => { readonly port: MessagePort }) | undefined;

  /** @internal Tracks the children's threads, which keep the process alive. */
  readonly keepAlive: KeepAlive = new KeepAlive();

  /** The supervisor's own actor context. */
  readonly #self: RunningActor;
  readonly #topology: Topology;
  readonly #children: Children;
  readonly #guests: Guests;
  readonly #relay: Relay;
  readonly #guestAcceptor: Disposable;
  readonly #createdMs: number;
  /** The hub lists no event kinds, because subscribers receive all events. */
  readonly #events = new EventHub<SupervisorEvent>([]);
  #disposal: Promise<void> | undefined;

  /**
   * Creates a supervisor with no children. Throws `RAFT_INVALID_OPTION` if an option is invalid.
   */
  constructor(options: SupervisorOptions = {}) {
    const checked = checkOptions(supervisorOptions, options);
    const { clock, actorsMax } = checked;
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
    const topology = new Topology({
      self: this.#self,
      space: this.space,
      clock,
      linkOptions: checked.linkOptions,
      controlOf: (actor) => this.#guests.find(actor) ?? this.#children.find(actor)?.thread,
      onEvent: (event) => this.#events.emit(event),
    });
    this.#topology = topology;
    this.#relay = new Relay(this, topology.links);
    this.#children = new Children({
      ...checked,
      space: this.space,
      keepAlive: this.keepAlive,
      recordOf: (actor) => topology.recordOf(actor),
      onDown: (notice, how) => topology.handleDeath(notice, how),
      onEvent: (event) => this.#events.emit(event),
      isWatched: (actor) => this.#events.listenerCount > 0 || this.#self.isMonitoring(actor),
    });
    this.#guests = new Guests({
      space: this.space,
      clock,
      monitor: (actor, listener) => this.monitor(actor, listener),
      onDown: (notice) => {
        topology.handleDeath(notice);
        void topology.releaseActor(notice.actor);
      },
    });
    this.#createdMs = systemClock.nowMs();
    const admission = new GuestAdmission({
      hooks: this,
      space: this.space,
      topology,
      guests: this.#guests,
      assertOpen: () => this.#assertOpen(),
    });
    this.#guestAcceptor = acceptGuests(this.#createdMs, {
      loop,
      admit: (control, peers, name) => admission.admit(control, peers, name),
    });
    this.#self.run({ turn: () => this.#relay.turn() });
  }

  /** The supervisor's child actors, in the order in which they were started. */
  get children(): readonly Child[] {
    return this.#children.all;
  }

  /** Returns the child actor whose name is `id`. Throws `RAFT_UNKNOWN_NODE` if there is none. */
  child(id: string): Child {
    return this.#children.get(id);
  }

  /**
   * Reserves an actor id, so that you can connect an actor before starting it. Throws
   * `RAFT_OVERLOADED` if all `actorsMax` ids are in use.
   */
  allocateActor(): ActorId {
    this.#assertOpen();
    return this.#topology.allocate();
  }

  /**
   * @internal Gives routed frames their own mailbox, so that another thread can read them. Returns
   * the router's actor id, which is the highest one. Call this before allocating any other id.
   */
  allocateRouter(): ActorId {
    return this.#topology.ids.reserveRouter();
  }

  /** @internal Returns all links to and from an actor, oldest first. */
  linksOf(actor: ActorId): LinkBuffers[] {
    return this.#topology.linksOf(actor);
  }

  /**
   * Starts a child actor, and resolves to its handle once it is ready.
   *
   * Rejects with `RAFT_WORKER_FAILED` if the worker cannot be loaded, throws, exits, or is not
   * ready in time. A failed first start is not retried. Also rejects with `RAFT_INVALID_OPTION` if
   * the spec is invalid, and with `RAFT_STOPPED` if the supervisor is disposed.
   */
  async start(spec: ChildSpec): Promise<Child> {
    const valid = this.#validate(spec);
    const actor = spec.actor ?? this.allocateActor();
    try {
      return await this.#children.start(valid, actor);
    } catch (error) {
      if (spec.actor === undefined) void this.#topology.releaseActor(actor);
      throw error;
    }
  }

  /** Registers a child actor without starting it. Call `restart` to start it for the first time. */
  prepare(spec: ChildSpec): Child {
    const valid = this.#validate(spec);
    return this.#children.add(valid, spec.actor ?? this.allocateActor());
  }

  /**
   * Starts several child actors one after another. If a child fails to start, the children that
   * this call has already started are stopped in reverse order.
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
   * Simulates a crash by killing a child actor's thread, and resolves once the thread has exited.
   *
   * The child is restarted according to the restart policy that it was started with, unless you
   * pass `restart: false`. With `announce: false`, the other actors are not notified, so their
   * pending requests time out. Sending to the child still fails while it is down.
   */
  async crash(
    id: string,
    {
      restart = true,
      announce = true,
    }: { restart?: boolean | undefined; announce?: boolean | undefined } = {},
  ): Promise<void> {
    await this.#children.crash(this.#children.get(id), { restart, announce });
  }

  /**
   * Pauses a child actor after its current message-loop iteration, and resolves once it is paused.
   *
   * Until it is resumed, the child handles no messages, and calls to its methods (`Child.call`)
   * stay pending. A paused child can also be restarted or crashed. Pausing a child that is down has
   * no effect.
   */
  async pause(id: string): Promise<void> {
    const child = this.#children.get(id);
    if (child.thread === undefined) return;
    this.space.pause(child.actor);
    await this.space.waitForPause(child.actor);
  }

  /** Resumes a child actor that was paused with `pause`. */
  resume(id: string): void {
    this.space.resume(this.#children.get(id).actor);
  }

  /**
   * Stops a child actor if it is running, and starts it again.
   *
   * The call also resets the count of recent automatic restarts. The supervisor's `intensity`
   * option limits how many of those restarts are allowed.
   */
  async restart(id: string): Promise<Child> {
    const child = this.#children.get(id);
    await this.#children.restart(child);
    return child;
  }

  /**
   * Stops a child actor. The child has a limited time to close, which is set by the
   * `shutdownTimeoutMs` option that it was started with. The child keeps its name, its id and its
   * connections, so `restart` can start it again.
   */
  async stop(id: string): Promise<void> {
    await this.#children.stop(this.#children.get(id));
  }

  /** @internal Removes a child that is down. Its name is free immediately, and its id later. */
  remove(id: string): void {
    const child = this.#children.get(id);
    this.#children.remove(child);
    void this.#topology.releaseActor(child.actor);
  }

  /**
   * @internal Handles the frames in the supervisor's mailbox now. The response to a control call
   * travels separately, and may arrive before frames that were sent earlier.
   */
  readMail(): void {
    if (this.#relay.turn()) this.space.remind(supervisorId);
  }

  /** @internal Returns how many incarnations an id has had, across all the actors that used it. */
  incarnationsOf(actor: ActorId): number {
    return this.#topology.ids.incarnationsOf(actor);
  }

  /** Calls `listener` each time the given actor dies. Dispose the result to unsubscribe. */
  monitor(name: ActorName, listener: (notice: DownNotice) => void): Disposable {
    return this.#self.monitor(this.#actorOf(name), listener);
  }

  /**
   * Calls `listener` for every actor lifecycle event, and whenever two actors are connected or
   * disconnected. Dispose the result to unsubscribe.
   */
  subscribe(listener: (event: SupervisorEvent) => void): Disposable {
    return this.#events.onAny(listener);
  }

  /**
   * Connects two actors so that they can send each other messages. Does nothing if they are already
   * connected.
   *
   * Resolves once both actors have opened the connection, but does not wait for an actor that is
   * not running. Messages that are sent before the connection is open are buffered. The connection
   * survives restarts of either actor.
   */
  async connect(a: ActorName, b: ActorName, options: RingOptions = {}): Promise<void> {
    this.#assertOpen();
    const from = this.#resolveEndpoint(a);
    const to = this.#resolveEndpoint(b);
    if (from === to) throw optionError('peer', `Cannot connect actor ${describe(b)} to itself.`);
    checkOptions(ringOptions, options);
    await this.#topology.connect(from, to, options);
  }

  /**
   * Disconnects two actors from each other. Unread messages between them are lost, and their
   * pending requests to each other reject with `RAFT_NODE_DOWN`.
   */
  async disconnect(a: ActorName, b: ActorName): Promise<void> {
    await this.#topology.disconnect(this.#actorOf(a), this.#actorOf(b));
  }

  /**
   * Returns the shared memory of the one-way channel from one actor to another, or `undefined` if
   * they are not connected. The memory holds the channel's traffic counters and its routing mode.
   * The mode determines whether messages travel directly, or are relayed by the supervisor so that
   * it can inject faults.
   */
  linkMemory(source: ActorName, destination: ActorName): LinkMemory | undefined {
    return this.#topology.links.memory(this.#actorOf(source), this.#actorOf(destination));
  }

  /**
   * Returns the link for sending frames from the supervisor to an actor, or `undefined` if
   * the actor no longer exists.
   */
  linkTo(name: ActorName): LinkWriter | undefined {
    return this.#self.link(this.#actorOf(name));
  }

  /**
   * Returns an address that lets other threads talk to the actors listed in `peers`.
   *
   * The address is plain data, so you can send it to a thread. That thread passes it to
   * `openGuest`, which creates an actor (a guest) that is connected to `peers`. When the guest
   * closes or its thread exits, the guest is disconnected and its id is freed.
   */
  openPort(peers: readonly ActorName[]): GuestPort {
    this.#assertOpen();
    const list = checkOption(anyList<ActorName>('actors'), 'peers', peers);
    return {
      threadId,
      supervisor: this.#createdMs,
      space: this.space.buffers,
      peers: list.map((peer) => this.#resolveEndpoint(peer)),
    };
  }

  /**
   * Returns the state of every child actor and the traffic counters of every link between actors.
   * No actor is contacted.
   */
  counters(): SupervisorCounters {
    return {
      children: this.#children.all.map(({ id, actor, incarnation, state }) => {
        return { id, actor, incarnation, state };
      }),
      guests: this.#guests.size,
      links: this.#topology.links.report(),
      own: this.#self.counters,
      unrouted: this.#relay.unrouted,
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
    const children = this.#children.all;
    return checkChildSpec(spec, {
      isNameTaken: (id) => children.some((child) => child.id === id),
      isReserved: (actor) =>
        this.#topology.isAllocated(actor) &&
        this.#guests.find(actor) === undefined &&
        !children.some((child) => child.actor === actor),
    });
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
    this.#topology.links.release();
    this.#events.close(stopped('the supervisor'));
  }

  #actorOf(name: ActorName): ActorId {
    return typeof name === 'number' ? name : this.#children.get(name).actor;
  }

  /**
   * Resolves one end of a link to an actor id. Throws `RAFT_UNKNOWN_NODE` if the id is not in use.
   */
  #resolveEndpoint(name: ActorName): ActorId {
    const actor = this.#actorOf(name);
    if (actor === supervisorId || this.#topology.isAllocated(actor)) return actor;
    const message =
      `The supervisor has no actor with id ${actor}. Pass the name or id of one of its actors, ` +
      'or reserve an id with supervisor.allocateActor() first.';
    throw rejected('RAFT_UNKNOWN_NODE', message, { nodeId: `actor ${actor}` });
  }

  #assertOpen(): void {
    if (this.#disposal) throw stopped('the supervisor');
  }
}
