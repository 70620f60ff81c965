/** Who led when. A deposed leader may not know it yet, so two reigns can overlap. */

/** The time in which one node led one term. */
export interface Reign {
  readonly id: string;
  readonly term: number;
  readonly from: number;
  /** `Infinity`: it still leads. */
  to: number;
}

export class Reigns {
  /** In the order in which they began. */
  readonly all: Reign[] = [];
  readonly #current = new Map<string, Reign>();

  /** A node is seen to lead a term. Seeing it again changes nothing. */
  lead(id: string, term: number, at: number): void {
    if (this.#current.get(id)?.term === term) return;
    this.end(id, at);
    const reign = { id, term, from: at, to: Number.POSITIVE_INFINITY };
    this.#current.set(id, reign);
    this.all.push(reign);
  }

  /** A node is seen not to lead. */
  end(id: string, at: number): void {
    const reign = this.#current.get(id);
    if (reign !== undefined) reign.to = at;
    this.#current.delete(id);
  }
}
