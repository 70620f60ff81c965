/**
 * The simulator's global record of every log entry, commit, vote and leader in a cluster, used to
 * check Raft's safety properties (Figure 3 of the paper).
 *
 * `Invariants` reports what each node does, and so does the playback of input logs, the recorded
 * inputs of real nodes. Because the record spans all nodes and survives their crashes, it can
 * detect contradictions that no single node can see: two leaders in one term, two votes in one
 * term, mismatched logs, a leader that lacks a committed entry, a committed entry that changes, and
 * different states after the same entry.
 */
import type { Entry } from '../../../raft/index.ts';
import type { StoredLog } from '../../../storage/storage.ts';

/** Reports a violation: the name of the invariant, and a description of what happened. */
export type Report = (invariant: string, text: string) => void;

interface Written {
  readonly prevTerm: number;
  readonly digest: number;
}

interface Committed {
  readonly term: number;
  readonly digest: number;
}

/**
 * The multiplier that packs an index and a term into one map key. A run's terms stay far below it.
 */
const termsMax = 2 ** 20;

export class ClusterHistory {
  /**
   * Whether to compare a node's state at this index. States are only sampled, because a digest
   * costs more than most loop iterations.
   */
  isCompared: (index: number, nodeId: string) => boolean = (index) => index % 4 === 0;
  readonly #report: Report;
  /** Every entry that any node has appended, by `keyOf(index, term)`. */
  readonly #written = new Map<number, Written>();
  /** The committed entries, by log index. */
  readonly #committed: (Committed | undefined)[] = [];
  /** By term: the highest index that was committed during that term. */
  readonly #committedThrough = new Map<number, number>();
  readonly #leaders = new Map<number, string>();
  readonly #votes = new Map<string, string>();
  /** By log index: the first digest that a node reported for its state after that entry. */
  readonly #states = new Map<number, string>();
  #commitIndex = 0;

  constructor(report: Report) {
    this.#report = report;
  }

  /** The highest index that any node has known to be committed. */
  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** Returns the term of the entry that was committed at `index`, if any. */
  committedTerm(index: number): number | undefined {
    return this.#committed[index]?.term;
  }

  /**
   * Returns the term of the entry that precedes (index, term). By Log Matching, it is the same in
   * every log that contains the entry.
   */
  termBefore(index: number, term: number): number | undefined {
    return this.#written.get(keyOf(index, term))?.prevTerm;
  }

  /** The number of terms that had a leader. */
  get elections(): number {
    return this.#leaders.size;
  }

  /** Checks and records entries that a node is about to append. `log` does not contain them yet. */
  append(nodeId: string, entries: readonly Entry[], log: StoredLog): void {
    const first = entries[0];
    if (first === undefined) return;
    this.#truncate(nodeId, first, log);
    let prevTerm = log.termAt(first.index - 1) ?? 0;
    for (const entry of entries) {
      this.#write(nodeId, entry, prevTerm);
      prevTerm = entry.term;
    }
  }

  /**
   * Checks that the log which a restarted node recovered contains only entries that were written.
   */
  recovered(nodeId: string, log: StoredLog): void {
    for (const { index, term } of log.headers()) {
      const known = this.#written.get(keyOf(index, term));
      const { bytes, start, end } = log.payload(index);
      if (known !== undefined && digestOf(bytes.subarray(start, end)) === known.digest) continue;
      const text =
        `${nodeId} recovered entry ${index} of term ${term} ` +
        'from its disk, but no node ever wrote that entry.';
      this.#report('what is found again is what was written', text);
    }
  }

