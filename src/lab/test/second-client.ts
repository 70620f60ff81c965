/** A further client of a thread, for a store that the program opens with other options. */
import { SimClient, type SimClientOptions } from '../sim/client.js';
import type { SimFrame } from '../sim/inbox.js';
import type { End } from '../sim/wire.js';
import type { World } from '../sim/world.js';
import type { SimThread } from './thread.js';

/** It has the name of its thread in the network, and stands still when that does. */
export class SecondClient extends SimClient {
  readonly #thread: SimThread;

  constructor(world: World, self: End, options: SimClientOptions, thread: SimThread) {
    super(world, self, options);
    this.#thread = thread;
    if (thread.isSilent) this.setSilent(true);
  }

  override do(action: () => void): void {
    this.#thread.do(action);
  }

  override receive(frame: SimFrame): void {
    if (this.#thread.receives(frame)) super.receive(frame);
  }

  override endTick(): boolean {
    return this.hasUnsentCalls && this.#thread.sends(() => super.endTick());
  }
}
