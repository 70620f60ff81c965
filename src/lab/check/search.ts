/**
 * The core of the linearizability checker: a depth-first search for an order of operations that
 * explains all their results. It is Wing and Gong's algorithm with Lowe's cache, as in Porcupine.
 *
 * The search *places* operations one at a time at the end of a candidate order, and backtracks when
 * none can be placed. It succeeds once all required operations are placed. A *configuration* is the
 * set of placed operations plus the state after them. Configurations that turned out to be dead
 * ends are cached and never explored again.
 *
 * The search itself sees only numbers. A `SearchSpace` supplies the semantics: which operations may
 * be placed next, and which state each one leads to.
 */
import type { Clock } from '../../base/time/clock.ts';
import { PlacedSet } from './placed-set.ts';

/**
 * The problem to search. Operations are numbered from 0, starting with the required ones in
 * invocation order.
 */
export interface SearchSpace {
  readonly count: number;
  /** How many operations must be placed. The rest have an unknown outcome and may be left out. */
  readonly required: number;
  /** The initial state. States are non-negative integers. */
  readonly initial: number;
  /** Returns the operations to try next, most promising first. */
  moves(state: number): readonly number[];
  /** Returns fallback operations, which are tried only after all of `moves` have failed. */
  fallbackMoves?(state: number): readonly number[];
  /** Returns the state after an operation, or -1 if the operation is impossible in this state. */
  step(state: number, operation: number): number;
  /**
   * Called at a dead end. Returns true if it proves that no linearization exists at all, which
   * stops the search without backtracking.
   */
  isHopeless?(state: number): boolean;
  /** Called when an operation has been placed. */
  lift(operation: number): void;
  /** Called when backtracking removes the most recently placed operation. */
  unlift(operation: number): void;
}

/** The limits at which a search gives up with the verdict `unknown`. */
export interface SearchLimits {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** The time on `clock` at which to give up, in ms. */
  readonly deadlineMs: number;
  /** The maximum number of cached dead ends, which take about 100 bytes each. */
  readonly cacheMax: number;
  /** The maximum number of placements, including those undone by backtracking. */
  readonly stepsMax: number;
  /** Called before each attempt to place an operation (see `memoryGauge`). Default: never full. */
  readonly isMemoryFull?: () => boolean;
}

/**
 * The outcome of a linearizability check.
 *
 * `illegal` means that no order of the operations explains their results. `unknown` means that the
 * check reached a limit, or that there was nothing to check.
 */
export type Verdict = 'linearizable' | 'illegal' | 'unknown';

/**
 * The limit that made a linearizability check give up with the verdict `unknown`: `time` for
 * `timeoutMs`, `memory` for `cacheMax` or a quarter of Node.js's heap limit, or `steps` for an
 * internal limit on search steps.
 */
export type Exhausted = 'time' | 'memory' | 'steps';

export interface SearchResult {
  readonly verdict: Verdict;
  readonly exhausted: Exhausted | undefined;
  /** The linearization, or the longest partial one that was found. */
  readonly order: Int32Array;
}

export function search(space: SearchSpace, limits: SearchLimits): SearchResult {
  return new Search(space, limits).run();
}

/** The number of attempted moves between two checks of the deadline. A model can be slow. */
const attemptsPerClockCheck = 16;

class Search {
  readonly #space: SearchSpace;
  readonly #limits: SearchLimits;
  readonly #placed: PlacedSet;
  readonly #deadEnds: Set<string> = new Set();
  // The search stack as parallel arrays. Each level has the placed operation, the state after it,
  // the candidate moves from that state, and the index of the next move to try.
  readonly #order: number[] = [];
  readonly #states: number[] = [];
  readonly #moves: (readonly number[])[] = [];
  readonly #nexts: number[] = [];
  /** For each level, whether `fallbackMoves` has yet to be consulted. */
  readonly #hasFallbackMoves: boolean[] = [];
  /** The number of stack levels that still have an untried move. */
  #alternatives = 0;
  #requiredLeft: number;
  /** The lowest `#requiredLeft` so far, which marks the best partial linearization. */
  #requiredLeftMin: number;
  #isBestOnStack = true;
  #best: Int32Array = new Int32Array(0);
  #steps = 0;
  #attempts = 0;

