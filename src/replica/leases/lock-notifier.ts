/**
 * Pushes a notification from the leader to a client thread when that thread acquires or loses a
 * lock. Updates are collected per owner (the name of the client that requested the lock) while
 * entries are applied, and sent afterwards. Those for clients in other processes go through the
 * gateway, the actor that serves them.
 *
 * A notification can be lost, so the client also polls (`client/leases/local-leases.ts`).
 */
import type { ActorId } from '../../actor/space.ts';
import { clientFrame, gatewayFrame, isPeerOwner, ownerOf } from '../../protocol/frames.ts';
import {
  type LeaseUpdate,
  type LocalLeaseState,
  writeLeaseUpdates,
} from '../../protocol/lease-update.ts';
import type { LockRequestRow } from '../../state-machine/leases/lease-row.ts';
import type { NodeBounds } from '../bounds.ts';
import type { Responses } from '../responses.ts';

export class LockNotifier {
  readonly #responses: Responses;
  readonly #run: string;
  readonly #gateway: ActorId | undefined;
  readonly #updatesMax: number;
  readonly #byOwner = new Map<string, LeaseUpdate[]>();

  constructor(responses: Responses, run: string, gateway: ActorId | undefined, bounds: NodeBounds) {
    this.#updatesMax = bounds.lockUpdatesMax;
    this.#gateway = gateway;
    this.#responses = responses;
    this.#run = run;
  }

  add({ owner, ticket: localLeaseId = 0, token }: LockRequestRow, state: LocalLeaseState): void {
    const updates = this.#byOwner.get(owner) ?? [];
    updates.push({ localLeaseId, token, state });
    this.#byOwner.set(owner, updates);
  }

  /**
   * Sends the collected updates. Call it only once the previous holder's writes are visible to
   * readers.
   */
  send(): void {
    if (this.#byOwner.size === 0) return;
    for (const [owner, updates] of this.#byOwner) {
      for (let at = 0; at < updates.length; at += this.#updatesMax) {
        this.#notify(owner, writeLeaseUpdates(updates.slice(at, at + this.#updatesMax)));
      }
    }
    this.#byOwner.clear();
  }

  /**
   * Sends updates to one owner. A thread's owner name consists of the run (one lifetime of the
   * cluster), its actor id and its incarnation (which start of that actor). Threads of earlier runs
   * no longer exist, and get nothing.
   */
  #notify(owner: string, body: Uint8Array): void {
    const { ownersRun, actor, incarnation } = ownerOf(owner);
    if (ownersRun === this.#run) {
      const origin = { actor, incarnation, requestId: 0 };
      this.#responses.send(origin, 'control', clientFrame.lockNews, body);
    } else if (this.#gateway !== undefined && isPeerOwner(owner)) {
      const origin = { actor: this.#gateway, incarnation: 0, requestId: 0 };
      const named = Buffer.concat([Buffer.from(owner), body]);
      this.#responses.send(origin, 'control', gatewayFrame.ownerUpdates, named);
    }
  }
}
