/**
 * The life of an actor, as its own thread sees it.
 *
 *     record ─▶ start(context) ─▶ behavior.turn(), again and again ─▶ behavior.close()
 *
 * It lives in a worker that the supervisor started (`runActor`), or as a guest in any other thread
 * (`guest.ts`). What the supervisor sees of it is in `thread.ts`.
 *
 *     // counter-worker.ts
 *     await runActor(messageActor(() => counterHandlers()));
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { afterInput, type Clock, systemClock } from '../clock.js';
import { type ErrorRecord, packError } from '../errors.js';
import { EventHub } from '../events.js';
import { callback, checkOption } from '../options.js';
import { type ControlMethods, callMethod, exposeControl } from './control.js';
import { stopped } from './failure.js';
import { Loop } from './loop.js';
import { type LinkBuffers, LinkWriter } from './mailbox/link.js';
import { Mailbox } from './mailbox/mailbox.js';
import type { ActorRef } from './messages/message.js';
import { Messenger } from './messages/messenger.js';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from './space.js';
import type { ActorCounters, DownListener, DownNotice } from './supervisor/supervisor-event.js';

/** Everything that a thread needs to be an actor. Structured-cloneable. */
export interface ActorRecord {
  readonly id: ActorId;
  readonly incarnation: number;
  readonly space: SpaceBuffers;
  /** All links that start or end here, those of the supervisor first. */
  readonly links: readonly LinkBuffers[];
  /** What the child spec gives to this incarnation. */
  readonly data?: unknown;
}

/** What a worker of the supervisor gets as its `workerData`. A host gets nothing. */
export type WorkerRecord = ActorRecord & { readonly control: MessagePort };

/**
 * What a host gets for each actor. `life` brings the order to end, and returns a `IncarnationEnd`.
 */
export type LodgerRecord = WorkerRecord & { readonly life: MessagePort };

/** The error that an actor ended with, if there was one. */
export interface IncarnationEnd {
  readonly error?: ErrorRecord;
}

/** The runtime, as an actor sees it. */
export interface ActorContext<Data = unknown> {
  readonly id: ActorId;
  readonly incarnation: number;
  readonly space: Space;
  readonly mailbox: Mailbox;
  readonly data: Data;
  /** Behind `tell` and `ask`. A raw behavior that uses these hands it the frames of messages. */
  readonly messenger: Messenger;
  /** See `Messenger.tell`. */
  readonly tell: Messenger['tell'];
  /** See `Messenger.ask`. */
  readonly ask: Messenger['ask'];
  /** The link to a peer, as long as the two are connected. The supervisor is peer 0. */
  link(peer: ActorId): LinkWriter | undefined;
  /** Who is connected, the supervisor not counted. */
  peers(): ActorId[];
  /** Has `listener` called at every death of a connected peer, until disposed. */
  monitor(peer: ActorRef | ActorId, listener: DownListener): Disposable;
  /** Has the behavior's `turn` called soon: for work that no frame announces, as a timer's. */
  wake(): void;
  /** Ends this actor: normally, or with an error that its monitors and its supervisor see. */
  exit(reason?: Error): void;
}

/** What an actor does. `turn` runs to completion; nothing else of the actor runs meanwhile. */
export interface Behavior {
  /**
   * Drains and releases `context.mailbox`, and does what there is to do. Returns true if there is
   * more to do at once. If mail is left or comes later, another turn follows by itself. If it
   * throws, the actor ends.
   */
  turn(): boolean;
  /**
   * When the actor needs a turn even if no mail comes: a time of `space.clock`, in ms. Called after
   * each turn. Default: never.
   */
  dueMs?(): number;
  /** What the supervisor's side may call by name, see `Child.call`. */
  readonly control?: ControlMethods;
  /** A peer was connected after the start. */
  linkAttached?(peer: ActorId): void;
  /** A peer was disconnected: its `LinkWriter` refuses from now on. */
  linkDetached?(peer: ActorId): void;
  /** A connected peer has died; its successor, if it gets one, has the same id. */
  peerDown?(notice: DownNotice): void;
  /**
   * The actor is stopped: what it has to do first, within the shutdown time of its child spec. What
   * it sends now, and what nobody has read yet, may be dropped as that of a dead actor.
   */
  close?(): void | Promise<void>;
  /**
   * Called when the actor is killed but its thread goes on. It frees what the actor holds, and does
   * nothing else. The successor starts afterwards.
   */
  abandon?(): void | Promise<void>;
}

/** Makes the behavior of one incarnation. */
export type StartActor<Data = unknown> = (
  context: ActorContext<Data>,
) => Behavior | Promise<Behavior>;

/**
 * Makes this worker thread the actor that its supervisor started it for, or a host of such actors.
 *
 * Resolves when the actor lives. An error of `start` ends the thread, and rejects the supervisor's
 * `start` with `RAFT_WORKER_FAILED`.
 */
