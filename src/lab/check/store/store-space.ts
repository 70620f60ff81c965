/**
 * The search space of the whole-store linearizability check. It decides which *act* (an atomic
 * action from the history) may take effect next, and computes the resulting state with
 * `StoreModel`.
 *
 * Most responses report a revision, which pins their act to a *mark* in a sequence sorted by
 * revision (`store-problem.ts`). An *empty mark* is a revision that only a watch has seen. The
 * marks reveal most of the order, so little is left to search:
 *
 * 1. A read-only act goes first as soon as its result matches, because it changes nothing.
 * 2. Among the acts with a known revision, only the one at the next mark may follow.
 * 3. An empty mark is filled by a write without a known revision whose effect matches what the
 *    watches saw there.
 * 4. Other writes without a known revision may happen at any time, except where a watch covered
 *    their keys and saw no change.
 * 5. Several keys may expire in one revision, as on etcd, but only if watches saw them. Otherwise
 *    every subset of the due keys would have to be tried.
 */

import { EntryList, never } from '../entry-list.ts';
import { fullLabelOf, locationOf } from '../label.ts';
import type { SearchSpace } from '../search.ts';
import {
  certainlyWrites,
  covers,
  dependsOnTtl,
  includes,
  type KeyNumbers,
  writtenKeys,
} from './steps.ts';
import type { Act } from './store-acts.ts';
import { type Performed, type RevisionRange, StoreModel } from './store-model.ts';
import { type Mark, mayWrite, type StoreProblem } from './store-problem.ts';

/** A search state. The search itself sees only its number (see `#numberOf`). */
interface State {
  readonly contents: number;
  /** The index of the next mark. */
  readonly next: number;
  /** The latest revision that a write created at its mark. */
  readonly taken: number;
  /** The number of writes without a known revision that were placed since the last mark. */
  readonly since: number;
  /**
   * How many of the keys seen at the next mark have expired (rule 5). While this is nonzero, only
   * the expiries of the remaining keys may follow.
   */
  readonly expired?: number;
}

/** The result of an act that does not fit a state. The same value is the `act` of an empty mark. */
const impossible = -1;

/** The revision of the first write. An empty store has revision 1. */
const firstRevision = 2;

export class StoreSpace implements SearchSpace {
  readonly count: number;
  readonly required: number;
  readonly initial: number;
  readonly #problem: StoreProblem;
  readonly #model: StoreModel;
  /**
   * The required acts that are not placed yet. Its `open` acts are those that may come next in
   * time.
   */
  readonly #list: EntryList;
  readonly #states: State[] = [];
  readonly #numbers = new Map<string, number>();
  /** By act, whether rule 1 applies: it is read-only, or is a lock or unlock. */
  readonly #isEager: readonly boolean[];
  readonly #isPlaced: Uint8Array;
  #firstReturn: number = never;
  /**
   * The optional acts, which may never have happened, in invocation order. The map below indexes
   * them by the keys that they may write.
   */
  readonly #optional: readonly number[];
  readonly #optionalByKey = new Map<number, number[]>();
  /** The steps of each optional act as JSON, used to recognize equivalent acts. */
  readonly #kinds: ReadonlyMap<number, string>;
  /** A key range that contains every key that an optional act may write. */
  readonly #optionalKeyRange: KeyNumbers;
  /** The last mark up to which watches have seen every change to every key, or -1. */
  readonly #lastFullyWatchedMark: number;
  /** For each empty mark, the keys that watches saw change there, in ascending order. */
  readonly #keysSeen: readonly (readonly number[])[];
  /** For each mark, the contents of the store before it. */
  readonly #contentsBefore: number[] = [];
  /** A cache for `step`: by act, the last state in which it was tried, and the result. */
  readonly #tried: Int32Array;
  readonly #results: Int32Array;

