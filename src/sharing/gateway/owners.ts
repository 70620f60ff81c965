/**
 * Detects when a client of a shared store has died, so that its leases and locks can be revoked.
 * Such a client is called their _owner_. This code runs in the gateway, the socket server to which
 * the clients connect, and responds to the leader's queries about owners
 * (`replica/leases/peer-owners.ts`).
 *
 * An owner that is connected to the gateway is alive. For any other, the gateway connects to the
 * owner's _liveness socket_, on which the client listens for this purpose
 * (`../peer/liveness-socket.ts`). The operating system accepts connections there even while the
 * process is busy or frozen, and closes them when it exits, so no timeouts or heartbeats are
 * needed:
 *
 * - alive: the socket accepts the connection.
 * - dead: the socket refuses the connection, or the owner said `bye`.
 * - lost: the socket file is missing, so the state is unknown, and the leases expire after their
 *   TTL.
 */

import type { Connection } from '../../base/system/system.ts';
import { gatewayFrame, type OwnerState, ownerState } from '../../protocol/frames.ts';
import type { SocketFolder } from '../socket/socket-folder.ts';
import type { NodeLinks } from './node-links.ts';

export interface OwnersParts {
  readonly folder: Pick<SocketFolder, 'connect' | 'remove' | 'system'>;
  readonly links: Pick<NodeLinks, 'broadcast'>;
  /** Called when an owner is found to be dead or lost. */
  readonly onEnd: (owner: string) => void;
  /**
   * How many dead or lost owners to remember, for commands that reach the log after they are gone.
   */
  readonly endsMax: number;
}

/** The delay before probing again after an inconclusive error, such as too many open files. */
const retryMs = 100;

/** A connection, or an attempt at one, to the liveness socket of an owner that is not connected. */
interface Probe {
  socket?: Connection;
}

export class Owners {
  readonly #parts: OwnersParts;
  readonly #connected = new Set<string>();
  readonly #probes = new Map<string, Probe>();
  /** The owners that were found dead or lost, oldest first. */
  readonly #ends = new Map<string, OwnerState>();
  /** Owners that a node has asked about, and whose death or loss must therefore be reported. */
  readonly #queried = new Set<string>();
  /** Owners that have been reported to the nodes as lost. */
  readonly #reportedLost = new Set<string>();

  constructor(parts: OwnersParts) {
    this.#parts = parts;
  }

  /**
   * Handles a node's query about an owner. The nodes are notified as soon as the state is known,
   * and again when the owner dies or is lost.
   */
  handleQuery(owner: string): void {
    const end = this.#ends.get(owner);
    if (end !== undefined) {
      this.#report(owner, end);
      return;
    }
    this.#queried.add(owner);
    const probe = this.#probes.get(owner);
    if (this.#connected.has(owner) || probe?.socket) this.#report(owner, ownerState.alive);
    else if (probe === undefined) this.probe(owner);
  }

  /**
   * Records that an owner has connected. Returns whether it had been reported to the nodes as lost
   * in the meantime.
   */
  connected(owner: string): boolean {
    this.#connected.add(owner);
    this.#probes.get(owner)?.socket?.destroy();
    this.#probes.delete(owner);
    this.#ends.delete(owner);
    const wasGivenUp = this.#reportedLost.delete(owner);
    if (wasGivenUp) this.#queried.add(owner);
    if (this.#queried.has(owner)) this.#report(owner, ownerState.alive);
    return wasGivenUp;
  }

  /** Records that an owner has closed its store. */
  left(owner: string): void {
    this.#connected.delete(owner);
    this.#end(owner, ownerState.dead);
  }

  /** Monitors an owner that is not connected, until it connects, dies or is lost. */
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
        else if (this.#queried.has(owner)) this.#report(owner, ownerState.alive);
      },
      ({ code }: NodeJS.ErrnoException) => {
        if (!isCurrent()) return;
        if (code === 'ECONNREFUSED') this.#end(owner, ownerState.dead);
        else if (code === 'ENOENT') this.#end(owner, ownerState.lost);
        else this.#parts.folder.system.clock.setTimer(retryMs, again, { keepsAlive: false });
      },
    );
  }

  #end(owner: string, state: OwnerState): void {
    this.#probes.delete(owner);
    this.#ends.set(owner, state);
    if (this.#ends.size > this.#parts.endsMax) {
      const [oldest = ''] = this.#ends.keys();
      this.#ends.delete(oldest);
      this.#reportedLost.delete(oldest);
    }
    if (this.#queried.delete(owner)) this.#report(owner, state);
    if (state === ownerState.dead) this.#parts.folder.remove(owner);
    this.#parts.onEnd(owner);
  }

  #report(owner: string, state: OwnerState): void {
    if (state === ownerState.lost) this.#reportedLost.add(owner);
    const frame = { kind: gatewayFrame.owner, body: Buffer.from(owner), correlationId: state };
    this.#parts.links.broadcast(owner, { lane: 'control', ...frame });
  }
}
