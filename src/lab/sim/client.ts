/** A client of the simulator: the real one of the store, under virtual time. */

import type { ActorId } from '../../actor/space.js';
import type { MemberTable } from '../../base/memory/member-table.js';
import type { Prng } from '../../base/prng.js';
import type { Clock, Timer, TimerOptions } from '../../base/time/clock.js';
import { EmbeddedClient } from '../../client/embedded-client.js';
import type { ClientOptions } from '../../client/options.js';
import type { MemorySource } from '../../state-machine/reader.js';
import { boundsOf } from './bounds.js';
import type { SimEnvironment } from './environment.js';
import { Inbox, type SimFrame } from './inbox.js';
import type { SimNode } from './node.js';
import type { End } from './wire.js';

const wakeMsMax = 0.1;
/** How long the holder of revoked leases goes on without knowing. */
const unawareMs = { min: 20, max: 200 } as const;

/** What a client needs of the world in which it runs. */
export interface ClientWorld extends SimEnvironment {
  readonly members: MemberTable;
  readonly nodes: readonly SimNode[];
  readonly slots: { createSource(): MemorySource };
  stir(): void;
}

/** How the clients of a world differ. */
export interface SimClientOptions {
  /** The main thread has opened the cluster. It looks at the calendar for all. */
  readonly isMain: boolean;
  /** Whether `store.id` is its name in the network. Default: it follows from the actor. */
  readonly isNamed?: boolean;
  /** Default: every other client reads with messages only. */
  readonly readsMemory?: boolean;
  /** See `ClientSetup`. */
  readonly newestRevision?: () => number;
  /** Draws how long it takes to notice a frame, in ms. Default: a moment. */
  readonly drawWakeMs?: () => number;
  /** Sets the timers that only ask for lost news. Default: they are like all others. */
  readonly polls?: Pick<Clock, 'setTimer'>;
  /** Default: what the scenario says. */
  readonly limits?: ClientOptions;
}

/** Marks the clock of a simulated store, for all copies of balsa. */
export const simulatedKey: unique symbol = Symbol.for('balsa.simulated');

export class SimClient {
  readonly id: string;
  readonly actor: ActorId;
  /** It is closed while the thread is gone. The next thread has a new one. */
  store: EmbeddedClient;
  readonly clock: Clock;
  readonly #world: ClientWorld;
  readonly #prng: Prng;
  readonly #inbox = new Inbox();
  readonly #options: SimClientOptions;
  #incarnation = 1;
  #isWoken = false;
  #isStalled = false;
  readonly #waiting: (() => void)[] = [];
  #tickEnds: (() => void)[] = [];

  constructor(world: ClientWorld, self: End, options: SimClientOptions) {
    this.#options = options;
    const { host } = world;
    this.id = self.id;
    this.actor = self.actor;
    this.#world = world;
    this.#prng = world.prng.fork(self.id);
    const clock: Clock = {
      nowMs: () => host.clockMs,
      setTimer: (delayMs, callback, timer) => this.#setTimer(delayMs, callback, timer),
    };
    this.clock = Object.assign(clock, { [simulatedKey]: true });
    this.store = this.#connect();
  }

