/**
 * A client thread in the simulator. `SimClient` wraps the store's real client (`EmbeddedClient`)
 * and gives it a virtual clock, a simulated mailbox and simulated links to the nodes.
 *
 * The wrapper also models what can happen to the thread: it can stall, exit, and be replaced by a
 * new one. Everything that would run on the thread, such as timers and the handling of incoming
 * frames, goes through `do`, which postpones it during a stall.
 */

import type { ActorId } from '../../actor/space.ts';
import { simulatedKey } from '../../base/copies.ts';
import type { MemberTable } from '../../base/memory/member-table.ts';
import type { Prng } from '../../base/prng.ts';
import type { Clock, Timer, TimerOptions } from '../../base/time/clock.ts';
import { EmbeddedClient } from '../../client/embedded-client.ts';
import type { ClientOptions } from '../../client/options.ts';
import type { ClientSetup } from '../../client/setup.ts';
import type { MemorySource } from '../../state-machine/reader.ts';
import { boundsOf } from './bounds.ts';
import type { SimEnvironment } from './environment.ts';
import { Inbox, type SimFrame } from './inbox.ts';
import type { SimNode } from './node.ts';
import type { Endpoint } from './wire.ts';

const wakeMsMax = 0.1;
/** The range of delays, in ms, before a client finds out that its leases were revoked. */
const revocationDelayMs = { min: 20, max: 200 } as const;

/** The parts of the simulated `World` that a client depends on. */
export interface ClientWorld extends SimEnvironment {
  readonly members: MemberTable;
  readonly nodes: readonly SimNode[];
  readonly slots: { createSource(): MemorySource };
  requestFlush(): void;
}

/** The settings that can differ between the clients of one simulated cluster. */
export interface SimClientOptions {
  /**
   * Whether this client is the main thread, which opened the cluster. The main thread watches the
   * wall clock for jumps on behalf of all threads.
   */
  readonly isMain: boolean;
  /**
   * Whether `store.id` is the client's name in the simulated network. By default, `store.id` is
   * derived from the actor id.
   */
  readonly isNamed?: boolean;
  /**
   * Whether the client reads keys directly from the nodes' shared memory. By default, clients with
   * an even actor id do, and the others read only by sending requests.
   */
  readonly readsMemory?: boolean;
  /** Returns the revision at which a new watch starts. See `ClientSetup`. */
  readonly newestRevision?: () => number;
  /**
   * Generates the delay, in ms, between a frame's arrival and the client waking up to read it.
   * Default: a random time of up to 0.1 ms.
   */
  readonly drawWakeMs?: () => number;
  /**
   * The clock for timers that only poll for updates that a fault may have dropped. By default they
   * are scheduled like all other timers.
   */
  readonly polls?: Pick<Clock, 'setTimer'>;
  /** Client options that override those derived from the scenario. Default: none. */
  readonly limits?: ClientOptions;
  /** See `ClientSetup`. */
  readonly engine?: ClientSetup['engine'];
}

export class SimClient {
  readonly id: string;
  readonly actor: ActorId;
  /**
   * The store client. It is closed when the thread exits, and `start` replaces it with a new one.
   */
  store: EmbeddedClient;
  readonly clock: Clock;
  readonly #world: ClientWorld;
  readonly #prng: Prng;
  readonly #inbox = new Inbox();
  readonly #options: SimClientOptions;
  #incarnation = 1;
  #isWoken = false;
  #isStalled = false;
  readonly #postponed: (() => void)[] = [];
  #tickEndCallbacks: (() => void)[] = [];

