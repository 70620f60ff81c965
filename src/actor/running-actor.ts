/**
 * The actor runtime's implementation of `ActorContext`: the state of one running actor, in the
 * thread where it runs. Supervised actors, guests (actors in threads that the supervisor did not
 * start) and the supervisor itself each have one `RunningActor` per incarnation (one run, from a
 * start to its death).
 *
 * A `RunningActor` is built from the `ActorRecord` that the supervisor sends. It opens the actor's
 * links (one-way channels in shared memory), as a mailbox for incoming frames and a `LinkWriter`
 * for each peer. `run` then registers the actor's behavior with the thread's `Loop`. From then on,
 * the supervisor reports new links and dead peers through `control`, until `close` stops the actor
 * gracefully or `abandon` kills it.
 */

import { isRaftError } from '../base/errors.ts';
import { callback, checkOption } from '../base/options/options.ts';
import { EventHub } from '../base/runtime/events.ts';
import { isThenable } from '../base/runtime/promises.ts';
import { afterInput, type Clock, systemClock } from '../base/time/clock.ts';
import { adoptTime } from '../base/time/thread-time.ts';
import type { ActorContext, Behavior, InternalBehavior } from './behavior.ts';
import { type ControlMethods, callMethod } from './control.ts';
import type { DownListener, DownNotice } from './down-notice.ts';
import { Loop } from './loop.ts';
import type { LinkBuffers } from './mailbox/link.ts';
import { LinkWriter } from './mailbox/link-writer.ts';
import type { MailboxCounters } from './mailbox/mailbox.ts';
import { Mailbox } from './mailbox/mailbox.ts';
import { failureError } from './messages/failure.ts';
import type { ActorRef } from './messages/message.ts';
import type { MessengerCounters } from './messages/messenger.ts';
import { Messenger } from './messages/messenger.ts';
import { packThrown } from './messages/thrown.ts';
import { stopped } from './request-errors.ts';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from './space.ts';

/**
 * Everything that a thread needs to run one incarnation of an actor. It is structured-cloneable.
 */
export interface ActorRecord {
  readonly id: ActorId;
  readonly incarnation: number;
  readonly space: SpaceBuffers;
  /** All links to and from this actor, with the supervisor's first. */
  readonly links: readonly LinkBuffers[];
  /**
   * @internal The actor that relays frames on routed links, where network faults are injected. Its
   * links come before those of the peers. Default: the supervisor.
   */
  readonly router?: ActorId;
  /** The `data` from the child spec, for this incarnation. */
  readonly data?: unknown;
  /** @internal The supervisor's `timeToAdopt()`, which aligns this thread's clock with its own. */
  readonly time?: number | undefined;
}

/** An actor's message counters since it was last started. */
export interface ActorCounters {
  /** The counts of the incoming messages that the actor's mailbox delivered or dropped. */
  readonly mailbox: MailboxCounters;
  /** The counts of the actor's pending requests, and of its queued and dropped messages. */
  readonly messenger: MessengerCounters;
}

export interface RunningActorOptions {
  /** The loop of this thread, if it already has one. Default: a new one. */
  readonly loop?: Loop | undefined;
  readonly clock?: Clock;
  exit(reason?: Error): void;
}

/**
 * How long an actor that exits normally waits for requesters to free buffer space for its
 * responses.
 */
const lingerMsMax = 5_000;

/** The links, mailbox, monitors and lifecycle of one incarnation of an actor. */
export class RunningActor implements ActorContext {
  readonly id: ActorId;
  readonly incarnation: number;
  readonly space: Space;
  readonly mailbox: Mailbox;
  data: unknown;
  readonly messenger: Messenger;
  readonly tell: Messenger['tell'];
  readonly ask: Messenger['ask'];
  readonly exit: (reason?: Error) => void;
  readonly #loop: Loop;
  readonly #router: ActorId;
  readonly #writers = new Map<ActorId, LinkWriter>();
  readonly #deaths = new EventHub<DownNotice>(['down']);
  readonly #monitors = new Map<Disposable, ActorId>();
  #behavior: InternalBehavior | undefined;
  /** The behavior after closing has begun, kept so that `abandon` can still reach it. */
  #closedBehavior: Behavior | undefined;
  #registration: Disposable | undefined;
  #closing: Promise<void> | undefined;
  #isHalted = false;
  #resumed = Promise.resolve();