  /** The thread ends, and closes nothing. */
  exit(): void {
    if (this.store.isClosed) return;
    this.store.stop();
    void this.store.close();
    this.#world.wiring.space.setIncarnation(this.actor, 0);
    this.#inbox.clear();
    this.#world.stir();
    for (const node of this.#world.nodes)
      node.tell(({ replica }) => replica.detachClient(this.actor));
  }

  /** Another thread takes its place. A new process counts the incarnations of its actors anew. */
  start({ isNewProcess }: { readonly isNewProcess: boolean }): void {
    if (!this.store.isClosed) return;
    const incarnation = isNewProcess ? 1 : this.#incarnation + 1;
    this.#incarnation = incarnation;
    this.#world.wiring.space.setIncarnation(this.actor, incarnation);
    this.store = this.#connect();
    for (const node of this.#world.nodes) {
      node.tell(({ replica }) => replica.attachClient(this.actor, incarnation));
    }
  }

  /** A timer that is due may still be disposed while it waits for the end of a stall. */
  #setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer {
    let isDisposed = false;
    const time = (options?.isPoll && this.#options.polls) || this.#world.time;
    const timer = time.setTimer(delayMs, () => {
      this.do(() => isDisposed || callback());
    });
    return {
      [Symbol.dispose]: () => {
        isDisposed = true;
        timer[Symbol.dispose]();
      },
    };
  }

  #connect(): EmbeddedClient {
    const world = this.#world;
    const { setup, wiring } = world;
    const {
      isMain,
      isNamed,
      newestRevision,
      readsMemory = this.actor % 2 === 0,
      limits,
    } = this.#options;
    const bounds = boundsOf(setup.options);
    const client = new EmbeddedClient({
      actor: {
        id: this.actor,
        space: wiring.space,
        mailbox: this.#inbox,
        link: (peer: ActorId) => wiring.wire(this.actor, peer),
      },
      id: isNamed ? this.id : undefined,
      members: world.members,
      stores: readsMemory ? world.slots.createSource() : undefined,
      ...(newestRevision && { newestRevision }),
      machines: [...(setup.machines?.keys() ?? [])],
      run: world.host.run,
      bounds,
      options: {
        batchMax: bounds.batchMax,
        requestTimeoutMs: setup.options.requestTimeoutMs,
        ...(setup.options.retry && { retry: true }),
        batchBytesMax: setup.options.entryBytesMax,
        serialWindowMax: setup.options.serialWindowMax,
        seed: setup.seed % 2 ** 32,
        ...limits,
      },
      clock: this.clock,
      wallClock: () => world.host.wallClockMs,
      whenTickEnds: (callback) => {
        this.#tickEnds.push(callback);
        world.stir();
      },
      leave: () => {},
    });
    if (isMain) client.watchWallClock();
    return client;
  }

  receive(frame: SimFrame): void {
    this.#inbox.put(frame);
    if (this.#isWoken) return;
    this.#isWoken = true;
    const wakeMs = this.#options.drawWakeMs?.() ?? wakeMsMax * this.#prng.next();
    this.#world.time.setTimer(wakeMs, () => {
      this.do(() => {
        this.#isWoken = false;
        this.store.turn();
      });
    });
  }

  /** A node has died, and the supervisor has told so. */
  peerDown(): void {
    this.do(() => this.store.peerDown());
  }

  /** A node is gone for good. */
  forget(node: ActorId): void {
    this.#inbox.forget(node);
  }

  /** Stops the thread of the client, as a long garbage collection does. */
  stall(): void {
    this.#isStalled = true;
  }

  /** Lets it go on with what has waited. */
  resume(): void {
    this.#isStalled = false;
    for (const action of this.#waiting.splice(0)) this.do(action);
  }

  /**
   * Says whether the nodes hear nothing of it: it is cut off, stalled, or never runs again. Then it
   * does not read shared memory, and loses each lease after its `ttlMs`. This cuts no link.
   */
  setSilent(isSilent: boolean): void {
    if (!this.#world.wiring.space.silences.of(this.actor).setSilent(isSilent)) return;
    for (const node of this.#world.nodes) node.wake();
    this.do(() => this.store.noticeFaults());
  }

  /** The next leader to run ends all its leases and locks. It learns so a little later. */
  endLeases(): void {
    const { wiring, nodes, time } = this.#world;
    wiring.space.silences.of(this.actor).revoke();
    for (const node of nodes) node.wake();
    time.setTimer(this.#prng.int(unawareMs.min, unawareMs.max), () => {
      this.do(() => this.store.noticeFaults());
    });
  }

  /** Whether calls wait for the end of the tick. */
  get hasUnsentCalls(): boolean {
    return this.#tickEnds.length > 0;
  }

  /** Ends the tick and sends its calls. False if there were none. */
  endTick(): boolean {
    const callbacks = this.#tickEnds;
    if (callbacks.length === 0) return false;
    this.#tickEnds = [];
    for (const callback of callbacks) callback();
    return true;
  }

  /** Runs what the thread of the client has to do, when it can. */
  do(action: () => void): void {
    if (this.#isStalled) {
      this.#waiting.push(action);
      return;
    }
    this.#world.stir();
    action();
  }
}
