/**
 * Decides when a node may respond to reads, and when clients in other threads may read its keys
 * directly from shared memory. A new leader passes through these stages:
 *
 *     following ──elected──> elected ──applies an entry of its term──> caught-up ──> readable
 *
 * A leader that has caught up has every previously acknowledged write. After the cluster starts,
 * however, the state may contain keys and leases whose time ran out while the store was closed. So
 * that no read returns them, the leader becomes readable only once it has expired them, provided
 * that its log has space for that. The leader also waits briefly for the leases of dead client
 * processes to be released. If it has replayed commands of custom state machines, it first logs
 * which code did so.
 */
import type { LeaseExpiry } from './leases/lease-expiry.ts';
import type { Proposer } from './proposer.ts';
import type { ReplicaParts } from './replica-options.ts';

export type ReadStage = 'following' | 'elected' | 'caught-up' | 'readable';

interface GateParts extends ReplicaParts {
  readonly expiry: LeaseExpiry;
  readonly proposer: Pick<Proposer, 'wasRejected' | 'fullSinceTick'>;
  /** Called just before the node's memory becomes readable to other threads. */
  readonly onReadable: () => void;
}

export class ReadGate {
  stage: ReadStage = 'following';
  readonly #parts: GateParts;
  /** The tick at which reads stop waiting for a new leader's initial expiry of keys and leases. */
  #waitUntilTick = 0;

  constructor(parts: GateParts) {
    this.#parts = parts;
  }

  /** Whether this leader has applied all entries of earlier terms. */
  get hasCaughtUp(): boolean {
    return this.stage === 'readable' || this.stage === 'caught-up';
  }

  /**
   * Whether all reads must wait, even those that ReadIndex has confirmed, because an expiry is
   * pending.
   */
  get isBlocked(): boolean {
    const { expiry } = this.#parts;
    if (this.stage === 'caught-up' || expiry.isLate) return true;
    // A follower cannot know whether the leader has log space for the expiry, so it waits only
    // briefly.
    const mayWait = this.stage === 'following' && this.#isWithinWaitLimit;
    return mayWait && (expiry.isBehind || expiry.hasUnconfirmedPeers);
  }

  /**
   * Whether the state may contain data that expired while the store was closed, and this node is
   * not a caught-up leader, which alone could decide whether to serve it.
   */
  get mayHaveExpiredData(): boolean {
    return !this.hasCaughtUp && this.#parts.expiry.isBehind;
  }

  /**
   * Whether a read may wait for an expired key to be deleted. False if the leader's log has been
   * full for too long, because a full log must not block reads.
   */
  get canWaitForExpiry(): boolean {
    const { raft, proposer, limits } = this.#parts;
    return this.stage === 'following' || raft.ticks - proposer.fullSinceTick < limits.patienceTicks;
  }

  /**
   * Returns to an initial stage and stops shared-memory reads. Called when the role, term or leader
   * changes.
   */
  reset({ leads, isNewLeader }: { readonly leads: boolean; readonly isNewLeader: boolean }): void {
    const { machine, raft, limits } = this.#parts;
    this.stage = leads ? 'elected' : 'following';
    machine.readableTerm = undefined;
    if (isNewLeader) this.#waitUntilTick = raft.ticks + limits.patienceTicks;
  }

  /**
   * Advances through the stages as far as possible. Returns true if the leader has just caught up
   * and still has keys or leases to expire.
   */
  advance(lastApplied: number): boolean {
    const { raft, storage, machine, expiry, proposer, receipts, onReadable } = this.#parts;
    const isNew = this.stage === 'elected' && storage.log.termAt(lastApplied) === raft.currentTerm;
    if (isNew) this.stage = 'caught-up';
    if (this.stage !== 'caught-up') return false;
    if ((expiry.isBehind || receipts?.needsStamp) && !proposer.wasRejected) return isNew;
    if (this.#isWithinWaitLimit && expiry.hasUnconfirmedPeers) return isNew;
    this.stage = 'readable';
    onReadable();
    machine.readableTerm = raft.currentTerm;
    return false;
  }

  get #isWithinWaitLimit(): boolean {
    return this.#parts.raft.ticks < this.#waitUntilTick;
  }
}
