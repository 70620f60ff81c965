/**
 * Prepares the history of a whole store for the linearizability search, by extracting the order
 * that its revisions reveal.
 *
 * The history is first translated into *acts*, atomic actions with numbered keys and values
 * (`store-acts.ts`). A response that reports a revision fixes its act's place in a sequence of
 * *marks*, sorted by revision:
 *
 *     revision    2         3         4              5         6
 *     mark        set x 1   (empty)   delete y       set x 3   get of revision 6
 *                           ^ a watch saw "z: 7", but no write reported this revision
 *
 * A revision that only a watch has seen gets an *empty mark*, which a write of unknown outcome must
 * fill. Each mark also lists the watch responses that cover its revision (`observations`).
 */
import { type Positions, positionsOf } from '../entry-list.ts';
import type { Nanoseconds } from '../event.ts';
import { compareTimes, type Operation } from '../operation.ts';
import type { ValueTable } from '../values.ts';
import { certainlyWrites, type KeyNumbers, type KnownEntry, type Step } from './steps.ts';
import { type Act, Translation } from './store-acts.ts';

/** One position in the revision order. */
export interface Mark {
  readonly revision: number;
  /** The index of the act that created or read this revision, or `noAct` for an empty mark. */
  readonly act: number;
  /** The watch responses that cover this revision, including those that saw no change in it. */
  readonly observations: WatchObservation[];
}

const noAct = -1;

export function isEmptyMark({ act }: Mark): boolean {
  return act === noAct;
}

/**
 * One watch response. It proves that, after revision `since` and up to `revision`, the keys in
 * `span` changed only at `revision`.
 */
export interface WatchObservation {
  readonly span: KeyNumbers;
  readonly since: number;
  readonly revision: number;
  /** The reported changes, in write order. */
  readonly entries: readonly KnownEntry[];
  readonly operation: Operation;
}

/**
 * The input of the search. The inherited `calls` and `returns` give the position of each act's
 * invocation and return in time order.
 */
export interface StoreProblem extends Positions {
  /**
   * The first `required` acts must take effect, and the rest may. Each group is in invocation
   * order.
   */
  readonly acts: readonly Act[];
  readonly required: number;
  /** Sorted by revision. The act that created a revision comes before those that read it. */
  readonly marks: readonly Mark[];
  /** The name for each key number. The first `keys` names are real keys, and the rest are locks. */
  readonly names: readonly string[];
  readonly keys: number;
  readonly values: ValueTable;
}

export function storeProblem(operations: readonly Operation[]): StoreProblem {
  const translation = new Translation(operations);
  const { names, values, keys } = translation;
  const writers = translation.acts
    .filter((act) => act.revision !== undefined && mayWrite(act))
    .sort((a, b) => (a.revision as number) - (b.revision as number));
  const observations = translation.acts.flatMap(({ operation }): WatchObservation[] => {
    const { revision, entries = [] } = operation.completion ?? {};
    if (operation.op !== 'watch' || revision === undefined) return [];
    const span = keys.spanOf(operation.invocation.range ?? {});
    const since = operation.invocation.since ?? startOf(operation, writers);
    return [{ span, since, revision, entries: translation.known(entries), operation }];
  });
  const watches = new Map(observations.map((observation) => [observation.operation, observation]));
  const calls = earliestInvocations(writers);
  const acts = translation.acts
    .map((act): Act => {
      const { since, revision } = watches.get(act.operation) ?? {};
      const steps: readonly Step[] =
        since === undefined || revision === undefined
          ? act.steps
          : [{ kind: 'watch', since, revision }];
      return { ...act, steps, invokedAt: act.isPast ? calls(act) : act.invokedAt };
    })
    .sort(
      (a, b) =>
        Number(a.isOptional) - Number(b.isOptional) || compareTimes(a.invokedAt, b.invokedAt),
    );
  return {
    ...positionsOf(acts),
    acts,
    required: acts.filter(({ isOptional }) => !isOptional).length,
    marks: marksOf(acts, observations),
    names,
    keys: keys.keys.length,
    values,
  };
}

/** Whether an act may have changed anything, judging by its result. */
export function mayWrite({ steps }: Pick<Act, 'steps'>): boolean {
  return steps.some(
    (step) =>
      ['set', 'increment', 'revoke'].includes(step.kind) ||
      (step.kind === 'delete' && step.seen !== false && step.seen !== 0),
  );
}

/**
 * Infers `since` for a watch that was opened without one. Such a watch must report every write
 * invoked after it, and may also start with an earlier change.
 */
function startOf({ invokedAt, completion }: Operation, writers: readonly Act[]): number {
  const next = writers.find((act) => certainlyWrites(act) && act.invokedAt > invokedAt)?.revision;
  return Math.min(completion?.revision ?? 0, next ?? Number.POSITIVE_INFINITY) - 1;
}

/**
 * Returns a function that backdates the invocation of an act which reports on a past revision, so
 * that it can be placed at that revision. The new time is the earliest at which the revision can
 * have existed: when all writes up to it had been invoked. `writers` is sorted by revision.
 */
function earliestInvocations(writers: readonly Act[]): (act: Act) => Nanoseconds {
  const latest: Nanoseconds[] = [];
  for (const { invokedAt } of writers) {
    const before = latest.at(-1) ?? invokedAt;
    latest.push(compareTimes(before, invokedAt) > 0 ? before : invokedAt);
  }
  return ({ revision = 0, invokedAt }) => {
    const call = latest[firstFrom(writers, revision + 1) - 1] ?? Number.NEGATIVE_INFINITY;
    return compareTimes(call, invokedAt) < 0 ? call : invokedAt;
  };
}

/** Builds the sorted marks, and attaches each watch response to the marks that it covers. */
function marksOf(acts: readonly Act[], observations: readonly WatchObservation[]): Mark[] {
  const marks: Mark[] = [];
  const taken = new Set<number>();
  for (const [act, { revision, ...rest }] of acts.entries()) {
    if (revision === undefined) continue;
    marks.push({ revision, act, observations: [] });
    if (mayWrite(rest)) taken.add(revision);
  }
  for (const { revision } of observations) {
    if (!taken.has(revision)) marks.push({ revision, act: noAct, observations: [] });
    taken.add(revision);
  }
  const readRank = ({ act }: Mark): number => (act === noAct || mayWrite(acts[act] as Act) ? 0 : 1);
  marks.sort((a, b) => a.revision - b.revision || readRank(a) - readRank(b) || a.act - b.act);
  for (const observation of observations) {
    let at = firstFrom(marks, observation.since + 1);
    for (let mark = marks[at]; mark && mark.revision <= observation.revision; mark = marks[++at]) {
      mark.observations.push(observation);
    }
  }
  return marks;
}

/** Binary search for the index of the first item whose revision is at least `from`. */
function firstFrom(
  places: readonly { readonly revision?: number | undefined }[],
  from: number,
): number {
  let [low, high] = [0, places.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((places[middle]?.revision ?? 0) >= from) high = middle;
    else low = middle + 1;
  }
  return low;
}
