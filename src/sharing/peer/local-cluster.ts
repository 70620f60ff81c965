/**
 * Connects a process's client of a shared store to the nodes in that same process, for as long as
 * the process is the host. The client then bypasses the socket: it sends requests through ring
 * buffers in shared memory, and reads the nodes' memory directly. Meanwhile, `Healer` restarts the
 * nodes that fail.
 */
import type { Clock } from '../../base/time/clock.ts';
import type { StoreReader } from '../../state-machine/reader.ts';
import { Healer } from './healer.ts';
import type { Hosted } from './hosted.ts';
import type { LivenessSocket } from './liveness-socket.ts';
import type { RoamingActor } from './roaming-actor.ts';

export interface LocalParts {
  readonly actor: RoamingActor;
  readonly reader: StoreReader;
  readonly clock: Clock;
  readonly keepAlive: LivenessSocket['keepAlive'];
  /** Runs the client after frames have arrived. */
  readonly turn: () => void;
  /** Tells the client that a node has died. */
  readonly peerDown: () => void;
  /** Called when the nodes cannot be healed. If it is `undefined`, they are never restarted. */
  readonly stepDown: ConstructorParameters<typeof Healer>[2] | undefined;
}

export class LocalCluster {
  readonly #parts: LocalParts;
  #guest: { close(): Promise<void> } | undefined;
  #keptForNodes: Disposable | undefined;
  #healer: Healer | undefined;

  constructor(parts: LocalParts) {
    this.#parts = parts;
  }

  get isAttached(): boolean {
    return this.#guest !== undefined;
  }

  async attach(hosted: Hosted): Promise<void> {
    const { actor, reader, clock, keepAlive, turn, peerDown, stepDown } = this.#parts;
    this.#guest = await hosted.enter({
      begin: (context, stores) => {
        actor.setLocalCluster({ context, members: hosted.members });
        reader.open(stores);
      },
      turn,
      peerDown,
    });
    this.#keptForNodes = hosted.keepAlive && keepAlive.add(hosted.keepAlive);
    if (stepDown) this.#healer = new Healer(hosted, clock, stepDown);
  }

  /** Detaches the client immediately. Resolves when its actor has left the cluster. */
  async detach(): Promise<void> {
    const guest = this.#guest;
    this.#guest = undefined;
    this.#healer?.[Symbol.dispose]();
    this.#keptForNodes?.[Symbol.dispose]();
    this.#parts.reader.close();
    this.#parts.actor.setLocalCluster();
    await guest?.close();
  }
}
