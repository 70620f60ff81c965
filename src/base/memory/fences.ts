/**
 * Memory fences and seqlock primitives, which order plain (non-atomic) accesses to memory that is
 * shared between threads.
 *
 * JavaScript guarantees ordering only among atomic accesses. balsa reads and writes keys and
 * messages with plain accesses, which are many times faster, and therefore relies on the
 * instructions that V8 emits for `Atomics`:
 *
 *                          x64       ARM64           ordered after           ordered before
 *     load                 MOV       LDAR            earlier atomics         all later accesses
 *     store                XCHG      STLR            all earlier accesses    later atomics
 *     exchange, add, or    LOCK …    LDAXR, STLXR    all earlier accesses    later atomics
 *
 * On x64, each write in the table is a full fence. So is a read-modify-write (the last row) on
 * macOS, where it is a single instruction. On ARM64 Linux, a later plain access may be reordered
 * before the STLXR. An atomic load may not, however, and no later access can move ahead of that
 * load. A read-modify-write followed by an atomic load is therefore a full fence on all of these
 * platforms, and that pair is what the functions in this file execute.
 *
 * All other code uses only `Atomics.load`, `store`, `compareExchange`, `wait` and `notify`.
 */

/** A dummy word for `fence`. It is private to this thread, so its cache line is never contended. */
const own = new Int32Array(new SharedArrayBuffer(4));

/** A full memory fence: all earlier accesses are ordered before all later ones. */
export function fence(): void {
  Atomics.exchange(own, 0, 0);
  Atomics.load(own, 0);
}

/** Atomically stores a word and acts as a full fence. Returns the previous value. */
export function exchangeFenced(words: Int32Array, at: number, value: number): number {
  const before = Atomics.exchange(words, at, value);
  Atomics.load(words, at);
  return before;
}

/** Atomically adds to a word and acts as a full fence. Returns the previous value. */
export function addFenced(words: Int32Array, at: number, value: number): number {
  const before = Atomics.add(words, at, value);
  Atomics.load(words, at);
  return before;
}

/** Atomically sets bits in a word and acts as a full fence. */
export function orFenced(words: Int32Array, at: number, bits: number): void {
  Atomics.or(words, at, bits);
  Atomics.load(words, at);
}

/**
 * The writer's side of a seqlock: increments the sequence word, which must happen before the writer
 * overwrites data that a reader may be copying.
 *
 * With a single copy of the data, the writer calls this before and after writing, so the sequence
 * is odd during the write. With two copies (double buffering), it calls this once, after filling
 * the inactive copy.
 */
export function advanceSequence(words: Int32Array, at: number): void {
  addFenced(words, at, 1);
}

/**
 * The reader's side of a seqlock: checks that the sequence word still equals `sequence`. A reader
 * loads the word, copies the data, and then calls this. If the result is false, the copy may be
 * torn.
 */
export function isSequenceUnchanged(words: Int32Array, at: number, sequence: number): boolean {
  fence();
  return Atomics.load(words, at) === sequence;
}
