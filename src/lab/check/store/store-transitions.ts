/**
 * The state machine that the whole-store linearizability search explores. Given a state and an act
 * (an atomic action from the history), `next` returns the state after the act, or `impossible`.
 * Real-time order is not its concern: `StoreSpace` offers only acts that may come next in time.
 *
 * A linearization visits the marks (`store-problem.ts`) in order. An act can be placed in four
 * ways, each of which has a method here:
 *
 * 1. An act that reported a revision goes at its own mark.
 * 2. A write that reported none can fill an empty mark, if it does what the watches saw there.
 * 3. The expiries of several keys can fill one empty mark together, as happens on etcd. This is
 *    allowed only for keys that watches saw, because otherwise every subset of the due keys would
 *    have to be tried.
 * 4. Any act that reported no revision can go in the gap before the next mark, unless it changes a
 *    key that a watch covered there.
 */
import { RevisionOrder } from './revision-order.ts';
import { includes } from './steps.ts';
import type { Act } from './store-acts.ts';
import { type Performed, type RevisionRange, StoreModel } from './store-model.ts';
import {
  isEmptyMark,
  type Mark,
  type StoreProblem,
  type WatchObservation,
} from './store-problem.ts';

/** The store after some acts were placed, and how far those acts got through the marks. */
export interface StoreState {
  /** The keys and their values, as `StoreModel` numbers them. */
  readonly contents: number;
  /** The index of the first mark that is not filled. All marks before it are. */
  readonly nextMark: number;
  /** The newest revision that a write created at a mark, or 0. No other write can have it. */
  readonly createdRevision: number;
  /** The number of writes in the gap before `nextMark`. Each uses up one revision of the gap. */
  readonly gapWrites: number;
  /**
   * How many of the keys that changed at `nextMark` have expired so far, in ascending order. Always
   * less than the number of those keys. Unless it is 0, only the next key's expiry can follow.
   */
  readonly expiredKeys: number;
}

/** What `next` returns instead of a state id if the act cannot follow the state. */
export const impossible = -1;

/** The search needs states as small integers, so each distinct state gets an id, from 0. */
export class StoreTransitions {
  readonly initial: number;
  readonly model: StoreModel;
  readonly order: RevisionOrder;
  readonly #problem: StoreProblem;
  readonly #states: StoreState[] = [];
  /** The inverse of `#states`, by the fields of a state joined into a string. */
  readonly #ids = new Map<string, number>();
  /** By mark index, the contents of the newest state that has this mark next. */
  readonly #contentsBefore: number[] = [];

