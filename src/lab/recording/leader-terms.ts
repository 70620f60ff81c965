/**
 * Tracks when each node was leader, for timelines that show a cluster's leaders. A "reign" is the
 * period during which one node acted as leader in one term. Two reigns can overlap, because a
 * deposed leader may not yet know about its successor.
 */

/** The period during which one node was leader in one term. */
export interface LeaderTerm {
  readonly id: string;
  readonly term: number;
  readonly from: number;
  /** The end time, or `Infinity` while the node is still leader. */
  to: number;
}

export class LeaderTerms {
  /** All periods, in the order in which they began. */
  readonly all: LeaderTerm[] = [];
  readonly #current = new Map<string, LeaderTerm>();

  /**
   * Records that a node is leader in `term`. Repeated observations of the same term are ignored.
   */
  lead(id: string, term: number, at: number): void {
    if (this.#current.get(id)?.term === term) return;
    this.end(id, at);
    const leaderTerm = { id, term, from: at, to: Number.POSITIVE_INFINITY };
    this.#current.set(id, leaderTerm);
    this.all.push(leaderTerm);
  }

  /** Records that a node is not leader, which closes its current period if it has one. */
  end(id: string, at: number): void {
    const leaderTerm = this.#current.get(id);
    if (leaderTerm !== undefined) leaderTerm.to = at;
    this.#current.delete(id);
  }
}
