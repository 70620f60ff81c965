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

interface Place<State> {
  readonly state: State;
  readonly sinceMs: number;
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

  /** Yields each place that may follow. It goes on if that has led nowhere. */
  function* placesAfter(
    { state, sinceMs }: Place<State>,
    left: Operation[],
  ): Generator<Place<State>> {
    const due = left.filter(({ endMs }) => endMs < Infinity);
    const untilMs = Math.min(...due.map(({ endMs }) => endMs));
    const begun = left.filter(({ beginMs }) => beginMs <= untilMs);
    const name = `${begun.map((one) => sorted.indexOf(one))} ${JSON.stringify(state)}`;
    if (seen.has(name)) return;
    seen.add(name);
    const next = begun
      .filter(({ after = [] }) => after.every((one) => taken.has(one)))
      .sort((a, b) => (a.endMs === b.endMs ? 0 : a.endMs - b.endMs));
    if (due.length <= fewest) {
      [deadEnd, fewest] = [{ state, next, last: [...taken].slice(-6) }, due.length];
    }
    if (begun.some((one) => model.isTooLate?.(state, one))) return;
    const timeAfter = (one: Operation) => Math.max(sinceMs, one.beginMs);
    const statesAfter = (one: Operation) =>
      model.step(state, one, { sinceMs: timeAfter(one), untilMs });
    const read = next.find((one) => one.isRead && statesAfter(one).length > 0);
    for (const one of read ? [read] : next.filter(({ isRead }) => !isRead)) {
      for (const after of read ? [state] : statesAfter(one)) {
        taken.add(one);
        yield { state: after, sinceMs: timeAfter(one) };
        taken.delete(one);
      }
    }
    // Even a read lets time pass, and a worker can be lost only during a fault.
    for (const after of model.meanwhile(state, { sinceMs, untilMs }))
      yield { state: after, sinceMs };
  }

  // A long history would overflow the stack of a recursion.
  const path: Iterator<Place<State>>[] = [[{ state: model.initial, sinceMs: -Infinity }].values()];
  while (path.length > 0 && seen.size < visitsMax) {
    const { value: place } = path.at(-1).next();
    if (place === undefined) {
      path.pop();
      continue;
    }
    const left = sorted.filter((one) => !taken.has(one) && !(one.lastMs < place.sinceMs));
    if (left.every(({ endMs }) => endMs === Infinity)) return undefined;
    path.push(placesAfter(place, left));
  }
  return { ...deadEnd, isCut: path.length > 0 };
}
