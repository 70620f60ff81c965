/**
 * An additional store client for one simulated application process (a `SimThread`) in `simulate`.
 *
 * A `SimThread` is itself a client with fixed `retry` and timeout settings. If the application
 * opens a store with different settings, that store needs a separate client, which must still
 * suffer the same faults as the thread.
 */
import { SimClient, type SimClientOptions } from '../sim/client.ts';
import type { SimFrame } from '../sim/inbox.ts';
import type { Endpoint } from '../sim/wire.ts';
import type { World } from '../sim/world.ts';
import type { SimThread } from './thread.ts';

/**
 * A client that shares its thread's network name, and is paused or crashed whenever the thread is.
 */
export class SecondClient extends SimClient {
  readonly #thread: SimThread;

  constructor(world: World, self: Endpoint, options: SimClientOptions, thread: SimThread) {
    super(world, self, options);
    this.#thread = thread;
    if (thread.isSilent) this.setSilent(true);
  }

  /** Runs an action through the thread, which defers it while it is paused. */
  override do(action: () => void): void {
    this.#thread.do(action);
  }

  override receive(frame: SimFrame): void {
    if (this.#thread.acceptFrame(frame)) super.receive(frame);
  }

  /**
   * Sends the calls made in this tick. Returns false if there are none, or if the thread is paused.
   */
  override endTick(): boolean {
    return this.hasUnsentCalls && this.#thread.trySend(() => super.endTick());
  }
}
