/**
 * Tells the linearizability search (`search.ts`) which acts to try next in the history of a whole
 * store, and when to give up. An _act_ is an atomic action from the history (`store-acts.ts`). To
 * _place_ an act is to append it to the order that the search is building.
 *
 * The search uses a `StoreSpace` like this:
 *
 * 1. It asks for the `moves` of a state, which are the required acts that can follow it. If they
 *    all lead to dead ends, it asks for the `fallbackMoves`, which are the optional ones.
 * 2. For each move, it calls `step` to get the next state, and `lift` to place the act. It calls
 *    `unlift` when it backtracks.
 * 3. At a dead end, it asks `isHopeless` whether backtracking could help.
 *
 * An act can follow a state if real time allows it (`EntryList`), and if it _fits_: the store can
 * have given its result in that state (`StoreTransitions`). Most responses report a revision, which
 * fixes their act at a _mark_ in revision order (`store-problem.ts`), so few acts usually fit.
 */

import { EntryList, never } from '../entry-list.ts';
import type { SearchSpace } from '../search.ts';
import { OptionalActs } from './optional-acts.ts';
import { dependsOnTtl } from './steps.ts';
import type { Act } from './store-acts.ts';
import { isEmptyMark, mayWrite, type StoreProblem } from './store-problem.ts';
import { impossible, StoreTransitions } from './store-transitions.ts';

const noState = -1;

/** An `act` is an index into `StoreProblem.acts`, and a `state` an id from `StoreTransitions`. */
export class StoreSpace implements SearchSpace {
  readonly count: number;
  readonly required: number;
  readonly initial: number;
  readonly transitions: StoreTransitions;
  readonly #problem: StoreProblem;
  readonly #optional: OptionalActs;
  /** By act, whether it leaves all keys as they are: it only reads, locks or unlocks. */
  readonly #writesNoKey: readonly boolean[];
  /**
   * Exactly the required acts that are not placed. After `gather`, its `open` acts are those that
   * real time allows next.
   */
  readonly #unplaced: EntryList;
  /** By act, 1 if it is optional and placed. */
  readonly #isOptionalPlaced: Uint8Array;
  /** A cache for `step`: `act` leads from the state `from[act]` to `to[act]`. */
  readonly #lastStep: { readonly from: Int32Array; readonly to: Int32Array };