export async function runActor<Data = unknown>(start: StartActor<Data>): Promise<void> {
  // Only the author of the child spec knows the type of the data.
  const begin = start as StartActor<never>;
  if (!workerData) {
    let loop: Loop | undefined;
    parentPort?.on('message', (record: LodgerRecord) => {
      loop ??= new Loop(new Space(record.space), record.id, { canBlock: true });
      lodge(record, begin, loop);
    });
    return;
  }
  const { control, ...record } = workerData as WorkerRecord;
  const context = new LiveContext(record, {
    loop: new Loop(new Space(record.space), record.id, { canBlock: true }),
    exit(reason) {
      // An error that is thrown ends the thread, and tells the supervisor why.
      if (reason === undefined) void context.close().then(() => process.exit(0));
      else throwUncaught(reason);
    },
  });
  await beginIncarnation(context, control, begin);
}

/** Makes an actor live in a thread that it shares with others. */
export function lodge(
  { control, life, ...record }: LodgerRecord,
  start: StartActor<never>,
  loop: Loop,
): void {
  const leave = async (word: IncarnationEnd): Promise<void> => {
    await context.abandon();
    control.close();
    life.postMessage(word);
    life.close();
  };
  const context = new LiveContext(record, {
    loop,
    exit(reason) {
      if (reason) void leave({ error: packError(reason) });
      else void context.close().then(() => leave({}));
    },
  });
  life.once('message', () => {
    life.postMessage('heard');
    void leave({});
  });
  // If the start fails, the supervisor's call of `ready` rejects, and it ends the actor.
  beginIncarnation(context, control, start).catch(() => {});
}

/** Starts an actor that its supervisor can call from now on. Resolves when it lives. */
async function beginIncarnation(
  context: LiveContext,
  control: MessagePort,
  start: StartActor<never>,
): Promise<void> {
  const announced = context.peers();
  const starting = Promise.resolve(start(context as unknown as ActorContext<never>)).then(
    (behavior) => {
      context.live(behavior, announced);
    },
  );
  exposeControl(control, {
    ...context.control,
    ready: () => starting,
    close: () => context.close(),
  });
  await starting;
}

/** Throws an error where nobody catches it, so that the owner of the thread decides. */
export function throwUncaught(error: unknown): void {
  afterInput(() => {
    throw error;
  });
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
  readonly #writers = new Map<ActorId, LinkWriter>();
  readonly #deaths = new EventHub<DownNotice>(['down']);
  #behavior: Behavior | undefined;
  /** The behavior, once it closes. */
  #closed: Behavior | undefined;
  #lodging: Disposable | undefined;
  #closing: Promise<void> | undefined;
  #resumed = Promise.resolve();

  constructor(record: ActorRecord, { loop, exit, clock = systemClock }: LiveContextOptions) {
    this.id = record.id;
    this.incarnation = record.incarnation;
    this.data = record.data;
    this.exit = exit;
    this.#loop = loop ?? new Loop(new Space(record.space), record.id);
    this.space = this.#loop.space;
    this.mailbox = new Mailbox(this.space, this.id, this.incarnation);
    this.messenger = new Messenger(clock, (peer) => this.link(peer));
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
    return [...this.#writers.keys()].filter((peer) => peer !== supervisorId);
  }

  monitor(peer: ActorRef | ActorId, listener: DownListener): Disposable {
    checkOption(callback, 'listener', listener);
    const actor = typeof peer === 'number' ? peer : peer.actor;
    return this.#deaths.on('down', (notice) => {
      if (notice.actor === actor) listener(notice);
    });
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
    this.#lodging = this.#loop.enter({
      mailbox: this.mailbox,
      turn: () => behavior.turn(),
      dueMs: () => behavior.dueMs?.() ?? Number.POSITIVE_INFINITY,
      fail: (error) => this.exit(error as Error),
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

  /** Opens the end of a link that is here. */
  #open(buffers: LinkBuffers): LinkWriter | undefined {
    if (buffers.destination === this.id) {
      this.mailbox.attach(buffers);
      return undefined;
    }
    const detour = buffers.destination === supervisorId ? undefined : this.link(supervisorId);
    const writer = new LinkWriter(this.space, buffers, detour, this.incarnation);
    this.#writers.get(buffers.destination)?.detach();
    this.#writers.set(buffers.destination, writer);
    return writer;
  }

  async #close({ isKilled = false } = {}): Promise<void> {
    this.#closed = this.#behavior;
    this.#behavior = undefined;
    this.#lodging?.[Symbol.dispose]();
    const error = stopped(`actor ${this.id}`);
    try {
      if (!isKilled) await this.#closed?.close?.();
    } finally {
      this.messenger.close(error);
      this.#deaths.close(error);
    }
  }
}
