/**
 * The history of a whole store in numbers, with the order that its revisions give away.
 *
 *     revision    2         3         4              5         6
 *     mark        set x 1   (empty)   delete y       set x 3   get of revision 6
 *                           ^ a watch saw "z: 7", but nobody was told to have written it
 *
 * Answers name their revision, so these acts have their place in a row of marks. A revision that
 * only others have seen is an empty mark: a write of unknown outcome has to take it.
 */
import { type Positions, positionsOf } from '../entry-list.js';
import type { Nanoseconds } from '../event.js';
import { compare, type Operation } from '../operation.js';
import type { Values } from '../values.js';
import { type Act, Translation } from './store-acts.js';
import { type KeyNumbers, type KnownEntry, type Step, surelyWrites } from './store-model.js';

/** One place in the order of revisions. */
export interface Mark {
  readonly revision: number;
  /** The act that took the revision or saw it; -1 for an empty mark. */
  readonly act: number;
  /** What others have seen of the changes here. */
  readonly sights: SeenChanges[];
}

/**
 * Somebody has seen all changes of some keys after revision `since` and up to `revision`: there
 * were some at `revision` only.
 */
export interface SeenChanges {
  readonly span: KeyNumbers;
  readonly since: number;
  readonly revision: number;
  /** In the order of the writes. */
  readonly entries: readonly KnownEntry[];
  readonly operation: Operation;
}

export interface StoreProblem extends Positions {
  /** First those that have to take effect, then those that may; each by invocation. */
  readonly acts: readonly Act[];
  readonly required: number;
  /** By revision; the act that took a revision comes before those that saw it. */
  readonly marks: readonly Mark[];
  /** What the numbers of keys stand for: `keys` of them, and then the locks. */
  readonly names: readonly string[];
  readonly keys: number;
  readonly values: Values;
}

export function storeProblem(operations: readonly Operation[]): StoreProblem {
  const translation = new Translation(operations);
  const { names, values, keys } = translation;
  const writers = translation.acts
    .filter((act) => act.revision !== undefined && mayWrite(act))
    .sort((a, b) => (a.revision as number) - (b.revision as number));
  const sights = translation.acts.flatMap(({ operation }): SeenChanges[] => {
    const { revision, entries = [] } = operation.completion ?? {};
    if (operation.op !== 'watch' || revision === undefined) return [];
    const span = keys.spanOf(operation.invocation.range ?? {});
    const since = operation.invocation.since ?? startOf(operation, writers);
    return [{ span, since, revision, entries: translation.known(entries), operation }];
  });
  const watches = new Map(sights.map((sight) => [sight.operation, sight]));
  const calls = earliestCalls(writers);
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
      (a, b) => Number(a.isOptional) - Number(b.isOptional) || compare(a.invokedAt, b.invokedAt),
    );
  return {
    ...positionsOf(acts),
    acts,
    required: acts.filter(({ isOptional }) => !isOptional).length,
    marks: marksOf(acts, sights),
    names,
    keys: keys.keys.length,
    values,
  };
}

/** Whether an act can change anything, going by what it returned. */
export function mayWrite({ steps }: Pick<Act, 'steps'>): boolean {
  return steps.some(
    (step) =>
      ['set', 'increment', 'revoke'].includes(step.kind) ||
      (step.kind === 'delete' && step.seen !== false && step.seen !== 0),
  );
}

/**
 * The revision after which a watch has to report, if it was asked for everything from now on. It
 * may also begin with an earlier change.
 */
function startOf({ invokedAt, completion }: Operation, writers: readonly Act[]): number {
  const next = writers.find((act) => surelyWrites(act) && act.invokedAt > invokedAt)?.revision;
  return Math.min(completion?.revision ?? 0, next ?? Number.POSITIVE_INFINITY) - 1;
}

/**
 * When a revision that somebody looked back at can have come first: not before the writes up to
 * there had begun. So such an act does not have to wait for its own invocation.
 */
function earliestCalls(writers: readonly Act[]): (act: Act) => Nanoseconds {
  const latest: Nanoseconds[] = [];
  for (const { invokedAt } of writers) {
    const before = latest.at(-1) ?? invokedAt;
    latest.push(compare(before, invokedAt) > 0 ? before : invokedAt);
  }
  return ({ revision = 0, invokedAt }) => {
    const call = latest[firstFrom(writers, revision + 1) - 1] ?? Number.NEGATIVE_INFINITY;
    return compare(call, invokedAt) < 0 ? call : invokedAt;
  };
}

/** All places in the order of revisions, each with what was seen of it. */
function marksOf(acts: readonly Act[], sights: readonly SeenChanges[]): Mark[] {
  const marks: Mark[] = [];
  const taken = new Set<number>();
  for (const [act, { revision, ...rest }] of acts.entries()) {
    if (revision === undefined) continue;
    marks.push({ revision, act, sights: [] });
    if (mayWrite(rest)) taken.add(revision);
  }
  for (const { revision } of sights) {
    if (!taken.has(revision)) marks.push({ revision, act: -1, sights: [] });
    taken.add(revision);
  }
  const isLook = ({ act }: Mark): number => (act === -1 || mayWrite(acts[act] as Act) ? 0 : 1);
  marks.sort((a, b) => a.revision - b.revision || isLook(a) - isLook(b) || a.act - b.act);
  for (const sight of sights) {
    let at = firstFrom(marks, sight.since + 1);
    for (let mark = marks[at]; mark && mark.revision <= sight.revision; mark = marks[++at]) {
      mark.sights.push(sight);
    }
  }
  return marks;
}

/** The first place with this revision or a later one. */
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