  constructor(problem: StoreProblem) {
    const { acts, required } = problem;
    this.count = acts.length;
    this.required = required;
    this.transitions = new StoreTransitions(problem);
    this.initial = this.transitions.initial;
    this.#problem = problem;
    this.#optional = new OptionalActs(acts, this.transitions.order);
    this.#writesNoKey = acts.map(
      (act) => !mayWrite(act) || act.operation.op === 'lock' || act.operation.op === 'unlock',
    );
    this.#unplaced = new EntryList(problem, required);
    this.#isOptionalPlaced = new Uint8Array(acts.length);
    this.#lastStep = {
      from: new Int32Array(acts.length).fill(noState),
      to: new Int32Array(acts.length),
    };
  }

  step(state: number, act: number): number {
    const { from, to } = this.#lastStep;
    if (from[act] !== state) {
      to[act] = this.transitions.next(state, act);
      from[act] = state;
    }
    return to[act] as number;
  }

  lift(act: number): void {
    if (act < this.required) this.#unplaced.lift(act);
    else this.#isOptionalPlaced[act] = 1;
  }

  unlift(act: number): void {
    if (act < this.required) this.#unplaced.unlift(act);
    else this.#isOptionalPlaced[act] = 0;
  }

  moves(state: number): readonly number[] {
    this.#unplaced.gather();
    const harmless = this.#findHarmlessMove(state);
    if (harmless !== undefined) return [harmless];
    return this.#unplaced.open.filter((act) => this.#fits(state, act));
  }

  /** Returns the optional acts that can follow, starting with those that unblock a required act. */
  fallbackMoves(state: number): readonly number[] {
    const firstReturn = this.#unplaced.gather();
    if (this.#findHarmlessMove(state) !== undefined) return [];
    const moves = this.#optionalMoves(state, firstReturn);
    const blocked = this.#unplaced.open.filter((act) => !this.#fits(state, act));
    const byUnblocking = Map.groupBy(moves, (act) => {
      const after = this.step(state, act);
      return blocked.some((other) => this.transitions.next(after, other) !== impossible);
    });
    return [...(byUnblocking.get(true) ?? []), ...(byUnblocking.get(false) ?? [])];
  }

  /**
   * Whether a dead end proves the history illegal, so that backtracking is pointless.
   *
   * While watches have seen every change, the store's contents are certain regardless of the order
   * of acts, so an act that does not fit now would not fit in any other order. TTLs are the
   * exception, because one `expire` looks like another to a watch.
   */
  isHopeless(state: number): boolean {
    const { marks, calls } = this.#problem;
    const { nextMark } = this.transitions.stateOf(state);
    if (nextMark > this.transitions.order.lastFullyWatchedMark) return false;
    const mark = marks[nextMark];
    const firstReturn = this.#unplaced.gather();
    if (mark === undefined || isEmptyMark(mark) || firstReturn === never) return false;
    // The act that returned first must be placed before any act that was invoked later.
    const urgent = this.#unplaced.operationAt(firstReturn);
    if (this.#fits(state, urgent)) return false;
    if ((calls[mark.act] as number) < firstReturn) {
      // Real time allows the next mark's act, which might unblock the urgent one.
      return !this.#actOf(mark.act).steps.some(dependsOnTtl) && !this.#fits(state, mark.act);
    }
    const act = this.#actOf(urgent);
    if (act.steps.some(dependsOnTtl)) return false;
    if (act.revision !== undefined) return true;
    return !mayWrite(act) && !this.#fitsAtEarlierMark(urgent, nextMark);
  }

  /**
   * Finds an act that fits and changes no key. Placing it at once cannot prevent another act, so
   * the search need not try any alternative. Call `gather` first.
   */
  #findHarmlessMove(state: number): number | undefined {
    const { nextMark } = this.transitions.stateOf(state);
    const current = this.#problem.marks[nextMark - 1]?.revision;
    return this.#unplaced.open.find((act) => {
      const { revision, endsAt } = this.#actOf(act);
      // Another write has created the revision at which this delete ended, so it deleted nothing.
      const deletedNothing = endsAt !== undefined && endsAt === current;
      // A read of a later revision has to wait for the write that creates that revision.
      const isCurrent = revision === undefined || revision === current;
      return (deletedNothing || (this.#writesNoKey[act] && isCurrent)) && this.#fits(state, act);
    });
  }

  /**
   * Returns the unplaced optional acts that fit and were invoked before the position `firstReturn`.
   * Acts with the same steps are interchangeable, so only the first of them is returned.
   */
  #optionalMoves(state: number, firstReturn: number): number[] {
    const { calls } = this.#problem;
    const signatures = new Set<string>();
    return this.#optional.candidatesIn(this.transitions.stateOf(state)).filter((act) => {
      if (this.#isOptionalPlaced[act] === 1 || (calls[act] as number) >= firstReturn) return false;
      const signature = this.#optional.signatureOf(act);
      if (signatures.has(signature)) return false;
      signatures.add(signature);
      return this.#fits(state, act);
    });
  }

  /**
   * Whether a read matches the contents before the mark `lastMark` or before an earlier one. The
   * read cannot move back past an act that returned before the read was invoked.
   */
  #fitsAtEarlierMark(read: number, lastMark: number): boolean {
    const { marks, calls, returns } = this.#problem;
    const { model, order } = this.transitions;
    const { steps } = this.#actOf(read);
    for (let index = lastMark; index >= 0; index -= 1) {
      const contents = this.transitions.contentsBefore(index);
      if (model.perform(contents, steps, order.revisionsInGap(index))) return true;
      const previous = marks[index - 1];
      if (previous === undefined || isEmptyMark(previous)) continue;
      if ((returns[previous.act] as number) < (calls[read] as number)) return false;
    }
    return false;
  }

  #fits(state: number, act: number): boolean {
    return this.step(state, act) !== impossible;
  }

  #actOf(act: number): Act {
    return this.#problem.acts[act] as Act;
  }
}
