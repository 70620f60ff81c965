/** Looks for an order of concurrent operations that a model allows (linearizability). */

export interface Operation {
  readonly beginMs: number;
  /** `Infinity`: it may take effect at any later time, or never. */
  readonly endMs: number;
  /** For one without an end: if it has not taken effect by then, it never does. */
  readonly lastMs?: number;
  /** It changes no state. So it can be taken as soon as the model allows it. */
  readonly isRead?: boolean;
  /** Operations that come before it, although their times overlap. */
  readonly after?: readonly Operation[];
}

/** The times between which the next step happens. */
export interface Moment {
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** States are JSON. A model returns the states that may follow, and none if a step cannot happen. */
export interface Model<State> {
  readonly initial: State;
  step(state: State, operation: Operation, moment: Moment): State[];
  /** What may happen without a call, such as an expiry. */
  meanwhile(state: State, moment: Moment): State[];
  /** Whether the operation can follow neither this state nor a later one. It only saves time. */
  isTooLate?(state: State, operation: Operation): boolean;
}

/** How far the search has come. None of the `next` operations leads on from there. */
export interface DeadEnd<State> {
  readonly state: State;
  readonly next: readonly Operation[];
  /** The operations that were taken last. */
  readonly last: readonly Operation[];
  /** The search has given up, so an order may exist all the same. */
  readonly isCut: boolean;
}

/** An order that exists is found with hardly a step back. The rest is spent on one that does not. */
const visitsMax = 50_000;

/** Returns nothing if there is such an order. */
export function deadEndOf<State>(
  model: Model<State>,
  operations: readonly Operation[],
): DeadEnd<State> | undefined {
  const sorted = operations.toSorted((a, b) => a.beginMs - b.beginMs);
  const taken = new Set<Operation>();
  const seen = new Set<string>();
  let [deadEnd, fewest] = [undefined, Infinity];

  function visit(state: State, sinceMs: number): boolean {
    const left = sorted.filter((one) => !taken.has(one) && !(one.lastMs < sinceMs));
    const due = left.filter(({ endMs }) => endMs < Infinity);
    if (due.length === 0) return true;
    const untilMs = Math.min(...due.map(({ endMs }) => endMs));
    const begun = left.filter(({ beginMs }) => beginMs <= untilMs);
    const name = `${begun.map((one) => sorted.indexOf(one))} ${JSON.stringify(state)}`;
    if (seen.has(name) || seen.size >= visitsMax) return false;
    seen.add(name);
    const next = begun
      .filter(({ after = [] }) => after.every((one) => taken.has(one)))
      .sort((a, b) => (a.endMs === b.endMs ? 0 : a.endMs - b.endMs));
    if (due.length <= fewest) {
      [deadEnd, fewest] = [{ state, next, last: [...taken].slice(-6) }, due.length];
    }
    if (begun.some((one) => model.isTooLate?.(state, one))) return false;
    const statesAfter = (one: Operation) =>
      model.step(state, one, { sinceMs: Math.max(sinceMs, one.beginMs), untilMs });
    const take = (one: Operation, after: State): boolean => {
      taken.add(one);
      return visit(after, Math.max(sinceMs, one.beginMs)) || !taken.delete(one);
    };
    const read = next.find((one) => one.isRead && statesAfter(one).length > 0);
    const isTaken = read
      ? take(read, state)
      : next.some((one) => !one.isRead && statesAfter(one).some((after) => take(one, after)));
    // Even a read lets time pass, and a worker can be lost only during a fault.
    return (
      isTaken || model.meanwhile(state, { sinceMs, untilMs }).some((after) => visit(after, sinceMs))
    );
  }

  return visit(model.initial, -Infinity)
    ? undefined
    : { ...deadEnd, isCut: seen.size >= visitsMax };
}
