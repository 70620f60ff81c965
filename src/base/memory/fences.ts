/**
 * Memory fences, and the seqlock. They order plain accesses to shared memory.
 *
 * JavaScript orders only atomic accesses among each other. balsa reads and writes keys and frames
 * with plain ones, which are many times faster, and so relies on the instructions of V8:
 *
 *                          x64           ARM64           keeps its place after    and before
 *     load                 MOV           LDAR            earlier atomics          all later accesses
 *     store                XCHG          STLR            all earlier accesses     later atomics
 *     exchange, add, or    LOCK …        LDAXR, STLXR    all earlier accesses     later atomics
 *
 * On x64 each write in the table is a full fence, and so is a change on macOS, where it is one
 * instruction. On Linux for ARM64, a later plain access may pass the STLXR. But a load may not, and
 * nothing passes a load. So a change, followed by a load, is a full fence on all of them.
 *
 * All other code uses only `Atomics.load`, `store`, `compareExchange`, `wait` and `notify`.
 */

/** Only this thread uses it, so no other one competes for its cache line. */
const own = new Int32Array(new SharedArrayBuffer(4));

/** All accesses before it come before all accesses after it. */
export function fence(): void {
  Atomics.exchange(own, 0, 0);
  Atomics.load(own, 0);
}

/** Stores a word, as a fence. Returns what it was before. */
export function exchangeFenced(words: Int32Array, at: number, value: number): number {
  const before = Atomics.exchange(words, at, value);
  Atomics.load(words, at);
  return before;
}

/** Adds to a word, as a fence. Returns what it was before. */
export function addFenced(words: Int32Array, at: number, value: number): number {
  const before = Atomics.add(words, at, value);
  Atomics.load(words, at);
  return before;
}

/** Sets bits of a word, as a fence. */
export function orFenced(words: Int32Array, at: number, bits: number): void {
  Atomics.or(words, at, bits);
  Atomics.load(words, at);
}

/**
 * The writer's side of a seqlock: it moves the sequence word before it overwrites what a reader may
 * be copying. With one copy of the data it does so twice, and the word is odd in between. With two
 * copies it does so once, after it has filled the unused one.
 */
export function advanceSequence(words: Int32Array, at: number): void {
  addFenced(words, at, 1);
}

/**
 * The reader's side. It loads the sequence word, copies the data, and asks this. If the answer is
 * no, the copy may be torn.
 */
export function isSequenceKept(words: Int32Array, at: number, sequence: number): boolean {
  fence();
  return Atomics.load(words, at) === sequence;
}