  constructor(problem: StoreProblem) {
    const { acts, required, names, values } = problem;
    this.#problem = problem;
    this.count = acts.length;
    this.required = required;
    this.#model = new StoreModel(names, values);
    this.#list = new EntryList(problem, required);
    this.#isEager = acts.map((act) => !mayWrite(act) || /lock$/.test(act.operation.op));
    this.#isPlaced = new Uint8Array(acts.length);
    this.#optional = acts.flatMap(({ isOptional }, act) => (isOptional ? act : []));
    this.#kinds = new Map(this.#optional.map((act) => [act, JSON.stringify(acts[act]?.steps)]));
    for (const act of this.#optional) {
      for (const key of writtenKeys(acts[act]?.steps ?? [])) {
        const others = this.#optionalByKey.get(key);
        if (others === undefined) this.#optionalByKey.set(key, [act]);
        else others.push(act);
      }
    }
    const keys = [...this.#optionalByKey.keys()].sort((a, b) => a - b);
    this.#optionalKeyRange = { first: keys[0] ?? 0, end: (keys.at(-1) ?? -1) + 1 };
    const all = { first: 0, end: problem.keys };
    const unseen = problem.marks.findIndex((_, next) => !this.#isWatched(next, all));
    this.#lastFullyWatchedMark = unseen < 0 ? problem.marks.length - 1 : unseen - 1;
    this.#keysSeen = problem.marks.map((mark) => (mark.act === impossible ? keysSeenAt(mark) : []));
    this.#tried = new Int32Array(acts.length).fill(-1);
    this.#results = new Int32Array(acts.length);
    this.initial = this.#numberOf({
      contents: this.#model.empty,
      next: 0,
      taken: 0,
      since: 0,
    });
  }

  step(state: number, act: number): number {
    if (this.#tried[act] !== state) {
      this.#results[act] = this.#try(state, act);
      this.#tried[act] = state;
    }
    return this.#results[act] as number;
  }

  /** Called when the search has placed an act. `unlift` undoes this when it backtracks. */
  lift(act: number): void {
    this.#isPlaced[act] = 1;
    if (act < this.required) this.#list.lift(act);
  }

  unlift(act: number): void {
    this.#isPlaced[act] = 0;
    if (act < this.required) this.#list.unlift(act);
  }

  moves(state: number): readonly number[] {
    this.#firstReturn = this.#list.gather();
    const free = this.#eagerMove(state);
    return free === undefined ? this.#list.open.filter((act) => this.#fits(state, act)) : [free];
  }