  /**
   * Records that a node is the leader of `term`, and checks Election Safety and Leader
   * Completeness.
   */
  lead(nodeId: string, term: number, log: Pick<StoredLog, 'firstIndex' | 'termAt'>): void {
    const known = this.#leaders.get(term);
    if (known === nodeId) return;
    if (known !== undefined) {
      this.#report(
        'one leader per term',
        `${known} and ${nodeId} were both leaders in term ${term}.`,
      );
      return;
    }
    this.#leaders.set(term, nodeId);
    for (const [earlier, index] of this.#committedThrough) {
      // Skip entries that the node has trimmed from its log, because it must have committed and
      // applied them.
      if (earlier >= term || index < log.firstIndex - 1) continue;
      if (log.termAt(index) !== this.committedTerm(index)) {
        const text =
          `${nodeId} became the leader in term ${term} without ` +
          `entry ${index}, which was committed in term ${earlier}.`;
        this.#report('leader completeness', text);
      }
    }
  }

  /**
   * Records that a node, whose current term is `inTerm`, considers entry (index, term) committed.
   */
  commit(nodeId: string, { index, term }: { index: number; term: number }, inTerm: number): void {
    const digest = this.#written.get(keyOf(index, term))?.digest ?? 0;
    const known = this.#committed[index];
    if (known === undefined) {
      this.#committed[index] = { term, digest };
      if (index > this.#commitIndex) this.#commitIndex = index;
      const through = this.#committedThrough.get(inTerm) ?? 0;
      if (index > through) this.#committedThrough.set(inTerm, index);
    } else if (known.term !== term || known.digest !== digest) {
      const text =
        `Entry ${index} was committed with term ${known.term}, but ${nodeId} ` +
        `committed a different entry with term ${term} at that index.`;
      this.#report('a committed entry never changes', text);
    }
  }

  /** Records a vote, and checks that the node has not voted for another candidate in that term. */
  vote(nodeId: string, candidate: string, term: number): void {
    const key = `${term} ${nodeId}`;
    const known = this.#votes.getOrInsert(key, candidate);
    if (known !== candidate) {
      this.#report(
        'one vote per term',
        `${nodeId} voted for both ${known} and ${candidate} in term ${term}.`,
      );
    }
  }

  /** Returns the candidate that a node voted for in `term`, if any. */
  voteOf(nodeId: string, term: number): string | undefined {
    return this.#votes.get(`${term} ${nodeId}`);
  }

  /**
   * Records the digest of a node's state after applying `index`, and checks that other nodes had
   * the same one (State Machine Safety).
   */
  apply(nodeId: string, index: number, digest: string): void {
    const known = this.#states.getOrInsert(index, digest);
    if (known !== digest) {
      const text =
        `After applying entry ${index}, ${nodeId} had the ` +
        `state digest ${digest}, but other nodes had ${known}.`;
      this.#report('state machine safety', text);
    }
  }

  /**
   * Checks that an append does not wrongly truncate a committed entry.
   *
   * A follower may lose a committed entry only to a leader whose term precedes the term of the
   * commit, because such a leader may lack the entry and its messages may arrive late. Later
   * leaders must have the entry, which `lead` checks.
   */
  #truncate(nodeId: string, { index: from, term }: Entry, log: StoredLog): void {
    const isConflict = log.termAt(from) !== term;
    const through = Math.min(log.lastIndex, this.#commitIndex);
    for (let index = isConflict ? from : from + 1; index <= through; index += 1) {
      const held = log.termAt(index);
      if (held === undefined || held !== this.committedTerm(index)) continue;
      if (isConflict && term < this.#committedIn(index)) continue;
      const text = `${nodeId} discarded entry ${index} of term ${held}, although it was committed.`;
      this.#report('a committed entry never changes', text);
      return;
    }
  }

  /** Returns the term whose leader committed the entry at `index`. */
  #committedIn(index: number): number {
    let first = Number.POSITIVE_INFINITY;
    for (const [term, through] of this.#committedThrough) {
      if (through >= index && term < first) first = term;
    }
    return first;
  }

  #write(nodeId: string, { index, term, payload }: Entry, prevTerm: number): void {
    const key = keyOf(index, term);
    const digest = digestOf(payload);
    const known = this.#written.get(key);
    if (known === undefined) {
      this.#written.set(key, { prevTerm, digest });
    } else if (known.prevTerm !== prevTerm || known.digest !== digest) {
      const what =
        known.digest === digest
          ? `follows an entry of term ${prevTerm}`
          : 'has a different payload';
      const text =
        `Entry ${index} of term ${term} on ${nodeId} ` +
        `does not match an earlier copy: it ${what}.`;
      this.#report('log matching', text);
    }
  }
}

function keyOf(index: number, term: number): number {
  return index * termsMax + term;
}

/** FNV-1a over the bytes. */
function digestOf(bytes: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < bytes.length; at += 1) {
    hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  }
  return hash >>> 0;
}
