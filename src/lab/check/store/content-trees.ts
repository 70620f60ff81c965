/**
 * An immutable, hash-consed array, which the linearizability checker uses to represent the entire
 * contents of a store as one number. Equal contents have equal numbers, so the search can recognize
 * a state that it has visited with a single comparison.
 *
 * The contents are a binary tree with one leaf per *slot* (a key's number). Each leaf holds an
 * *item*, the number of that key's entry. Each distinct subtree is stored once. An update therefore
 * creates at most one node per level and leaves earlier contents intact.
 */
export class ContentTrees {
  /** The contents in which every slot is empty. Items are integers > 0. */
  readonly empty = 0;
  /** The children of each tree, by its number. At the lowest level, the children are items. */
  readonly #left: number[] = [0];
  readonly #right: number[] = [0];
  readonly #trees = new Map<number, number>();
  /** The bit of the slot number that selects the child at the root. */
  readonly #rootBit: number;

  /** Creates trees with the slots 0 to `slots - 1`. */
  constructor(slots: number) {
    this.#rootBit = slots < 2 ? 1 : 2 ** (Math.ceil(Math.log2(slots)) - 1);
  }

  /** Returns the item in a slot, or 0 if the slot is empty. */
  at(contents: number, slot: number): number {
    let tree = contents;
    for (let bit = this.#rootBit; bit > 0 && tree !== 0; bit >>= 1) {
      tree = (slot & bit ? this.#right[tree] : this.#left[tree]) as number;
    }
    return tree;
  }

  /** Returns the contents with one slot set to `item`. An item of 0 empties the slot. */
  with(contents: number, slot: number, item: number): number {
    return this.#put(contents, { slot, item, bit: this.#rootBit });
  }

  #put(tree: number, { slot, item, bit }: { slot: number; item: number; bit: number }): number {
    if (bit === 0) return item;
    const next = { slot, item, bit: bit >> 1 };
    const left = this.#left[tree] as number;
    const right = this.#right[tree] as number;
    return slot & bit
      ? this.#treeOf(left, this.#put(right, next))
      : this.#treeOf(this.#put(left, next), right);
  }

  #treeOf(left: number, right: number): number {
    if (left === 0 && right === 0) return 0;
    // The key is collision-free: a Map holds fewer than 2^26 entries, so tree numbers stay below
    // that.
    const key = left * 2 ** 26 + right;
    const known = this.#trees.get(key);
    if (known !== undefined) return known;
    this.#left.push(left);
    this.#right.push(right);
    this.#trees.set(key, this.#left.length - 1);
    return this.#left.length - 1;
  }
}