  constructor(space: SearchSpace, limits: SearchLimits) {
    this.#space = space;
    this.#limits = limits;
    this.#placed = new PlacedSet(space.count, space.required);
    this.#requiredLeft = space.required;
    this.#requiredLeftMin = space.required;
  }

  run(): SearchResult {
    try {
      return this.#explore();
    } catch (error) {
      // A Map or a Set holds at most 2^24 entries, however much memory is left.
      const isFull = error instanceof RangeError && /maximum size exceeded/.test(error.message);
      if (!isFull) throw error;
      return this.#end('unknown', 'memory');
    }
  }

  #explore(): SearchResult {
    this.#enter(this.#space.initial);
    while (this.#requiredLeft > 0) {
      const exhausted = this.#exhausted();
      if (exhausted !== undefined) return this.#end('unknown', exhausted);
      if (this.#advance()) continue;
      const isHopeless = this.#space.isHopeless?.(this.#states.at(-1) as number);
      if (isHopeless || !this.#backtrack()) return this.#end('illegal');
    }
    return this.#end('linearizable');
  }

  /** Tries the next move at the top of the stack. Returns false if no move is left. */
  #advance(): boolean {
    const top = this.#states.length - 1;
    let moves = this.#moves[top] as readonly number[];
    let at = this.#nexts[top] as number;
    if (at === moves.length && this.#hasFallbackMoves[top]) {
      moves = this.#space.fallbackMoves?.(this.#states[top] as number) ?? [];
      at = 0;
      this.#moves[top] = moves;
      this.#hasFallbackMoves[top] = false;
    }
    const operation = moves[at];
    if (operation === undefined) return false;
    this.#nexts[top] = at + 1;
    if (at === 0 && moves.length > 1) this.#alternatives += 1;
    if (at + 1 === moves.length && moves.length > 1) this.#alternatives -= 1;
    const state = this.#space.step(this.#states[top] as number, operation);
    if (state === -1) return true;
    this.#steps += 1;
    this.#placed.add(operation);
    if (this.#deadEnds.size > 0 && this.#deadEnds.has(this.#placed.keyWith(state))) {
      this.#placed.remove(operation);
      return true;
    }
    this.#order.push(operation);
    this.#space.lift(operation);
    if (operation < this.#space.required) this.#requiredLeft -= 1;
    if (this.#requiredLeft < this.#requiredLeftMin) {
      this.#requiredLeftMin = this.#requiredLeft;
      this.#isBestOnStack = true;
    }
    this.#enter(state);
    return true;
  }

  /** Backtracks by removing the last placed operation. Returns false if there is none. */
  #backtrack(): boolean {
    this.#keepBest();
    const state = this.#states.pop() as number;
    this.#moves.pop();
    this.#nexts.pop();
    this.#hasFallbackMoves.pop();
    const operation = this.#order.pop();
    if (operation === undefined) return false;
    // Cache the dead end only if untried moves remain, since otherwise it cannot be reached again.
    if (this.#alternatives > 0 || this.#space.fallbackMoves)
      this.#deadEnds.add(this.#placed.keyWith(state));
    this.#space.unlift(operation);
    this.#placed.remove(operation);
    if (operation < this.#space.required) this.#requiredLeft += 1;
    return true;
  }

  #enter(state: number): void {
    this.#states.push(state);
    this.#moves.push(this.#requiredLeft > 0 ? this.#space.moves(state) : []);
    this.#nexts.push(0);
    this.#hasFallbackMoves.push(this.#space.fallbackMoves !== undefined);
  }

  #exhausted(): Exhausted | undefined {
    const { clock, deadlineMs, cacheMax, stepsMax, isMemoryFull } = this.#limits;
    if (this.#steps >= stepsMax) return 'steps';
    if (this.#deadEnds.size >= cacheMax || isMemoryFull?.()) return 'memory';
    const isDue = this.#attempts % attemptsPerClockCheck === 0;
    this.#attempts += 1;
    return isDue && clock.nowMs() >= deadlineMs ? 'time' : undefined;
  }

  #keepBest(): void {
    if (this.#isBestOnStack) this.#best = Int32Array.from(this.#order);
    this.#isBestOnStack = false;
  }

  #end(verdict: Verdict, exhausted?: Exhausted): SearchResult {
    this.#keepBest();
    return { verdict, exhausted, order: this.#best };
  }
}
