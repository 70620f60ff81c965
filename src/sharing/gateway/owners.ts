/**
 * Whether the owners of leases live. The leader asks (`replica/leases/peer-owners.ts`).
 *
 * An owner that is connected lives. Any other one has a sign of life: a socket on which it listens.
 * The system accepts a connection there even while the process is busy or frozen, and ends it when
 * the process does. So no timer decides, and no process has to send heartbeats.
 */

import type { Connection } from '../../base/system/system.js';
import { gatewayFrame, type OwnerState, ownerState } from '../../protocol/frames.js';
import type { SocketFolder } from '../socket/socket-folder.js';
import type { NodeLinks } from './node-links.js';

export interface OwnersParts {
  readonly folder: Pick<SocketFolder, 'connect' | 'remove' | 'system'>;
  readonly links: Pick<NodeLinks, 'tellAll'>;
  /** Called when an owner is found dead or lost. */
  readonly onEnd: (owner: string) => void;
  /** See `GatewayBounds.ownerEndsMax`. */
  readonly endsMax: number;
}

/** After an error that proves nothing, such as too many open files, the sign is tried again. */
const againMs = 100;

/** The look at the sign of an owner that is not connected. */
interface Probe {
  socket?: Connection;
}

export class Owners {
  readonly #parts: OwnersParts;
  readonly #connected = new Set<string>();
  readonly #probes = new Map<string, Probe>();
  readonly #ends = new Map<string, OwnerState>();
  /** Owners whose end the nodes wait for. */
  readonly #asked = new Set<string>();
  /** Lost owners of which the nodes have heard. */
  readonly #givenUp = new Set<string>();

  constructor(parts: OwnersParts) {
    this.#parts = parts;
  }

  /** A node has asked. It is told as soon as that is known, and again when the owner has ended. */
  ask(owner: string): void {
    const end = this.#ends.get(owner);
    if (end !== undefined) {
      this.#tell(owner, end);
      return;
    }
    this.#asked.add(owner);
    const probe = this.#probes.get(owner);
    if (this.#connected.has(owner) || probe?.socket) this.#tell(owner, ownerState.alive);
    else if (probe === undefined) this.probe(owner);
  }

  /** Returns whether the nodes were told in the meantime that it is lost. */
  connected(owner: string): boolean {
    this.#connected.add(owner);
    this.#probes.get(owner)?.socket?.destroy();
    this.#probes.delete(owner);
    this.#ends.delete(owner);
    const wasGivenUp = this.#givenUp.delete(owner);
    if (wasGivenUp) this.#asked.add(owner);
    if (this.#asked.has(owner)) this.#tell(owner, ownerState.alive);
    return wasGivenUp;
  }

  /** It has closed its store. */
  left(owner: string): void {
    this.#connected.delete(owner);
    this.#end(owner, ownerState.dead);
  }

  /** Follows an owner that has no connection, until it has one or has ended. */
  probe(owner: string): void {
    const probe: Probe = {};
    const isCurrent = (): boolean => this.#probes.get(owner) === probe;
    const again = (): void => void (isCurrent() && this.probe(owner));
    this.#connected.delete(owner);
    this.#probes.set(owner, probe);
    this.#parts.folder.connect(owner).then(
      (socket) => {
        probe.socket = socket.once('close', again).resume();
        if (!isCurrent()) socket.destroy();
        else if (this.#asked.has(owner)) this.#tell(owner, ownerState.alive);
      },
      ({ code }: NodeJS.ErrnoException) => {
        if (!isCurrent()) return;
        if (code === 'ECONNREFUSED') this.#end(owner, ownerState.dead);
        else if (code === 'ENOENT') this.#end(owner, ownerState.lost);
        else this.#parts.folder.system.clock.setTimer(againMs, again, { keepsAlive: false });
      },
    );
  }

  #end(owner: string, state: OwnerState): void {
    this.#probes.delete(owner);
    this.#ends.set(owner, state);
    if (this.#ends.size > this.#parts.endsMax) {
      const [oldest = ''] = this.#ends.keys();
      this.#ends.delete(oldest);
      this.#givenUp.delete(oldest);
    }
    if (this.#asked.delete(owner)) this.#tell(owner, state);
    if (state === ownerState.dead) this.#parts.folder.remove(owner);
    this.#parts.onEnd(owner);
  }

  #tell(owner: string, state: OwnerState): void {
    if (state === ownerState.lost) this.#givenUp.add(owner);
    const frame = { kind: gatewayFrame.owner, body: Buffer.from(owner), correlationId: state };
    this.#parts.links.tellAll(owner, { lane: 'control', ...frame });
  }
}
