/**
 * An intrusive doubly linked list for short-lived items that are added and removed on every store
 * call, such as pending requests. Items extend `Link`.
 *
 * A `Set` would put more pressure on the garbage collector. V8 replaces a set's hash table after a
 * number of deletes, and each discarded table points to its successor. Once one of them has been
 * promoted to the old generation, all later tables and their items survive until a full garbage
 * collection.
 */

/** The base class of list items. An item can be in at most one list at a time. */
export class Link {
  before: Link = this;
  after: Link = this;

  get isListed(): boolean {
    return this.after !== this;
  }

  /** Removes this item from its list, if it is in one. */
  unlink(): void {
    this.before.after = this.after;
    this.after.before = this.before;
    // Clear the pointers, or an old-generation item would keep its young former neighbours alive.
    this.before = this;
    this.after = this;
  }
}

export class LinkedList<Item extends Link> implements Iterable<Item> {
  /** The sentinel of the circular list, which comes before the first item and after the last. */
  readonly #sentinel = new Link();

  get isEmpty(): boolean {
    return !this.#sentinel.isListed;
  }

  get first(): Item | undefined {
    return this.isEmpty ? undefined : (this.#sentinel.after as Item);
  }

  get last(): Item | undefined {
    return this.isEmpty ? undefined : (this.#sentinel.before as Item);
  }

  push(item: Item): void {
    const ends = this.#sentinel;
    item.before = ends.before;
    item.after = ends;
    ends.before.after = item;
    ends.before = item;
  }

  /** Iterates in insertion order. The list must not be modified during iteration. */
  *[Symbol.iterator](): Iterator<Item> {
    for (let link = this.#sentinel.after; link !== this.#sentinel; link = link.after)
      yield link as Item;
  }
}
