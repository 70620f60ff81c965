import { callback, checkOption } from '../base/options/options.js';
import { EventHub } from '../base/runtime/events.js';
import { type Clock, systemClock } from '../base/time/clock.js';
import { adoptTime } from '../base/time/thread-time.js';
import type { ActorContext, Behavior } from './behavior.js';
import { type ControlMethods, callMethod } from './control.js';
import type { DownListener, DownNotice } from './down-notice.js';
import { stopped } from './failure.js';
import { Loop } from './loop.js';
import { type LinkBuffers, LinkWriter } from './mailbox/link.js';
import type { MailboxCounters } from './mailbox/mailbox.js';
import { Mailbox } from './mailbox/mailbox.js';
import type { ActorRef } from './messages/message.js';
import type { MessengerCounters } from './messages/messenger.js';
import { Messenger } from './messages/messenger.js';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from './space.js';

/** Everything that a thread needs to be an actor. Structured-cloneable. */
export interface ActorRecord {
  readonly id: ActorId;
  readonly incarnation: number;
  readonly space: SpaceBuffers;
  /** All links that start or end here, those of the supervisor first. */
  readonly links: readonly LinkBuffers[];
  /** @internal Where routed frames go. Its links precede those of peers. Default: the supervisor. */
  readonly router?: ActorId;
  /** What the child spec gives to this incarnation. */
  readonly data?: unknown;
  /** @internal From `timeToAdopt`, in the thread of the supervisor. */
  readonly time?: number | undefined;
}

/** What one actor counts, in one incarnation. */
export interface ActorCounters {
  /** The counters of its frames. */
  readonly mailbox: MailboxCounters;
  /** The counters of its messages. */
  readonly messenger: MessengerCounters;
}

export interface LiveContextOptions {
  /** The loop of the other actors in this thread. Default: a new one. */
  readonly loop?: Loop | undefined;
  readonly clock?: Clock;
  exit(reason?: Error): void;
}

/** The runtime of one actor. */
export class LiveContext implements ActorContext {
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
  #behavior: Behavior | undefined;
  /** The behavior, once it closes. */
  #closed: Behavior | undefined;
  #registration: Disposable | undefined;
  #closing: Promise<void> | undefined;
  #resumed = Promise.resolve();

  constructor(record: ActorRecord, { loop, exit, clock = systemClock }: LiveContextOptions) {
    adoptTime(record.time);
    this.id = record.id;
    this.incarnation = record.incarnation;
    this.data = record.data;
    this.exit = exit;
    this.#router = record.router ?? supervisorId;
    this.#loop = loop ?? new Loop(new Space(record.space), record.id);
    this.space = this.#loop.space;
    this.mailbox = new Mailbox(this.space, this.id, this.incarnation);
    this.messenger = new Messenger(clock, (peer) => this.link(peer));
    // An actor may destructure its context.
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
      if (notice.actor === actor) listener(notice);
    });
    this.#monitors.set(monitor, actor);
    return {
      [Symbol.dispose]: () => {
        this.#monitors.delete(monitor);
        monitor[Symbol.dispose]();
      },
    };
  }

  /** `exit` without a reason would be a normal end. */
  #fail(thrown: unknown): void {
    this.exit((thrown as Error) || new Error(`a handler threw ${String(thrown)}`));
  }

  isMonitoring(actor: ActorId): boolean {
    return [...this.#monitors.values()].includes(actor);
  }

  wake(): void {
    this.space.remind(this.id);
  }

  /** What the supervisor calls in every actor. A paused actor answers when it is resumed. */
  get control(): ControlMethods {
    const methods: ControlMethods = {
      attach: (links: readonly LinkBuffers[]) => this.attach(links),
      detach: (peer: ActorId) => this.detach(peer),
      peerDown: (notice: DownNotice) => this.peerDown(notice),
      counters: () => this.counters,
      run: (method: string, ...args: unknown[]) =>
        callMethod(this.#behavior?.control ?? {}, method, args),
    };
    const patient = Object.entries(methods).map(([name, method]) => {
      const call = async (...args: unknown[]): Promise<unknown> => {
        // One after the other, or the first call after a pause would overtake those that wait.
        this.#resumed = this.#resumed.then(() => this.space.whenResumed(this.id));
        await this.#resumed;
        return method(...args);
      };
      return [name, call] as const;
    });
    return Object.fromEntries(patient);
  }

  /** Starts to live. Links that came while `behavior` was made are announced to it first. */
  live(behavior: Behavior, announced: readonly ActorId[] = this.peers()): void {
    if (this.#closing) {
      // It was killed while it started, in a thread that goes on.
      void behavior.abandon?.();
      return;
    }
    this.#behavior = behavior;
    for (const peer of this.peers()) {
      if (!announced.includes(peer)) behavior.linkAttached?.(peer);
    }
    this.#registration = this.#loop.enter({
      mailbox: this.mailbox,
      turn: () => behavior.turn(),
      dueMs: () => behavior.dueMs?.() ?? Number.POSITIVE_INFINITY,
      fail: (error) => this.#fail(error),
    });
  }

  /** Stops to live; what was asked and not answered rejects with `RAFT_STOPPED`. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Ends at once, in a thread that goes on. A `close` that is under way is not waited for. */
  async abandon(): Promise<void> {
    this.#closing ??= this.#close({ isKilled: true });
    await this.#closed?.abandon?.();
  }

  /** Lets go of its links and its data, after the close. The program may keep the context. */
  release(): void {
    this.mailbox.close();
    for (const writer of this.#writers.values()) writer.detach();
    this.#writers.clear();
    this.data = undefined;
  }

  attach(links: readonly LinkBuffers[]): void {
    for (const buffers of links) {
      const writer = this.#open(buffers);
      if (writer) this.#behavior?.linkAttached?.(writer.destination);
    }
    this.wake();
  }

  detach(peer: ActorId): void {
    this.mailbox.detach(peer);
    this.#writers.get(peer)?.detach();
    this.#writers.delete(peer);
    this.#behavior?.linkDetached?.(peer);
    this.wake();
  }

  peerDown(notice: DownNotice): void {
    this.messenger.peerDown(notice);
    this.#behavior?.peerDown?.(notice);
    this.#deaths.emit(notice);
    this.wake();
  }

  #isPeer(actor: ActorId): boolean {
    return actor !== supervisorId && actor !== this.#router;
  }

  /** Opens the end of a link that is here. */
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
    this.#closed = this.#behavior;
    this.#behavior = undefined;
    this.#registration?.[Symbol.dispose]();
    const error = stopped(`actor ${this.id}`);
    try {
      if (!isKilled) await this.#closed?.close?.();
    } finally {
      this.messenger.close(error);
      this.#deaths.close(error);
      this.#monitors.clear();
    }
  }
}