  /**
   * Returns the optional writes that may have taken effect by now. Those that unblock a required
   * act come first.
   */
  fallbackMoves(state: number): readonly number[] {
    this.#firstReturn = this.#list.gather();
    if (this.#eagerMove(state) !== undefined) return [];
    const { calls } = this.#problem;
    const kinds = new Set<string | undefined>();
    const candidates = this.#optionalCandidates(this.#states[state] as State).filter((act) => {
      const isDue = this.#isPlaced[act] === 0 && (calls[act] as number) < this.#firstReturn;
      // Among equivalent acts, only the one that was invoked first is a candidate.
      if (!isDue || kinds.has(this.#kinds.get(act))) return false;
      kinds.add(this.#kinds.get(act));
      return this.#fits(state, act);
    });
    const stuck = this.#list.open.filter((act) => !this.#fits(state, act));
    const helps = (act: number): boolean => {
      const after = this.step(state, act);
      return stuck.some((other) => this.#try(after, other) !== impossible);
    };
    const groups = Map.groupBy(candidates, helps);
    return [...(groups.get(true) ?? []), ...(groups.get(false) ?? [])];
  }

  /**
   * Whether a dead end proves the history illegal, so that backtracking is pointless.
   *
   * While watches have seen every change, the store's contents are certain regardless of the order
   * of acts, so an act that does not fit now would not fit in any other order. TTLs are the
   * exception, because one `expire` looks like another to a watch.
   */
  isHopeless(state: number): boolean {
    const next = this.nextMark(state);
    const mark = this.#problem.marks[next];
    const firstReturn = this.#list.gather();
    if (next > this.#lastFullyWatchedMark || mark?.act === impossible || firstReturn === never)
      return false;
    const urgent = this.#list.operationAt(firstReturn);
    if (this.#fits(state, urgent)) return false;
    const isOpen = mark !== undefined && (this.#problem.calls[mark.act] as number) < firstReturn;
    const act = this.#problem.acts[isOpen ? mark.act : urgent] as Act;
    if (act.steps.some(dependsOnTtl)) return false;
    if (isOpen) return !this.#fits(state, mark.act);
    return act.revision !== undefined || (!mayWrite(act) && !this.#fitsEarlier(urgent, next));
  }

  /**
   * Whether a read-only act matches the contents before mark `next` or before an earlier mark. The
   * scan stops at a mark whose act returned before the read was invoked.
   */
  #fitsEarlier(act: number, next: number): boolean {
    const { acts, marks, calls, returns } = this.#problem;
    const { steps } = acts[act] as Act;
    for (let index = next; index >= 0; index -= 1) {
      const contents = this.#contentsBefore[index] ?? this.#model.empty;
      if (this.#model.perform(contents, steps, this.#unusedRevisionsBefore(index))) return true;
      const before = marks[index - 1]?.act ?? impossible;
      if (before !== impossible && (returns[before] as number) < (calls[act] as number)) break;
    }
    return false;
  }

  /** Returns the index of the next mark. */
  nextMark(state: number): number {
    return (this.#states[state] as State).next;
  }

  /** Explains in words why an act is impossible in the state with this number. */
  explainMismatch(number: number, act: number): string {
    const { marks, acts } = this.#problem;
    const { contents, next, taken } = this.#states[number] as State;
    const { steps, revision } = acts[act] as Act;
    const wrong = this.#model.explainMismatch(contents, steps);
    const words = (other: Act | undefined): string =>
      other === undefined ? '' : `'${fullLabelOf(other.operation)}' ${locationOf(other.operation)}`;
    if (wrong !== undefined) {
      const at = wrong.key === undefined ? 0 : this.#model.revisionOf(contents, wrong.key);
      const writer = marks.find((mark) => mark.revision === at && at > 0)?.act ?? impossible;
      return writer === impossible ? wrong.text : `${wrong.text}, after ${words(acts[writer])}`;
    }
    if (revision !== undefined && revision === taken) {
      const owner = marks.find((mark) => mark.revision === revision)?.act ?? impossible;
      return `revision ${revision} was already produced by ${words(acts[owner])}`;
    }
    const moment =
      revision === undefined ? this.#unusedRevisionsBefore(next) : { from: revision, to: revision };
    const effect = this.#model.perform(contents, steps, moment);
    const witness = marks[next]?.observations.find((observation) => {
      return (
        effect &&
        !this.#matchesWatches({ ...(marks[next] as Mark), observations: [observation] }, effect)
      );
    });
    if (witness === undefined) return 'no order of the operations explains its result';
    const { operation } = witness;
    return `'${fullLabelOf(operation)}' ${locationOf(operation)} observed a different change`;
  }

  /** Rule 1: finds an act that can be placed immediately, because it does not affect other acts. */
  #eagerMove(state: number): number | undefined {
    const last = this.#problem.marks[this.nextMark(state) - 1]?.revision;
    return this.#list.open.find((act) => {
      // A read saw its revision complete, so no write placed after it may create that revision.
      const { revision = last, endsAt } = this.#problem.acts[act] as Act;
      // Another write already created this delete's revision, so it deleted nothing.
      if (endsAt !== undefined && endsAt === last) return this.#fits(state, act);
      return this.#isEager[act] === true && revision === last && this.#fits(state, act);
    });
  }

  #fits(state: number, act: number): boolean {
    return this.step(state, act) !== impossible;
  }

  /** Returns the optional acts that are worth trying in a state. */
  #optionalCandidates({ next, expired = 0 }: State): readonly number[] {
    if (expired === 0 && !this.#isWatched(next, this.#optionalKeyRange)) return this.#optional;
    // Watches saw everything here, or a multi-key expiry is in progress. Either way, only a write
    // to the next key seen at an empty mark can follow.
    return this.#optionalByKey.get(this.#keysSeen[next]?.[expired] ?? impossible) ?? [];
  }

  /**
   * Returns the state after an act, or `impossible`. The cases, in order: an expiry at an empty
   * mark (rule 5), an act at its own mark (rule 2), a write that fills an empty mark (rule 3), and
   * an act between two marks (rule 4).
   */
  #try(number: number, act: number): number {
    const state = this.#states[number] as State;
    const { contents, next } = state;
    const { steps, revision, endsAt, isExpiry = false } = this.#problem.acts[act] as Act;
    const mark = this.#problem.marks[next];
    if (isExpiry && mark?.act === impossible) {
      const after = this.#expire(
        state,
        mark,
        this.#model.perform(contents, steps, revisionRangeOf(mark)),
      );
      if (after !== impossible) return after;
    }
    if (state.expired) return impossible;
    if (revision !== undefined) {
      if (mark?.act !== act) return impossible;
      return this.#passMark(
        state,
        mark,
        this.#model.perform(contents, steps, revisionRangeOf(mark)),
      );
    }
    if (mark?.act === impossible && (endsAt ?? mark.revision) === mark.revision) {
      const filling = this.#model.perform(contents, steps, revisionRangeOf(mark));
      const after = filling?.changed.length ? this.#passMark(state, mark, filling) : impossible;
      if (after !== impossible) return after;
    }
    const between = this.#unusedRevisionsBefore(next);
    const effect = this.#model.perform(contents, steps, between);
    if (effect === undefined) return impossible;
    const after = { ...state, contents: effect.contents };
    const changed = effect.changed.filter((key) => key < this.#problem.keys);
    const earliest = changed.length === 0 ? between.from - 1 : between.from;
    if (endsAt !== undefined && (endsAt < earliest || endsAt > between.to)) return impossible;
    if (changed.length === 0) return act < this.required ? this.#numberOf(after) : impossible;
    const isSeen = (key: number): boolean => this.#isWatched(next, { first: key, end: key + 1 });
    if (between.from + state.since > between.to || changed.some(isSeen)) return impossible;
    return this.#numberOf({ ...after, since: state.since + 1 });
  }

  /** Returns the state after `effect` expires the next of the keys seen at an empty mark. */
  #expire(state: State, mark: Mark, effect: Performed | undefined): number {
    const { next, expired = 0 } = state;
    const keys = this.#keysSeen[next] ?? [];
    if (!effect?.changed.includes(keys[expired] ?? impossible)) return impossible;
    const { contents } = effect;
    if (expired + 1 < keys.length)
      return this.#numberOf({ ...state, contents, expired: expired + 1 });
    return this.#passMark(state, mark, { contents, changed: keys });
  }

  /** Returns the range of revisions that are still unused before a mark. */
  #unusedRevisionsBefore(next: number): RevisionRange {
    const { acts, marks } = this.#problem;
    const { revision: before = firstRevision - 1 } = marks[next - 1] ?? {};
    const { revision: after = Number.POSITIVE_INFINITY, act = impossible } = marks[next] ?? {};
    const isTaken = act === impossible || certainlyWrites(acts[act] as Act);
    return { from: before + 1, to: isTaken ? after - 1 : after };
  }