  constructor(problem: StoreProblem) {
    this.#problem = problem;
    this.model = new StoreModel(problem.names, problem.values);
    this.order = new RevisionOrder(problem);
    this.initial = this.#idOf({
      contents: this.model.empty,
      nextMark: 0,
      createdRevision: 0,
      gapWrites: 0,
      expiredKeys: 0,
    });
  }

  stateOf(stateId: number): StoreState {
    return this.#states[stateId] as StoreState;
  }

  /**
   * Returns the contents of the store before a mark that the search has reached. They are the same
   * in every order of the acts only up to `RevisionOrder.lastFullyWatchedMark`.
   */
  contentsBefore(markIndex: number): number {
    return this.#contentsBefore[markIndex] ?? this.model.empty;
  }

  /** Returns the id of the state after an act, or `impossible`. */
  next(stateId: number, actIndex: number): number {
    const after = this.#place(this.stateOf(stateId), actIndex);
    return after === undefined ? impossible : this.#idOf(after);
  }

  /** Whether a watch response agrees with a write that has this effect at `revision`. */
  agreesWith(observation: WatchObservation, revision: number, effect: Performed): boolean {
    const expected = effect.changed.filter((key) => includes(observation.span, key));
    const reported = observation.revision === revision ? observation.entries : [];
    return (
      expected.length === reported.length &&
      reported.every(
        (entry, at) => entry.key === expected[at] && this.model.matches(effect.contents, entry),
      )
    );
  }

  /** Returns the state after the first of the four ways to place the act that works. */
  #place(state: StoreState, actIndex: number): StoreState | undefined {
    const act = this.#problem.acts[actIndex] as Act;
    const mark = this.#problem.marks[state.nextMark];
    const isAtEmptyMark = mark !== undefined && isEmptyMark(mark);
    const afterExpiry = isAtEmptyMark && act.isExpiry && this.#expireAtEmptyMark(state, act, mark);
    if (afterExpiry) return afterExpiry;
    if (state.expiredKeys > 0) return undefined;
    if (act.revision !== undefined) {
      return mark?.act === actIndex ? this.#placeAtOwnMark(state, act, mark) : undefined;
    }
    const afterFilling = isAtEmptyMark && this.#fillEmptyMark(state, act, mark);
    return afterFilling || this.#placeInGap(state, act);
  }

  #placeAtOwnMark(state: StoreState, act: Act, mark: Mark): StoreState | undefined {
    const effect = this.model.perform(state.contents, act.steps, exactly(mark.revision));
    return effect && this.#passMark(state, mark, effect);
  }

  #fillEmptyMark(state: StoreState, act: Act, mark: Mark): StoreState | undefined {
    if (act.endsAt !== undefined && act.endsAt !== mark.revision) return undefined;
    const effect = this.model.perform(state.contents, act.steps, exactly(mark.revision));
    return effect?.changed.length ? this.#passMark(state, mark, effect) : undefined;
  }

  /** Expires the next of the keys that changed at the mark. The last one fills the mark. */
  #expireAtEmptyMark(state: StoreState, act: Act, mark: Mark): StoreState | undefined {
    const keys = this.order.keysChangedAt(state.nextMark);
    const key = keys[state.expiredKeys];
    const effect = this.model.perform(state.contents, act.steps, exactly(mark.revision));
    if (key === undefined || !effect?.changed.includes(key)) return undefined;
    const { contents } = effect;
    const expiredKeys = state.expiredKeys + 1;
    if (expiredKeys < keys.length) return { ...state, contents, expiredKeys };
    return this.#passMark(state, mark, { contents, changed: keys });
  }

  #placeInGap(state: StoreState, { steps, endsAt, isOptional }: Act): StoreState | undefined {
    const gap = this.order.revisionsInGap(state.nextMark);
    const effect = this.model.perform(state.contents, steps, gap);
    if (effect === undefined) return undefined;
    const { contents } = effect;
    // The numbers from `problem.keys` on stand for locks, which change without a revision.
    const changedKeys = effect.changed.filter((key) => key < this.#problem.keys);
    const isWrite = changedKeys.length > 0;
    const endsAtMin = isWrite ? gap.from : gap.from - 1;
    if (endsAt !== undefined && (endsAt < endsAtMin || endsAt > gap.to)) return undefined;
    // An optional act that writes no key is better left out.
    if (!isWrite) return isOptional ? undefined : { ...state, contents };
    const isGapFull = gap.from + state.gapWrites > gap.to;
    const isWatched = (key: number): boolean =>
      this.order.isGapWatched(state.nextMark, { first: key, end: key + 1 });
    if (isGapFull || changedKeys.some(isWatched)) return undefined;
    return { ...state, contents, gapWrites: state.gapWrites + 1 };
  }

  /** Returns the state after an act with this effect has created or read the mark's revision. */
  #passMark(state: StoreState, mark: Mark, effect: Performed): StoreState | undefined {
    const { revision, observations } = mark;
    const isWrite = effect.changed.length > 0;
    if (isWrite) {
      if (state.createdRevision === revision) return undefined;
      if (!observations.every((one) => this.agreesWith(one, revision, effect))) return undefined;
    }
    return {
      contents: effect.contents,
      nextMark: state.nextMark + 1,
      createdRevision: isWrite ? revision : state.createdRevision,
      gapWrites: 0,
      expiredKeys: 0,
    };
  }

  #idOf(state: StoreState): number {
    const { contents, nextMark, createdRevision, gapWrites, expiredKeys } = state;
    const text = `${contents} ${nextMark} ${createdRevision} ${gapWrites} ${expiredKeys}`;
    const known = this.#ids.get(text);
    if (known !== undefined) return known;
    const stateId = this.#states.length;
    this.#ids.set(text, stateId);
    this.#states.push(state);
    if (expiredKeys === 0) this.#contentsBefore[nextMark] = contents;
    return stateId;
  }
}

export function exactly(revision: number): RevisionRange {
  return { from: revision, to: revision };
}
