/**
 * Explains in words why the history of a whole store is not linearizable. It starts from the
 * longest order of acts that the search found, and blames the act that could not follow it.
 */
import { stuckAfter } from '../entry-list.ts';
import { fullLabelOf, locationOf } from '../label.ts';
import type { Operation } from '../operation.ts';
import type { Act } from './store-acts.ts';
import type { Mark, StoreProblem } from './store-problem.ts';
import { exactly, type StoreState, type StoreTransitions } from './store-transitions.ts';

export interface Blame {
  readonly act: Act;
  readonly reason: string;
}

/** Where the search got stuck. */
interface DeadEnd {
  readonly problem: StoreProblem;
  readonly transitions: StoreTransitions;
  readonly state: StoreState;
}

/** Picks the act at which the partial linearization `order` gets stuck, and explains why. */
export function blame(
  problem: StoreProblem,
  transitions: StoreTransitions,
  order: Int32Array,
): Blame {
  const { acts, marks, required, calls, returns } = problem;
  const stateId = order.reduce((before, act) => transitions.next(before, act), transitions.initial);
  const deadEnd = { problem, transitions, state: transitions.stateOf(stateId) };
  const [urgent = 0] = stuckAfter(problem, required, order);
  const act = acts[urgent] as Act;
  const mark = marks[deadEnd.state.nextMark];
  if (act.revision === undefined || mark === undefined || mark.act === urgent) {
    return blameResult(deadEnd, act);
  }
  // The act that returns first is not next in revision order: an earlier revision is blocking it.
  const earlier = acts[mark.act];
  if (earlier === undefined) return blameWatch(acts, mark, act);
  const areConcurrent = (calls[mark.act] as number) < (returns[urgent] as number);
  if (areConcurrent) return blameResult(deadEnd, earlier);
  const times = `it has revision ${act.revision}, but completed before the start of ${nameOf(earlier)}`;
  return { act, reason: `${times}, which has revision ${earlier.revision}` };
}

/** Blames the watch that saw a change at an empty mark which no act can have made. */
function blameWatch(acts: readonly Act[], mark: Mark, fallback: Act): Blame {
  const observation = mark.observations.find(({ revision }) => revision === mark.revision);
  const keys = observation?.entries.map(({ seen }) => seen.key).join(', ');
  return {
    act: acts.find(({ operation }) => operation === observation?.operation) ?? fallback,
    reason: `no operation could have changed ${keys} at revision ${mark.revision}`,
  };
}

/** Blames an act that could come next in time, but whose result is impossible. */
function blameResult(deadEnd: DeadEnd, act: Act): Blame {
  const reason =
    explainWrongResult(deadEnd, act) ??
    explainRepeatedRevision(deadEnd, act) ??
    explainDisagreeingWatch(deadEnd, act) ??
    'no order of the operations explains its result';
  return { act, reason };
}

function explainWrongResult(deadEnd: DeadEnd, { steps }: Act): string | undefined {
  const { model } = deadEnd.transitions;
  const { contents } = deadEnd.state;
  const mismatch = model.explainMismatch(contents, steps);
  if (mismatch?.key === undefined) return mismatch?.text;
  const writtenAt = model.revisionOf(contents, mismatch.key);
  const writer = writtenAt > 0 ? firstActAt(deadEnd.problem, writtenAt) : undefined;
  return writer ? `${mismatch.text}, after ${nameOf(writer)}` : mismatch.text;
}

function explainRepeatedRevision(deadEnd: DeadEnd, { revision }: Act): string | undefined {
  if (revision !== deadEnd.state.createdRevision) return undefined;
  const creator = firstActAt(deadEnd.problem, revision);
  return `revision ${revision} was already produced by ${creator ? nameOf(creator) : ''}`;
}

function explainDisagreeingWatch(deadEnd: DeadEnd, { steps, revision }: Act): string | undefined {
  const { problem, transitions, state } = deadEnd;
  const mark = problem.marks[state.nextMark];
  const revisions =
    revision === undefined ? transitions.order.revisionsInGap(state.nextMark) : exactly(revision);
  const effect = transitions.model.perform(state.contents, steps, revisions);
  if (mark === undefined || effect === undefined) return undefined;
  const watch = mark.observations.find(
    (observation) => !transitions.agreesWith(observation, mark.revision, effect),
  );
  return watch && `${nameOf(watch)} observed a different change`;
}

function firstActAt({ acts, marks }: StoreProblem, revision: number): Act | undefined {
  const mark = marks.find((one) => one.revision === revision);
  return mark && acts[mark.act];
}

function nameOf({ operation }: { readonly operation: Operation }): string {
  return `'${fullLabelOf(operation)}' ${locationOf(operation)}`;
}
