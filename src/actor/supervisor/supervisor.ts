/**
 * The supervisor: it starts actors, connects them, watches them, hurts them when told to, and is
 * itself actor 0, through which routed frames take their detour.
 */
import { type MessagePort, threadId } from 'node:worker_threads';
import { isRaftError, packError } from '../../base/errors.js';
import { anyList, checkOption, checkOptions, invalidValue } from '../../base/options/options.js';
import { EventHub } from '../../base/runtime/events.js';
import { KeepAlive } from '../../base/runtime/keep-alive.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import { timeToAdopt } from '../../base/time/thread-time.js';
import { throwUncaught } from '../actor.js';
import { ControlClient } from '../control.js';
import type { DownNotice } from '../down-notice.js';
import { rejected, stopped } from '../failure.js';
import { type GuestPort, guestLeft, receiveGuests } from '../guest.js';
import { type ActorRecord, LiveContext } from '../live-context.js';
import { Loop } from '../loop.js';
import { envelopeBytes } from '../mailbox/envelope.js';
import type { LinkBuffers, LinkMemory, LinkWriter, RingOptions } from '../mailbox/link.js';
import { Links } from '../mailbox/links.js';
import type { Frame, Mailbox } from '../mailbox/mailbox.js';
import type { Messenger } from '../messages/messenger.js';
import { type ActorId, allocateSpace, Space, supervisorId } from '../space.js';
import type { Child } from './child.js';
import { type ChildSpec, childSpec, type ValidChildSpec } from './child-spec.js';
import { Children } from './children.js';
import type { SupervisorCounters, SupervisorEvent } from './supervisor-event.js';
import { ringOptions, type SupervisorOptions, supervisorOptions } from './supervisor-options.js';

/** The guests of a supervisor with a router send it nothing. This saves their address space. */
const unusedRings: RingOptions = { controlBytes: 1024, bulkBytes: 1024 };

/** A child by its name, or any actor by its id. */
export type ActorName = string | ActorId;

/**
 * Starts, connects and watches actors. If a child dies of an error that neither `subscribe` nor
 * `monitor` reports to anybody, the process gets the warning `BALSA_ACTOR_CRASHED`.
 *
 * @example
 * await using supervisor = new Supervisor();
 * const counter = await supervisor.start({ id: 'counter', worker });
 * await supervisor.ask(counter.ref, { kind: 'add', by: 2 });
 */
export class Supervisor implements AsyncDisposable {
  /** The loop of this thread, for actors that live in it. */
  readonly loop: Loop;
  /** The memory that all of its actors share. */
  readonly space: Space;
  /** The frames that are sent to the supervisor itself, or through it. */
  readonly mailbox: Mailbox;
  /** Behind `tell` and `ask`. */
  readonly messenger: Messenger;
  /** Sends a message that is not answered, as `Messenger.tell` does. */
  readonly tell: Messenger['tell'];
  /** Sends a message and resolves to its answer, as `Messenger.ask` does. */
  readonly ask: Messenger['ask'];
  /** Takes the frames that go from one actor to another by way of the supervisor. */
  onRouted: ((frame: Frame) => void) | undefined;
  /** Called in every turn, for frames that had no room. True if there is more to do. */
  onTurn: (() => boolean) | undefined;
  /** Called with the id of every guest that comes, before it can send anything. */
  onGuest: ((actor: ActorId, name?: string) => void) | undefined;
  /** @internal Throws for a name that a guest may not have. */
  checkGuestName: ((name: string) => void) | undefined;
  /** @internal Whom a new guest is connected to, instead of the peers that its port names. */
  peersOfGuests: (() => readonly ActorId[]) | undefined;
  /** What every guest finds as `context.data`. */
  guestData: unknown;
  /** @internal Makes the data of each guest instead. Its `port` is transferred. */
  guestDataOf: ((actor: ActorId) => { readonly port: MessagePort }) | undefined;

  /** @internal The threads of its children, which keep the process alive. */
  readonly keepAlive: KeepAlive = new KeepAlive();

