/**
 * Pairs the events of a history into operations, which are the input of the linearizability
 * checker. Each `invoke` event is matched with the next completion (`ok`, `fail` or `info`) of the
 * same process, a logical client that runs one operation at a time.
 *
 * Events are ordered by their timestamps, and line order only breaks ties. The files of several
 * recorders can therefore be concatenated in any order.
 */
import { anyList, checkOption } from '../../base/options/options.js';
import { firstDifference } from '../text/typography.js';
import {
  formatValue,
  type HistoryEvent,
  invalidHistory,
  type Nanoseconds,
  type OperationName,
  precondition,
  validateEvent,
} from './event.js';
import type { Json } from './json.js';

/** One operation of a history: an invocation and its completion, if any. */
export interface Operation {
  /** The process that invoked the operation. */
  readonly process: number;
  /** The kind of operation. */
  readonly op: OperationName;
  /** The key, lease or lock; empty for an operation that has none. */
  readonly key: string;
  /** The argument of set, cas and increment. */
  readonly value: Json | undefined;
  /** The expected value of cas; null = absent. */
  readonly expected: Json | undefined;
  /** The type of the completion, or `info` if there is no completion. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /**
   * The result if the outcome is `ok`, such as the value that get read. For delete, it is whether
   * the key existed.
   */
  readonly result: Json | undefined;
  /** The reason for the outcome `fail` or `info`. */
  readonly error: string | undefined;
  /** The `invoke` event, which has the operation's other arguments. */
  readonly invocation: HistoryEvent;
  /** The completion event, if there is one. */
  readonly completion: HistoryEvent | undefined;
  /** When the operation was invoked. */
  readonly invokedAt: Nanoseconds;
  /** When the operation completed, even with `info`; `undefined` if it never did. */
  readonly completedAt: Nanoseconds | undefined;
  /** The line number of the invocation, from 1. */
  readonly line: number;
}

/**
 * Whether an operation reveals something about the store: it succeeded, or found its condition
 * false. A history without such an operation proves nothing.
 */
export function hasKnownOutcome({ outcome, error }: Operation): boolean {
  return outcome === 'ok' || (outcome === 'fail' && error === precondition);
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
 * invocation, or if a completion's `op` or `key` differs from that of its invocation.
 */
export function pairEvents(events: readonly NumberedEvent[]): Operation[] {
  const operations: (Operation | NumberedEvent)[] = [];
  /** For each process, the index in `operations` of its operation in progress. */
  const open = new Map<number, number>();
  for (const numbered of inOrder(events)) {
    const { event, line } = numbered;
    const index = open.get(event.process);
    const invocation = index === undefined ? undefined : (operations[index] as NumberedEvent);
    if (event.type === 'invoke') {
      if (invocation !== undefined) throw overlappingInvocationError(event, line, invocation);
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
 * Validates events and pairs them into operations. The events are given line numbers from 1, in
 * input order.
 *
 * Throws `RAFT_INVALID_HISTORY` if an event is malformed, or does not match the operation that its
 * process has in progress.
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

function checkCompletion(event: HistoryEvent, line: number, invocation: NumberedEvent): void {
  const { op, key } = invocation.event;
  if (event.op === op && event.key === key) return;
  const isPlain = formatValue(event.key) !== formatValue(key) && /^[ -~]*$/.test(event.key + key);
  const difference = isPlain ? undefined : firstDifference(event.key, key);
  throw invalidHistory(
    line,
    `completes ${event.op} ${formatValue(event.key)}, but process ${event.process} has invoked ` +
      `${op} ${formatValue(key)} (line ${invocation.line})${difference ? `; the keys ${difference}` : ''}`,
  );
}

function overlappingInvocationError(
  event: HistoryEvent,
  line: number,
  invocation: NumberedEvent,
): Error {
  const { op, key } = invocation.event;
  return invalidHistory(
    line,
    `is a second open operation of process ${event.process}: ${op} ${formatValue(key)} ` +
      `(line ${invocation.line}) is not completed at ${event.time}`,
  );
}

function unmatchedCompletionError(event: HistoryEvent, line: number): Error {
  return invalidHistory(
    line,
    `completes ${event.op} ${formatValue(event.key)}, but process ${event.process} has no open ` +
      `operation at ${event.time}`,
  );
}
