/**
 * What a store contains at one moment, as one number. Equal contents have equal numbers.
 *
 * Contents are binary trees with an item, a number, at each leaf. Each distinct tree exists once.
 * So a change makes one new tree for each level, the old contents stay as they were, and a search
 * can tell whether it has been here before by comparing two numbers.
 */
export class ContentTrees {
  /** No slot has an item. An item is a whole number > 0. */
  readonly empty = 0;
  readonly #left: number[] = [0];
  readonly #right: number[] = [0];
  readonly #trees = new Map<number, number>();
  /** The bit of a slot that decides at the root. */
  readonly #rootBit: number;

  /** For slots from 0 to `slots - 1`. */
  constructor(slots: number) {
    this.#rootBit = slots < 2 ? 1 : 2 ** (Math.ceil(Math.log2(slots)) - 1);
  }

  /** The item at a slot; 0 if there is none. */
  at(contents: number, slot: number): number {
    let tree = contents;
    for (let bit = this.#rootBit; bit > 0 && tree !== 0; bit >>= 1) {
      tree = (slot & bit ? this.#right[tree] : this.#left[tree]) as number;
    }
    return tree;
  }

  /** The same contents with another item at a slot, or 0 for none. */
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
    // Exact: no search makes 2^26 trees, because a Map holds fewer.
    const key = left * 2 ** 26 + right;
    const known = this.#trees.get(key);
    if (known !== undefined) return known;
    this.#left.push(left);
    this.#right.push(right);
    this.#trees.set(key, this.#left.length - 1);
    return this.#left.length - 1;
  }
}