  constructor(world: ClientWorld, self: Endpoint, options: SimClientOptions) {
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

  /** The simulated cluster that this client is connected to. */
  get world(): ClientWorld {
    return this.#world;
  }

  /** Simulates the thread exiting abruptly, without releasing its leases, locks or watches. */
  exit(): void {
    if (this.store.isClosed) return;
    this.store.stop();
    void this.store.close();
    this.#world.wiring.space.setIncarnation(this.actor, 0);
    this.#inbox.clear();
    this.#world.requestFlush();
    for (const node of this.#world.nodes)
      node.notify(({ replica }) => replica.detachClient(this.actor));
  }

  /**
   * Starts a new thread in place of one that exited. The actor's incarnation (the number of times
   * it has been started) begins at 1 again in a new process.
   */
  start({ isNewProcess }: { readonly isNewProcess: boolean }): void {
    if (!this.store.isClosed) return;
    const incarnation = isNewProcess ? 1 : this.#incarnation + 1;
    this.#incarnation = incarnation;
    this.#world.wiring.space.setIncarnation(this.actor, incarnation);
    this.store = this.#connect();
    for (const node of this.#world.nodes) {
      node.notify(({ replica }) => replica.attachClient(this.actor, incarnation));
    }
  }

  /**
   * Sets a timer that fires on this client's thread. A timer that came due during a stall can still
   * be cancelled until the stall ends.
   */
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
      storeId: storeIdOf(world),
      engine: this.#options.engine,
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
        this.#tickEndCallbacks.push(callback);
        world.requestFlush();
      },
      leave: () => {},
    });
    if (isMain) client.watchWallClock();
    return client;
  }

  /** Puts a frame into the client's mailbox, and schedules the client to wake up and read it. */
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

  /** Delivers the supervisor's notification that a node has died. */
  peerDown(): void {
    this.do(() => this.store.peerDown());
  }

  /** Drops the unread frames from a node that was removed permanently. */
  forget(node: ActorId): void {
    this.#inbox.forget(node);
  }

  /** Suspends the client's thread, as a long garbage collection would. */
  stall(): void {
    this.#isStalled = true;
  }

  /** Ends a stall, and runs the work that was postponed during it. */
  resume(): void {
    this.#isStalled = false;
    for (const action of this.#postponed.splice(0)) this.do(action);
  }

  /**
   * Marks the client as silent, or clears the mark. A silent client is one that the nodes receive
   * nothing from, because it is partitioned, stalled, or will never run again. It does not read
   * shared memory, and it loses each of its leases after the lease's `ttlMs`. This method does not
   * itself cut any link.
   */
  setSilent(isSilent: boolean): void {
    if (!this.#world.wiring.space.silences.of(this.actor).setSilent(isSilent)) return;
    for (const node of this.#world.nodes) node.wake();
    this.do(() => this.store.checkFaults());
  }

  /**
   * Revokes all leases and locks of this client. The next leader to run releases them, and the
   * client finds out a little later.
   */
  revokeLeases(): void {
    const { wiring, nodes, time } = this.#world;
    wiring.space.silences.of(this.actor).revoke();
    for (const node of nodes) node.wake();
    time.setTimer(this.#prng.int(revocationDelayMs.min, revocationDelayMs.max), () => {
      this.do(() => this.store.checkFaults());
    });
  }

  /** Whether any calls are waiting to be sent at the end of the current tick (as in `nextTick`). */
  get hasUnsentCalls(): boolean {
    return this.#tickEndCallbacks.length > 0;
  }

  /**
   * Ends the current tick, which sends the calls made during it. Returns false if there were none.
   */
  endTick(): boolean {
    const callbacks = this.#tickEndCallbacks;
    if (callbacks.length === 0) return false;
    this.#tickEndCallbacks = [];
    for (const callback of callbacks) callback();
    return true;
  }

  /** Runs `action` on the client's thread: immediately, or when the current stall ends. */
  do(action: () => void): void {
    if (this.#isStalled) {
      this.#postponed.push(action);
      return;
    }
    this.#world.requestFlush();
    action();
  }
}

const storeIds = new WeakMap<object, string>();
let worlds = 0;

/**
 * Returns a unique store id for a world. The run id cannot serve, because different worlds have the
 * same one, and a lock that one world leaves held must not affect the next.
 */
function storeIdOf(world: object): string {
  return storeIds.getOrInsertComputed(world, () => `world ${worlds++}`);
}
