/** Searches for an order of concurrent operations that a model allows (a linearization). */

export interface Operation {
  readonly beginMs: number;
  /** `Infinity`: it may take effect at any later time, or never. */
  readonly endMs: number;
  /** For an operation without an end, the time after which it can no longer take effect. */
  readonly lastMs?: number;
  /**
   * Whether the caller got no response. Without an end, such an operation usually had no effect.
   */
  readonly isUnknown?: boolean;
  /**
   * Whether the operation changes no state, so it can be applied as soon as the model allows it.
   */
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

/** The furthest point that the search reached. None of the `next` operations can follow it. */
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

/**
 * A valid order needs little backtracking, so this limit mostly bounds the search when none exists.
 */
const visitsMax = 50_000;

/** Returns where the search got stuck, or `undefined` if a valid order exists. */
export function deadEndOf<State>(
  model: Model<State>,
  operations: readonly Operation[],
): DeadEnd<State> | undefined {
  const sorted = operations.toSorted((a, b) => a.beginMs - b.beginMs);
  const taken = new Set<Operation>();
  const seen = new Set<string>();
  const awaited = new Set(sorted.flatMap(({ after = [] }) => after));
  /** Whether an operation is optional: it need not take effect, and no other one depends on it. */
  const isSpare = (one: Operation) => one.endMs === Infinity && one.isUnknown && !awaited.has(one);
  const sparesSeen = new Map<string, { spares: Set<Operation>; sinceMs: number }[]>();
  let [deadEnd, fewest] = [undefined, Infinity];

  /**
   * Whether the same state was already reached no later, with at least as many optional operations.
   */
  function isCovered({ state, sinceMs }: Place<State>, begun: Operation[]): boolean {
    const needed = begun.filter((one) => !isSpare(one)).map((one) => sorted.indexOf(one));
    const name = `${needed} ${JSON.stringify(state)}`;
    const [spares, before] = [begun.filter(isSpare), sparesSeen.get(name) ?? []];
    if (before.some((one) => one.sinceMs <= sinceMs && spares.every((op) => one.spares.has(op))))
      return true;
    sparesSeen.set(name, [...before, { spares: new Set(spares), sinceMs }]);
    return false;
  }

  /** Yields each possible next state. The search resumes the generator when it backtracks. */
  function* placesAfter(
    { state, sinceMs }: Place<State>,
    left: Operation[],
  ): Generator<Place<State>> {
    const due = left.filter(({ endMs }) => endMs < Infinity);
    const untilMs = Math.min(...due.map(({ endMs }) => endMs));
    const begun = left.filter(({ beginMs }) => beginMs <= untilMs);
    const name = `${begun.map((one) => sorted.indexOf(one))} ${JSON.stringify(state)}`;
    if (seen.has(name)) return;
    if (isCovered({ state, sinceMs }, begun)) return;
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
    function* placesBy(steps: Operation[]): Generator<Place<State>> {
      for (const one of steps) {
        for (const after of one === read ? [state] : statesAfter(one)) {
          taken.add(one);
          yield { state: after, sinceMs: timeAfter(one) };
          taken.delete(one);
        }
      }
    }
    // A read goes first, unless it would use up the last chance of a write with an unknown outcome.
    if (read) yield* placesBy(next.filter((one) => !one.isRead && one.lastMs < timeAfter(read)));
    const writes = read ? [] : next.filter(({ isRead }) => !isRead);
    yield* placesBy(read ? [read] : writes.filter((one) => !isSpare(one)));
    // Even a read lets time pass, and a worker can be lost only during a fault.
    for (const after of model.meanwhile(state, { sinceMs, untilMs }))
      yield { state: after, sinceMs };
    // Optional writes come last, so that a state is first reached with most of them still unused.
    yield* placesBy(writes.filter(isSpare));
  }

  // Use an explicit stack, because recursion would overflow on a long history.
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
