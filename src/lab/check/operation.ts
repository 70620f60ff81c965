/**
 * Pairs the events of a history into operations, which are the input of the linearizability
 * checker. Each `invoke` event is matched with the next completion (`ok`, `fail` or `info`) of the
 * same process, a logical client that runs one operation at a time.
 *
 * Events are ordered by their timestamps, and line order only breaks ties. The files of several
 * recorders can therefore be concatenated in any order.
 */
import { anyList, checkOption } from '../../base/options/options.ts';
import { checkCompletion } from './completion.ts';
import {
  formatValue,
  type HistoryEvent,
  invalidHistory,
  type Nanoseconds,
  precondition,
  validateEvent,
} from './event.ts';
import { conditionsOfStep, type OperationName } from './fields.ts';
import { canonicalJson, type Json } from './json.ts';
import { argumentsOf } from './operation-fields.ts';

/**
 * One client call in a recorded history, as returned by `readHistory` and `operationsOf`. It pairs
 * the event that started the call with the event that completed it, if there is one.
 */
export interface Operation {
  /** The id of the logical process (a client with one call at a time) that made the call. */
  readonly process: number;
  /** The name of the operation, such as `get`, `set` or `cas` (compare-and-set). */
  readonly op: OperationName;
  /** The key, lease id or lock name that the operation acts on, or `''` if it has none. */
  readonly key: string;
  /** The value that a `set` or `cas` writes, or the amount that an `increment` adds. */
  readonly value: Json | undefined;
  /** The value that a `cas` (compare-and-set) expects, or `null` if the key must not exist. */
  readonly expected: Json | undefined;
  /**
   * Whether the operation took effect (`ok`), did not (`fail`), or may have (`info`). An operation
   * that never completed counts as `info`.
   */
  readonly outcome: 'ok' | 'fail' | 'info';
  /**
   * The result of a successful operation, such as the value that a `get` read. For a `delete`, the
   * result is whether the key existed.
   */
  readonly result: Json | undefined;
  /** Why the operation failed (`fail`) or has an unknown outcome (`info`). */
  readonly error: string | undefined;
  /** The `invoke` event that started the operation, with all of its arguments. */
  readonly invocation: HistoryEvent;
  /** The event that completed the operation, or `undefined` if it never completed. */
  readonly completion: HistoryEvent | undefined;
  /** When the operation was invoked, in nanoseconds. */
  readonly invokedAt: Nanoseconds;
  /** When the operation completed with any outcome, in nanoseconds, or `undefined` if never. */
  readonly completedAt: Nanoseconds | undefined;
  /** The line number of the operation's `invoke` event in the history, starting at 1. */
  readonly line: number;
}

/**
 * Whether an operation reveals something about the store: it succeeded, or found its condition
 * false. A history without such an operation proves nothing.
 */
export function hasKnownOutcome({ outcome, error }: Operation): boolean {
  return outcome === 'ok' || (outcome === 'fail' && error === precondition);
}

/** Whether a write reports that its condition did not hold, although it has none. */
export function failsWithoutCondition({ op, outcome, error, invocation }: Operation): boolean {
  if (outcome !== 'fail' || error !== precondition) return false;
  const { ifRevision, ifPresent, ifAbsent, steps } = invocation;
  if (op === 'cas' || op === 'expire' || op === 'persist' || ifPresent || ifAbsent) return false;
  if ([invocation, ...(steps ?? [])].some((one) => 'keepTtl' in one && one.keepTtl)) return false;
  return ifRevision === undefined && !steps?.some((step) => conditionsOfStep(step).length > 0);
}

/**
 * Returns a string that is equal for two `invoke` events exactly if they ask for the same write. A
 * retry may be guarded by a different lock.
 */
export function requestOf(invocation: HistoryEvent): string {
  const fields = invocation as unknown as { readonly [name: string]: Json | undefined };
  const values = argumentsOf[invocation.op]
    .filter((name) => name !== 'fencedBy' && name !== 'writeName')
    .map((name) => fields[name] ?? (name === 'value' || name === 'expected' ? null : false));
  return canonicalJson([invocation.op, invocation.key, ...values]);
}

/** An event and its line number, from 1. */
export interface NumberedEvent {
  readonly event: HistoryEvent;
  readonly line: number;
}

/**
 * Pairs events, given in any order, into operations, which are returned in invocation order.
 *
 * Throws `RAFT_INVALID_HISTORY` if a process has two operations in progress, if a completion has no
 * invocation or does not match it, or if the attempts of one write have different arguments.
 */
