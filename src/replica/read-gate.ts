/**
 * Whether a node may answer reads, and whether other threads may read its memory.
 *
 *     following ──elected──> elected ──applies an entry of its term──> caught-up ──> readable
 *
 * A leader that has caught up has everything that was acknowledged before. After a start, it first
 * ends what was due while the store was closed, if its log has room. It also waits briefly for the
 * end of the leases of processes that have died.
 */
import type { LeaseExpiry } from './leases/lease-expiry.js';
import type { ReplicaParts } from './parts.js';
import type { Proposer } from './proposer.js';

export type ReadStage = 'following' | 'elected' | 'caught-up' | 'readable';

interface GateParts extends ReplicaParts {
  readonly expiry: LeaseExpiry;
  readonly proposer: Pick<Proposer, 'wasRefused' | 'fullSinceTick'>;
  /** Called just before other threads may read. */
  readonly onReadable: () => void;
}

export class ReadGate {
  stage: ReadStage = 'following';
  readonly #parts: GateParts;
  /** The tick until which reads wait for the first entry of a new leader. */
  #patientUntil = 0;

  constructor(parts: GateParts) {
    this.#parts = parts;
  }

  /** Whether this leader has applied all entries of earlier terms. */
  get hasCaughtUp(): boolean {
    return this.stage === 'readable' || this.stage === 'caught-up';
  }

  /** Whether confirmed reads have to wait. */
  get isHeld(): boolean {
    const { expiry } = this.#parts;
    if (this.stage === 'caught-up' || expiry.isLate) return true;
    // A follower cannot know whether the leader has room to end what was due, so it waits briefly.
    const mayWait = this.stage === 'following' && this.#isPatient;
    return mayWait && (expiry.isBehind || expiry.hasDoubtfulPeers);
  }

  /** Whether only a leader that has caught up can tell if this state may be read. */
  get isUnsure(): boolean {
    return !this.hasCaughtUp && this.#parts.expiry.isBehind;
  }

  /** Whether a read may wait for the delete of a key. A log that stays full must not end reads. */
  get canExpire(): boolean {
    const { raft, proposer, limits } = this.#parts;
    return this.stage === 'following' || raft.ticks - proposer.fullSinceTick < limits.patienceTicks;
  }

  /** Role, term or leader have changed. */
  reset({ leads, isNewLeader }: { readonly leads: boolean; readonly isNewLeader: boolean }): void {
    const { machine, raft, limits } = this.#parts;
    this.stage = leads ? 'elected' : 'following';
    machine.readableTerm = undefined;
    if (isNewLeader) this.#patientUntil = raft.ticks + limits.patienceTicks;
  }

  /** Goes on to the next stages. True if the leader has just caught up, and has more to end. */
  advance(lastApplied: number): boolean {
    const { raft, storage, machine, expiry, proposer, onReadable } = this.#parts;
    const isNew = this.stage === 'elected' && storage.log.termAt(lastApplied) === raft.currentTerm;
    if (isNew) this.stage = 'caught-up';
    if (this.stage !== 'caught-up') return false;
    if (expiry.isBehind && !proposer.wasRefused) return isNew;
    if (this.#isPatient && expiry.hasDoubtfulPeers) return isNew;
    this.stage = 'readable';
    onReadable();
    machine.readableTerm = raft.currentTerm;
    return false;
  }

  get #isPatient(): boolean {
    return this.#parts.raft.ticks < this.#patientUntil;
  }
}
