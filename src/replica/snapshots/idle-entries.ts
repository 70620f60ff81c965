/**
 * Makes an idle leader append two no-op entries if its log files are far larger than its state, so
 * that every node can delete those files.
 *
 * A node keeps the log since its second-newest snapshot, in case the newest one is damaged, and two
 * snapshots must be at least one entry apart. The last writes of a burst can therefore be deleted
 * only after further entries. An idle node saves a snapshot after each (`checkpoint-policy.ts`):
 *
 *     last write ─> snapshot ─> no-op ─> snapshot ─> no-op ─> snapshot
 *                                        The log moves to     The last large
 *                                        a small segment.     segment is deleted.
 *
 * The cluster then sleeps until the next write, whether or not the files have shrunk.
 */
import type { Raft } from '../../raft/index.ts';
import type { Applier } from '../applier.ts';
import type { Proposer } from '../proposer.ts';
import type { Checkpoint } from './checkpoint.ts';
import { pauseTicks } from './checkpoint-policy.ts';

const entriesPerIdlePeriod = 2;
/** The idle time before each entry, which lets every node finish its snapshot first. */
const spacingTicks = 2 * pauseTicks.idle;

interface IdleParts {
  readonly raft: Pick<Raft, 'role' | 'lastLogIndex'>;
  readonly applier: Pick<Applier, 'lastApplied'>;
  readonly checkpoint: Pick<Checkpoint, 'idleTicks' | 'hasExcessFiles'>;
  readonly proposer: Pick<Proposer, 'proposeNoOp'>;
}

export class IdleEntries {
  readonly #parts: IdleParts;
  /** The last log index after the latest no-op, and the number of no-ops since any other entry. */
  #attempts = { lastLogIndex: 0, count: 0 };

  constructor(parts: IdleParts) {
    this.#parts = parts;
  }

  /** The ticks until the next entry is due if nothing else is written. May be `Infinity`. */
  get dueTicks(): number {
    if (!this.#isWanted) return Number.POSITIVE_INFINITY;
    return Math.max(1, spacingTicks - this.#parts.checkpoint.idleTicks);
  }

  /** Proposes an entry if one is due. */
  tick(): void {
    const { raft, checkpoint, proposer } = this.#parts;
    if (checkpoint.idleTicks < spacingTicks || !this.#isWanted) return;
    const count = this.#count + 1;
    proposer.proposeNoOp();
    this.#attempts = { lastLogIndex: raft.lastLogIndex, count };
  }

  get #count(): number {
    const { lastLogIndex, count } = this.#attempts;
    return lastLogIndex === this.#parts.raft.lastLogIndex ? count : 0;
  }

  get #isWanted(): boolean {
    const { raft, applier, checkpoint } = this.#parts;
    if (raft.role !== 'leader' || applier.lastApplied < raft.lastLogIndex) return false;
    // A follower may need the second entry even if the leader's own files have already shrunk.
    return this.#count === 0 ? checkpoint.hasExcessFiles : this.#count < entriesPerIdlePeriod;
  }
}