  constructor(record: ActorRecord, { loop, exit, clock = systemClock }: RunningActorOptions) {
    adoptTime(record.time);
    this.id = record.id;
    this.incarnation = record.incarnation;
    this.data = record.data;
    const exitOnceSent = (untilMs: number): void => {
      if (this.#closing) return;
      this.messenger.flush();
      if (this.messenger.counters.answersWaiting === 0 || clock.nowMs() >= untilMs) exit();
      else clock.setTimer(1, () => exitOnceSent(untilMs));
    };
    this.exit = (reason) => {
      // The supervisor cannot be restarted, so it only reports the error and keeps working.
      if (this.id !== supervisorId) this.#halt();
      // A normal exit first lets the async handler that requested it respond.
      if (reason === undefined) afterInput(() => exitOnceSent(clock.nowMs() + lingerMsMax));
      else exit(reason);
    };
    this.#router = record.router ?? supervisorId;
    this.#loop = loop ?? new Loop(new Space(record.space), record.id);
    this.space = this.#loop.space;
    this.mailbox = new Mailbox(this.space, this.id, this.incarnation);
    this.messenger = new Messenger({
      clock,
      mailbox: this.mailbox,
      linkTo: (peer) => this.link(peer),
      crash: (error) => this.#fail(error),
    });
    // Bind the methods, because an actor may destructure its context.
    this.link = this.link.bind(this);
    this.peers = this.peers.bind(this);
    this.monitor = this.monitor.bind(this);
    this.wake = this.wake.bind(this);
    this.tell = this.messenger.tell.bind(this.messenger);
    this.ask = this.messenger.ask.bind(this.messenger);
    for (const buffers of record.links) this.#open(buffers);
  }

  get counters(): ActorCounters {
    return { mailbox: this.mailbox.counters, messenger: this.messenger.counters };
  }

  link(peer: ActorId): LinkWriter | undefined {
    return this.#writers.get(peer);
  }

  peers(): ActorId[] {
    return [...this.#writers.keys()].filter((peer) => this.#isPeer(peer));
  }

  monitor(peer: ActorRef | ActorId, listener: DownListener): Disposable {
    checkOption(callback, 'listener', listener);
    const actor = typeof peer === 'number' ? peer : peer.actor;
    const monitor = this.#deaths.on('down', (notice) => {
      if (notice.actor !== actor) return;
      // The supervisor's listeners are the application's code, which nobody supervises.
      if (this.id === supervisorId) listener(notice);
      else this.#supervise(() => listener(notice));
    });
    this.#monitors.set(monitor, actor);
    return {
      [Symbol.dispose]: () => {
        this.#monitors.delete(monitor);
        monitor[Symbol.dispose]();
      },
    };
  }

  /**
   * Exits with an error. A falsy value is replaced, because `exit` would treat it as a normal exit.
   * An actor that is already exiting ignores the error, so the first cause is the one reported.
   */
  #fail(thrown: unknown): void {
    if (this.#isHalted || this.#closing) return;
    this.exit(
      (thrown as Error) ||
        new Error(`One of the actor's handlers threw ${String(thrown)} instead of an Error.`),
    );
  }

