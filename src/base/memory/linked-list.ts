/**
 * A doubly linked list, for items that come and go with every call.
 *
 * A `Set` costs more than it seems to. V8 replaces its table after some deletes, and each table
 * refers to the next. Once one of them is old, all later ones survive with their items, until a full
 * garbage collection.
 */

/** An item is in one list at most. */
export class Link {
  before: Link = this;
  after: Link = this;

  get isListed(): boolean {
    return this.after !== this;
  }

  /** Leaves its list, if it is in one. */
  unlink(): void {
    this.before.after = this.after;
    this.after.before = this.before;
    // An old item would keep its young neighbours alive.
    this.before = this;
    this.after = this;
  }
}

export class LinkedList<Item extends Link> implements Iterable<Item> {
  /** It stands before the first item, and after the last. */
  readonly #ends = new Link();

  get isEmpty(): boolean {
    return !this.#ends.isListed;
  }

  get first(): Item | undefined {
    return this.isEmpty ? undefined : (this.#ends.after as Item);
  }

  get last(): Item | undefined {
    return this.isEmpty ? undefined : (this.#ends.before as Item);
  }

  push(item: Item): void {
    const ends = this.#ends;
    item.before = ends.before;
    item.after = ends;
    ends.before.after = item;
    ends.before = item;
  }

  /** The oldest first. The list must not change meanwhile. */
  *[Symbol.iterator](): Iterator<Item> {
    for (let link = this.#ends.after; link !== this.#ends; link = link.after) yield link as Item;
  }
}