export function pairEvents(events: readonly NumberedEvent[]): Operation[] {
  const operations: (Operation | NumberedEvent)[] = [];
  /** For each process, the index in `operations` of its operation in progress. */
  const open = new Map<number, number>();
  /** For each `writeName`, its first invocation. */
  const writes = new Map<string, NumberedEvent>();
  for (const numbered of inOrder(events)) {
    const { event, line } = numbered;
    const index = open.get(event.process);
    const invocation = index === undefined ? undefined : (operations[index] as NumberedEvent);
    if (event.type === 'invoke') {
      if (invocation !== undefined) throw overlappingInvocationError(event, line, invocation);
      if (event.writeName !== undefined) {
        const first = writes.get(event.writeName);
        if (first === undefined) writes.set(event.writeName, numbered);
        else if (requestOf(first.event) !== requestOf(event)) throw changedRetryError(line, first);
      }
      open.set(event.process, operations.length);
      operations.push(numbered);
    } else {
      if (invocation === undefined || index === undefined)
        throw unmatchedCompletionError(event, line);
      checkCompletion(event, line, invocation);
      operations[index] = toOperation(invocation, event);
      open.delete(event.process);
    }
  }
  for (const index of open.values()) {
    operations[index] = toOperation(operations[index] as NumberedEvent, undefined);
  }
  return operations as Operation[];
}

/**
 * Converts a recorded history of client calls into the operations that `checkHistory` takes.
 *
 * The history has an `invoke` event for the start of each call, and another event for its
 * completion. Each `invoke` event is paired with the next completion that has the same `process`
 * (client id). The events may be in any order, and the operations are returned in invocation order.
 * In errors and in `Operation.line`, an event's line number is its position in `events`, starting
 * at 1.
 *
 * Throws `RAFT_INVALID_HISTORY` if an event is malformed, or does not match the operation that its
 * process has in progress.
 *
 * @example
 * const operations = operationsOf([
 *   { process: 0, type: 'invoke', op: 'set', key: 'x', value: 1, time: 1_000 },
 *   { process: 0, type: 'ok', op: 'set', key: 'x', time: 2_000 },
 * ]);
 */
export function operationsOf(events: Iterable<HistoryEvent>): Operation[] {
  return pairEvents(
    checkOption(anyList<HistoryEvent>('events'), 'events', events).map((event, at) => {
      const line = at + 1;
      return { event: validateEvent(event as unknown as Json, line), line };
    }),
  );
}

/** Sorts events by time, skipping the sort in the common case that they are already in order. */
function inOrder(events: readonly NumberedEvent[]): readonly NumberedEvent[] {
  const isSorted = events.every(
    ({ event }, at) => at === 0 || (events[at - 1] as NumberedEvent).event.time <= event.time,
  );
  return isSorted ? events : events.toSorted((a, b) => compareTimes(a.event.time, b.event.time));
}

/** Compares two times, for sorting. Numbers and bigints can be mixed. */
export function compareTimes(a: Nanoseconds, b: Nanoseconds): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function toOperation(
  { event, line }: NumberedEvent,
  completion: HistoryEvent | undefined,
): Operation {
  const outcome = completion?.type ?? 'info';
  return {
    process: event.process,
    op: event.op,
    key: event.key,
    value: event.value,
    expected: event.expected,
    outcome: outcome === 'invoke' ? 'info' : outcome,
    result: outcome === 'ok' ? completion?.value : undefined,
    error: completion?.error ?? undefined,
    invocation: event,
    completion,
    invokedAt: event.time,
    completedAt: completion?.time,
    line,
  };
}

function overlappingInvocationError(
  event: HistoryEvent,
  line: number,
  invocation: NumberedEvent,
): Error {
  const { op, key } = invocation.event;
  return invalidHistory(
    line,
    `invokes an operation at time ${event.time}, while process ${event.process} is still running ` +
      `${op} ${formatValue(key)} (line ${invocation.line}). A process can have only one ` +
      'operation in progress.',
  );
}

function changedRetryError(line: number, first: NumberedEvent): Error {
  return invalidHistory(
    line,
    `has the same 'writeName' as line ${first.line}, but different arguments. Give each write its ` +
      'own name, and use it again only for retries.',
  );
}

function unmatchedCompletionError(event: HistoryEvent, line: number): Error {
  return invalidHistory(
    line,
    `completes ${event.op} ${formatValue(event.key)}, but process ${event.process} has no ` +
      `operation in progress at time ${event.time}. Each completion needs an earlier invoke event.`,
  );
}