  /** Runs one of the actor's callbacks. If it throws or rejects, the actor fails. */
  #supervise(run: () => unknown): void {
    try {
      const result = run();
      if (isThenable(result)) result.then(undefined, (error) => this.#fail(error));
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Handles no further messages, although the actor takes a moment to terminate. */
  #halt(): void {
    this.#isHalted = true;
    this.mailbox.suspend();
    this.#registration?.[Symbol.dispose]();
  }

  isMonitoring(actor: ActorId): boolean {
    return [...this.#monitors.values()].includes(actor);
  }

  wake(): void {
    this.space.remind(this.id);
  }

  /**
   * The methods that the supervisor can call on any actor. While the actor is paused, the calls
   * wait until it is resumed.
   */
  get control(): ControlMethods {
    const methods: ControlMethods = {
      attach: (links: readonly LinkBuffers[]) => this.attach(links),
      detach: (peer: ActorId) => this.detach(peer),
      peerDown: (notice: DownNotice) => this.peerDown(notice),
      counters: () => this.counters,
      run: (method: string, ...args: unknown[]) => this.#callControl(method, args),
    };
    const pausable = Object.entries(methods).map(([name, method]) => {
      const call = async (...args: unknown[]): Promise<unknown> => {
        // Chain the waits, or the first call after a resume would overtake those that are waiting.
        this.#resumed = this.#resumed.then(() => this.space.whenResumed(this.id));
        await this.#resumed;
        return method(...args);
      };
      return [name, call] as const;
    });
    return Object.fromEntries(pausable);
  }

  /**
   * Calls one of the behavior's control methods. If the method throws a `RaftError`, the outcome is
   * changed to `unknown`, because the method has run. `relaysOutcomes` turns that off.
   */
  async #callControl(method: string, args: unknown[]): Promise<unknown> {
    const { control = {}, relaysOutcomes } = this.#behavior ?? {};
    try {
      return await callMethod(control, method, args);
    } catch (error) {
      if (relaysOutcomes || !Object.hasOwn(control, method) || !isRaftError(error)) throw error;
      throw failureError({ kind: 'thrown', error: packThrown(error) }, this.id);
    }
  }

  /**
   * Starts running `behavior` on the thread's loop. `announced` lists the peers that were connected
   * when the behavior was created. The behavior is first notified of any that have been connected
   * since.
   */
  run(behavior: Behavior, announced: readonly ActorId[] = this.peers()): void {
    if (this.#closing) {
      // The actor was killed during its start, in a thread that keeps running.
      void behavior.abandon?.();
      return;
    }
    this.#behavior = behavior;
    for (const peer of this.peers()) {
      if (!announced.includes(peer)) behavior.linkAttached?.(peer);
    }
    this.#registration = this.#loop.enter({
      mailbox: this.mailbox,
      turn: () => {
        this.messenger.flush();
        return behavior.turn();
      },
      dueMs: () => behavior.dueMs?.() ?? Number.POSITIVE_INFINITY,
      needsEventLoop: () => (behavior as InternalBehavior).needsEventLoop?.() ?? true,
      fail: (error) => this.#fail(error),
    });
  }

  /** Stops the actor gracefully. Its pending requests reject with `RAFT_STOPPED`. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Kills the actor in a thread that keeps running. Does not wait for a `close` in progress. */
  async abandon(): Promise<void> {
    this.#closing ??= this.#close({ isKilled: true });
    this.#seal();
    await this.#closedBehavior?.abandon?.();
  }

  /**
   * Drops the references to the links and data after closing, so that their memory can be freed
   * even if the application keeps the context.
   */
  release(): void {
    this.mailbox.close();
    this.#seal();
    this.#writers.clear();
    this.data = undefined;
  }

  attach(links: readonly LinkBuffers[]): void {
    for (const buffers of links) {
      const writer = this.#open(buffers);
      if (writer) this.#supervise(() => this.#behavior?.linkAttached?.(writer.destination));
    }
    this.wake();
  }

  detach(peer: ActorId): void {
    this.messenger.peerDetached(peer);
    this.mailbox.detach(peer);
    this.#writers.get(peer)?.detach();
    this.#writers.delete(peer);
    this.#supervise(() => this.#behavior?.linkDetached?.(peer));
    this.wake();
  }

  peerDown(notice: DownNotice): void {
    this.messenger.peerDown(notice);
    this.#supervise(() => this.#behavior?.peerDown?.(notice));
    this.#deaths.emit(notice);
    this.wake();
  }

  /**
   * Stops this incarnation from sending. In a thread that keeps running, an async handler can
   * outlive its actor, and must not write to the rings that the next incarnation writes to.
   */
  #seal(): void {
    this.messenger.close(stopped(`actor ${this.id}`));
    for (const writer of this.#writers.values()) writer.detach();
  }

  #isPeer(actor: ActorId): boolean {
    return actor !== supervisorId && actor !== this.#router;
  }

  /** Opens this actor's end of a link. Returns the writer if the link is outgoing. */
  #open(buffers: LinkBuffers): LinkWriter | undefined {
    if (buffers.destination === this.id) {
      this.mailbox.attach(buffers);
      return undefined;
    }
    const detour = this.#isPeer(buffers.destination) ? this.link(this.#router) : undefined;
    const writer = new LinkWriter(this.space, buffers, detour, this.incarnation);
    this.#writers.get(buffers.destination)?.detach();
    this.#writers.set(buffers.destination, writer);
    return writer;
  }

  async #close({ isKilled = false } = {}): Promise<void> {
    this.#closedBehavior = this.#behavior;
    this.#behavior = undefined;
    this.#registration?.[Symbol.dispose]();
    try {
      if (!isKilled) await this.#closedBehavior?.close?.();
    } finally {
      this.#seal();
      this.#deaths.close(stopped(`actor ${this.id}`));
      this.#monitors.clear();
    }
  }
}