  readonly #clock: Clock;
  /** The supervisor as an actor. */
  readonly #self: LiveContext;
  readonly #links: Links;
  readonly #children: Children;
  readonly #guests = new Map<ActorId, ControlClient>();
  readonly #reception: Disposable;
  readonly #madeMs: number;
  /** Without kinds: who subscribes hears all of them. */
  readonly #events = new EventHub<SupervisorEvent>([]);
  /** The last incarnation of every id: numbers are never used twice. */
  readonly #incarnations: number[] = [];
  readonly #freeActors: ActorId[] = [];
  #actorsUsed = 1;
  #router: ActorId = supervisorId;
  #unrouted = 0;
  #disposal: Promise<void> | undefined;

  /** Makes a supervisor without children. Throws `RAFT_INVALID_OPTION`. */
  constructor(options: SupervisorOptions = {}) {
    const checked = checkOptions(supervisorOptions, options);
    const { clock, actorsMax } = checked;
    this.#clock = clock;
    this.#links = new Links(checked.linkOptions);
    const space = allocateSpace(actorsMax);
    const loop = new Loop(new Space(space), supervisorId);
    this.loop = loop;
    this.#self = new LiveContext(
      { id: supervisorId, incarnation: 1, space, links: [] },
      { loop, clock, exit: throwUncaught },
    );
    this.space = loop.space;
    this.mailbox = this.#self.mailbox;
    this.messenger = this.#self.messenger;
    this.tell = this.#self.tell;
    this.ask = this.#self.ask;
    this.space.setIncarnation(supervisorId, 1);
    this.#children = new Children({
      ...checked,
      space: this.space,
      keepAlive: this.keepAlive,
      recordOf: (actor) => this.#recordOf(actor),
      onDown: (notice, how) => this.#ended(notice, how),
      onEvent: (event) => this.#events.emit(event),
      isWatched: (actor) => this.#events.listenerCount > 0 || this.#self.isMonitoring(actor),
    });
    this.#madeMs = systemClock.nowMs();
    this.#reception = receiveGuests(this.#madeMs, {
      loop,
      admit: (control, peers, name) => this.#admit(control, peers, name),
    });
    this.#self.live({ turn: () => this.#turn() });
  }

  /** In the order of their start. */
  get children(): readonly Child[] {
    return this.#children.all;
  }

  /** The child of this name. Throws `RAFT_UNKNOWN_NODE`. */
  child(id: string): Child {
    return this.#children.get(id);
  }

  /**
   * Reserves an id, so that an actor can be connected before it is started. Throws
   * `RAFT_OVERLOADED` when `actorsMax` are in use.
   */
  allocateActor(): ActorId {
    return this.#allocate();
  }

  /**
   * @internal Gives routed frames a mailbox of their own, which another thread can read. Returns its
   * id, the last one. Call it before any other id is allocated.
   */
  allocateRouter(): ActorId {
    this.#router = this.space.actorsMax - 1;
    return this.#router;
  }

  /** @internal All links that start or end at an actor, the oldest first. */
  linksOf(actor: ActorId): LinkBuffers[] {
    return this.#links.of(actor).map(({ buffers }) => buffers);
  }

  #allocate(ownRings: RingOptions = {}): ActorId {
    this.#assertOpen();
    const actor = this.#freeActors.pop() ?? this.#actorsUsed;
    if (actor >= this.space.actorsMax || actor === this.#router) {
      throw rejected('RAFT_OVERLOADED', `all ${actor} actor ids are in use`);
    }
    this.#actorsUsed = Math.max(this.#actorsUsed, actor + 1);
    this.#self.attach(this.#links.connect(supervisorId, actor, ownRings));
    this.#links.connect(this.#router, actor);
    return actor;
  }

  /**
   * Starts a child and resolves when its actor is ready.
   *
   * Rejects with `RAFT_WORKER_FAILED` when the worker cannot be loaded, throws, ends, or is not
   * ready in time (a first start is not tried again), `RAFT_INVALID_OPTION`, `RAFT_STOPPED`.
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

  /** Registers a child that is down until `restart` starts it for the first time. */
  prepare(spec: ChildSpec): Child {
    const valid = this.#validate(spec);
    return this.#children.add(valid, spec.actor ?? this.allocateActor());
  }

  /** Starts children one after the other; if one fails, stops those before it, in reverse. */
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
   * Kills a child's thread at whatever instruction it is; resolves when the thread is gone. It is
   * restarted as its spec says, unless `restart` is false. If `announce` is false, the other actors
   * get no `DownNotice`, and their open questions time out. Sends to it still fail while it is down.
   */
  async crash(
    id: string,
    { restart = true, announce = true }: { restart?: boolean; announce?: boolean } = {},
  ): Promise<void> {
    await this.#children.crash(this.#children.get(id), { restart, announce });
  }

  /**
   * Pauses a child at the end of its current turn. No code runs in its thread after that.
   * Resolves when it has stopped. It can be resumed, restarted and crashed; one that is down cannot
   * be paused.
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

  /** Stops a child if it lives, and starts its next incarnation; its restart count is reset. */
  async restart(id: string): Promise<Child> {
    const child = this.#children.get(id);
    await this.#children.restart(child);
    return child;
  }

  /** Lets a child close within `shutdownTimeoutMs`. It keeps its name, its id and its links. */
  async stop(id: string): Promise<void> {
    await this.#children.stop(this.#children.get(id));
  }

  /** @internal Forgets a child that is down. Its name is free at once, and its id later. */
  remove(id: string): void {
    const child = this.#children.get(id);
    this.#children.remove(child);
    void this.#releaseActor(child.actor);
  }

  /** @internal Handles the messages that have arrived. The answer to a call may overtake them. */
  readMail(): void {
    if (this.#turn()) this.space.remind(supervisorId);
  }

  /** @internal How many incarnations an id has had, under all of its owners. */
  incarnationsOf(actor: ActorId): number {
    return this.#incarnations[actor] ?? 0;
  }

  /** Calls `listener` at every death of an actor, until disposed. */
  monitor(name: ActorName, listener: (notice: DownNotice) => void): Disposable {
    return this.#self.monitor(this.#actorOf(name), listener);
  }

  /** Calls `listener` with everything that happens, until disposed. */
  subscribe(listener: (event: SupervisorEvent) => void): Disposable {
    return this.#events.onAny(listener);
  }

  /**
   * Links two actors in both directions, unless they are linked. Resolves when the running ones
   * have opened the links. Frames wait in the ring until then. A link outlives its actors.
   */
  async connect(a: ActorName, b: ActorName, options: RingOptions = {}): Promise<void> {
    this.#assertOpen();
    const [from, to] = [this.#endOf(a), this.#endOf(b)];
    if (from === to) throw invalidValue('peer', b, 'another actor');
    checkOptions(ringOptions, options);
    if (this.#links.memory(from, to)) return;
    const links = this.#links.connect(from, to, options);
    this.#events.emit({ kind: 'connected', at: this.#clock.nowMs(), actors: [from, to] });
    await Promise.all([from, to].map((actor) => this.#call(actor, 'attach', links)));
  }

  /** Removes the links between two actors. Unread frames are lost. */
  async disconnect(a: ActorName, b: ActorName): Promise<void> {
    const [from, to] = [this.#actorOf(a), this.#actorOf(b)];
    if (!this.#links.memory(from, to)) return;
    this.#links.disconnect(from, to);
    this.#events.emit({ kind: 'disconnected', at: this.#clock.nowMs(), actors: [from, to] });
    await Promise.all([this.#call(from, 'detach', to), this.#call(to, 'detach', from)]);
  }

  /** Returns the shared memory of a link, which holds its mode, or `undefined` without a link. */
  linkMemory(source: ActorName, destination: ActorName): LinkMemory | undefined {
    return this.#links.memory(this.#actorOf(source), this.#actorOf(destination));
  }

  /** Returns the link from the supervisor to an actor, or `undefined` if the actor is gone. */
  linkTo(name: ActorName): LinkWriter | undefined {
    return this.#self.link(this.#actorOf(name));
  }

  /**
   * A port for guests: actors in threads that somebody else started, connected to `peers`. See
   * `openGuest`. When a guest closes, or its thread ends, its links go and its id is free again.
   */
  openPort(peers: readonly ActorName[]): GuestPort {
    this.#assertOpen();
    const list = checkOption(anyList<ActorName>('actors'), 'peers', peers);
    return {
      threadId,
      supervisor: this.#madeMs,
      space: this.space.buffers,
      peers: list.map((peer) => this.#endOf(peer)),
      control: new ArrayBuffer(0),
    };
  }

  /** The state of all children and the counters of all links. It asks no actor. */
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
   * Rejects what was asked with `RAFT_STOPPED`, closes the guests, and stops all children in the
   * reverse of their order. Idempotent; leaves no thread, timer or port behind.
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
    const isTaken = this.#guests.has(actor) || children.some((child) => child.actor === actor);
    if (isTaken || !this.#isAllocated(actor)) {
      throw invalidValue('actor', actor, 'an id from allocateActor that no other has');
    }
    return valid;
  }

  async #dispose(): Promise<void> {
    // Whoever asks goes before those who answer: a question ends because of this, not of a death.
    this.messenger.close(stopped('the supervisor'));
    const guests = [...this.#guests].map(async ([actor, control]) => {
      const death = new Promise((resolve) => this.monitor(actor, resolve));
      this.space.setIncarnation(actor, 0);
      control.close(stopped(`actor ${actor}`));
      await death;
    });
    await Promise.all(guests);
    await this.#children.close();
    // A guest that comes too late sees that nobody will answer.
    this.space.setIncarnation(supervisorId, 0);
    this.#reception[Symbol.dispose]();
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
    // Routed frames may need the next turn.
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

  /** What the next incarnation of an actor is made of. */
  #recordOf(id: ActorId): ActorRecord {
    const incarnation = (this.#incarnations[id] ?? 0) + 1;
    this.#incarnations[id] = incarnation;
    const [links, router] = [this.linksOf(id), this.#router];
    return { id, incarnation, space: this.space.buffers, links, router, time: timeToAdopt() };
  }

  /** A guest has come: it is told who it is, or why it cannot be let in. */
  #admit(control: MessagePort, peers: readonly ActorId[], name?: string): void {
    try {
      if (name !== undefined) this.checkGuestName?.(name);
      const actor = this.#allocate(this.#router === supervisorId ? {} : unusedRings);
      // Before its peers hear of it: they look at its incarnation at once.
      this.space.setIncarnation(actor, (this.#incarnations[actor] ?? 0) + 1);
      for (const peer of this.peersOfGuests?.() ?? peers) {
        if (this.#isAllocated(peer)) void this.connect(actor, peer);
      }
      const record = this.#recordOf(actor);
      this.onGuest?.(actor, name);
      const own = this.guestDataOf?.(actor);
      control.postMessage({ ...record, data: own ?? this.guestData }, own ? [own.port] : []);
      this.#guests.set(actor, new ControlClient(control, `actor ${actor}`, this.#clock));
      this.#watchGuest(control, record);
    } catch (error) {
      control.postMessage(packError(error));
      control.close();
    }
  }

  /** The channel of a guest closes when it leaves, and when its thread ends, however it does. */
  #watchGuest(control: MessagePort, { id: actor, incarnation }: ActorRecord): void {
    let hasLeft = false;
    control.on('message', (message: unknown) => {
      hasLeft ||= message === guestLeft;
    });
    control.unref();
    control.once('close', () => {
      this.space.setIncarnation(actor, 0);
      this.#guests.delete(actor);
      const reason = hasLeft ? 'normal' : 'crashed';
      this.#ended({ kind: 'down', actor, incarnation, reason });
      void this.#releaseActor(actor);
    });
  }

  /** Nothing of the actor's thread runs any more. */
  #ended(notice: DownNotice, { announce } = { announce: true }): void {
    const { actor } = notice;
    // Frames on a detour from or to this actor do not count any more.
    for (const link of this.#links.of(actor)) link.resetRoute();
    this.#self.peerDown(notice);
    if (!announce) return;
    for (const peer of this.#links.peersOf(actor)) void this.#call(peer, 'peerDown', notice);
  }

  /** Gives an id back once no peer can still hold a link of its last owner. */
  async #releaseActor(actor: ActorId): Promise<void> {
    const peers = this.#links.peersOf(actor).filter((peer) => peer !== supervisorId);
    await Promise.all(peers.map((peer) => this.disconnect(actor, peer)));
    this.#links.disconnect(actor, supervisorId);
    this.#self.detach(actor);
    this.#freeActors.push(actor);
  }

  /** Calls a living actor's runtime. One that is dead, or dies, has no need of the news. */
  async #call(actor: ActorId, method: string, update: unknown): Promise<void> {
    const callee = this.#guests.get(actor) ?? this.#children.find(actor)?.thread;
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

  /** Throws `RAFT_UNKNOWN_NODE` for an id that is not in use. */
  #endOf(name: ActorName): ActorId {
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