  /** Returns the state after an act created or read the revision of a mark, or `impossible`. */
  #passMark({ next, taken }: State, mark: Mark, effect: Performed | undefined): number {
    if (effect === undefined) return impossible;
    const { contents, changed } = effect;
    const isWrite = changed.length > 0;
    if (
      isWrite &&
      (taken === mark.revision || !this.#matchesWatches(mark, { contents, changed }))
    ) {
      return impossible;
    }
    const last = isWrite ? mark.revision : taken;
    return this.#numberOf({ contents, next: next + 1, taken: last, since: 0 });
  }

  /** Whether these changes match every watch response that covers the mark. */
  #matchesWatches({ revision, observations }: Mark, { contents, changed }: Performed): boolean {
    return observations.every(({ span, revision: at, entries }) => {
      const seen = changed.filter((key) => includes(span, key));
      const reported = at === revision ? entries : [];
      return (
        seen.length === reported.length &&
        reported.every((entry, index) => {
          return entry.key === seen[index] && this.#model.matches(contents, entry);
        })
      );
    });
  }

  /**
   * Whether a watch covered this key range between the previous mark and the mark `next`, which
   * proves that none of its keys changed in between.
   */
  #isWatched(next: number, keys: KeyNumbers): boolean {
    const { marks } = this.#problem;
    const last = marks[next - 1]?.revision ?? firstRevision - 1;
    const observations = marks[next]?.observations ?? [];
    return observations.some(({ since, span }) => since <= last && covers(span, keys));
  }

  #numberOf(state: State): number {
    const { contents, next, taken, since, expired = 0 } = state;
    const text = `${contents} ${next} ${taken} ${since} ${expired}`;
    const known = this.#numbers.get(text);
    if (known !== undefined) return known;
    this.#numbers.set(text, this.#states.length);
    this.#states.push(state);
    if (expired === 0) this.#contentsBefore[next] = contents;
    return this.#states.length - 1;
  }
}

function keysSeenAt({ revision, observations }: Mark): number[] {
  const entries = observations.flatMap((observation) =>
    observation.revision === revision ? observation.entries : [],
  );
  return [...new Set(entries.map(({ key }) => key))].sort((a, b) => a - b);
}

function revisionRangeOf({ revision }: Mark): RevisionRange {
  return { from: revision, to: revision };
}
