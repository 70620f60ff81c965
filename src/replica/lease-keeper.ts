/**
 * What a leader does for the leases of its store. It writes its time into every batch, and so all
 * nodes agree on when a lease ends.
 *
 *     a lease ends while nobody writes     the leader proposes a batch without commands
 *     a thread has ended                   the leader ends the leases that depended on it
 *     the process of a thread is gone      its leases get their whole time once more, and then end
 */
import type { ActorId } from '../actor/space.js';
import { BatchWriter } from '../machine/batch-writer.js';
import type { ByteRange } from '../machine/bytes.js';
import { op } from '../machine/command.js';
import { ownerOf } from '../machine/protocol.js';
import type { StoreStateMachine } from '../store/store-state-machine.js';

/** A leader may hear of a client so much later than it gets the client's first command. */
const newsMs = 1_000;
/** Leases that one batch deals with. */
const leasesMax = 1_000;
const batchBytes = 2 ** 16;

export interface LeaseKeeperOptions {
  readonly machine: StoreStateMachine;
  /** Names this run of the cluster. Threads of other runs are gone. */
  readonly run: string;
  /** The time when this life of the node began, in ms since 1970. */
  readonly startedAtMs: number;
  readonly tickMs: number;
}

export class LeaseKeeper {
  readonly #options: LeaseKeeperOptions;
  readonly #writer = new BatchWriter();
  /** Added to the own clock: the store's time never goes back. */
  #aheadMs = 0;
  /** The newest end for which a batch was proposed. */
  #calledMs = Number.NEGATIVE_INFINITY;
  /** Whether a thread may have ended since the owners were looked at. */
  #mayBeOrphaned = true;
  #lastOwned = 0;
  /** The newest life of each client that this node has heard of. */
  readonly #clients = new Map<
    ActorId,
    { readonly incarnation: number; readonly isOver: boolean }
  >();
  /** Leases of clients that it has not heard of, and the tick at which each is given up. */
  #strange = new Map<number, number>();
  #nextLook = Number.POSITIVE_INFINITY;

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
  }

  /** The time that the leader writes into the log, `ticks` after its life began. */
  timeMs(ticks: number): number {
    const { machine, startedAtMs, tickMs } = this.#options;
    const ownMs = startedAtMs + ticks * tickMs;
    this.#aheadMs = Math.max(this.#aheadMs, machine.nowMs - ownMs);
    return ownMs + this.#aheadMs;
  }

  clientCame(actor: ActorId, incarnation: number): void {
    this.#clients.set(actor, { incarnation, isOver: false });
  }

  clientLeft(actor: ActorId): void {
    const incarnation = this.#clients.get(actor)?.incarnation ?? 0;
    this.#clients.set(actor, { incarnation, isOver: true });
    this.look();
  }

  /** This node leads from now on, or a client has gone. */
  look(): void {
    this.#mayBeOrphaned = true;
    this.#calledMs = Number.NEGATIVE_INFINITY;
  }

  /** After how many ticks something is due. */
  dueTicks(ticks: number): number {
    if (this.#mustLook(ticks)) return 1;
    const lookTicks = this.#nextLook - ticks;
    const { nextEndMs } = this.#options.machine.leases;
    if (nextEndMs <= this.#calledMs) return lookTicks;
    const endTicks = Math.ceil((nextEndMs - this.timeMs(ticks)) / this.#options.tickMs);
    return Math.max(1, Math.min(endTicks, lookTicks));
  }

  /** A batch that is due now; `undefined` if there is none. The leader proposes it. */
  batch(ticks: number): ByteRange | undefined {
    const { leases } = this.#options.machine;
    const { nextEndMs } = leases;
    const isOver = nextEndMs > this.#calledMs && nextEndMs <= this.timeMs(ticks);
    const mustLook = this.#mustLook(ticks);
    if (!isOver && !mustLook) return undefined;
    if (isOver) this.#calledMs = nextEndMs;
    const bytes = Buffer.alloc(batchBytes);
    this.#writer.reset(bytes);
    if (mustLook) this.#addOrphans(ticks);
    if (!isOver && this.#writer.count === 0) return undefined;
    const end = this.#writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 });
    return { bytes, start: 0, end };
  }

  #mustLook(ticks: number): boolean {
    const hasNew = this.#options.machine.leases.lastOwned !== this.#lastOwned;
    return this.#mayBeOrphaned || hasNew || ticks >= this.#nextLook;
  }

  #addOrphans(ticks: number): void {
    const { machine, run } = this.#options;
    const known = this.#strange;
    this.#strange = new Map();
    this.#nextLook = Number.POSITIVE_INFINITY;
    this.#mayBeOrphaned = false;
    this.#lastOwned = machine.leases.lastOwned;
    for (const { leaseId, owner } of machine.leases.owned) {
      const { ownersRun, actor, incarnation } = ownerOf(owner);
      const client = this.#clients.get(actor);
      const isKnown = client !== undefined && client.incarnation >= incarnation;
      const isOver = client?.isOver || client?.incarnation !== incarnation;
      if (ownersRun !== run) this.#writer.add(op.renew, '', undefined, [leaseId]);
      else if (isKnown ? isOver : this.#isGivenUp(leaseId, ticks, known)) {
        this.#writer.add(op.revoke, '', undefined, [leaseId]);
      }
      if (this.#writer.count < leasesMax) continue;
      this.#mayBeOrphaned = true;
      return;
    }
  }

  /** The news of a client goes another way than its commands, and may be slower. */
  #isGivenUp(leaseId: number, ticks: number, known: ReadonlyMap<number, number>): boolean {
    const end = known.get(leaseId) ?? ticks + Math.ceil(newsMs / this.#options.tickMs);
    if (ticks >= end) return true;
    this.#strange.set(leaseId, end);
    this.#nextLook = Math.min(this.#nextLook, end);
    return false;
  }
}
