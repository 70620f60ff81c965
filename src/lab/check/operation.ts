/**
 * Joins events to operations: each invocation with its completion.
 *
 * Times decide the order of events. Only events with equal times keep the order of their lines. So
 * the lines of several recorders may be put together in any order.
 */
import { anyList, checkOption } from '../../base/options/options.js';
import { firstDifference } from '../text/typography.js';
import {
  checkedEvent,
  type HistoryEvent,
  invalidHistory,
  type Nanoseconds,
  type OperationName,
  precondition,
  shown,
} from './event.js';
import type { Json } from './json.js';

/** One operation, from its invocation to its completion, if it has one. */
export interface Operation {
  /** The process that invoked it. */
  readonly process: number;
  /** What was asked for. */
  readonly op: OperationName;
  /** The key, lease or lock; empty for an operation that has none. */
  readonly key: string;
  /** The argument of set, cas and increment. */
  readonly value: Json | undefined;
  /** The expected value of cas; null = absent. */
  readonly expected: Json | undefined;
  /** `info` also if there is no completion. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The result if it ended ok, such as what get read, or whether delete found the key. */
  readonly result: Json | undefined;
  /** Why it ended in fail or info. */
  readonly error: string | undefined;
  /** The event that began it, with the fields of this operation. */
  readonly invocation: HistoryEvent;
  /** The event that ended it, if there is one. */
  readonly completion: HistoryEvent | undefined;
  /** When it began. */
  readonly invokedAt: Nanoseconds;
  /** When it ended, also with info; `undefined` if it never did. */
  readonly completedAt: Nanoseconds | undefined;
  /** The line of the invocation, from 1. */
  readonly line: number;
}

/** Whether it tells anything about the store. A history without one proves nothing. */
export function hasKnownOutcome({ outcome, error }: Operation): boolean {
  return outcome === 'ok' || (outcome === 'fail' && error === precondition);
}

/** An event and the line that it stood on, from 1. */
export interface NumberedEvent {
  readonly event: HistoryEvent;
  readonly line: number;
}

/**
 * Pairs events, in any order, to operations in the order of their invocations.
 *
 * Throws `RAFT_INVALID_HISTORY` for a process with two open operations, a completion without an
 * invocation, and one that does not repeat the op and key of its invocation.
 */
export function pairEvents(events: readonly NumberedEvent[]): Operation[] {
  const operations: (Operation | NumberedEvent)[] = [];
  /** By process: the index of its open operation in `operations`. */
  const open = new Map<number, number>();
  for (const numbered of inOrder(events)) {
    const { event, line } = numbered;
    const index = open.get(event.process);
    const invocation = index === undefined ? undefined : (operations[index] as NumberedEvent);
    if (event.type === 'invoke') {
      if (invocation !== undefined) throw secondOpen(event, line, invocation);
      open.set(event.process, operations.length);
      operations.push(numbered);
    } else {
      if (invocation === undefined || index === undefined) throw noneOpen(event, line);
      checkCompletion(event, line, invocation);
      operations[index] = joined(invocation, event);
      open.delete(event.process);
    }
  }
  for (const index of open.values()) {
    operations[index] = joined(operations[index] as NumberedEvent, undefined);
  }
  return operations as Operation[];
}

/**
 * Pairs events as they come, numbered as lines from 1.
 *
 * Throws `RAFT_INVALID_HISTORY` for an event that is not of the format, or that does not fit the
 * open operation of its process.
 */
export function operationsOf(events: Iterable<HistoryEvent>): Operation[] {
  return pairEvents(
    checkOption(anyList<HistoryEvent>('events'), 'events', events).map((event, at) => {
      const line = at + 1;
      return { event: checkedEvent(event as unknown as Json, line), line };
    }),
  );
}

/** Sorts by time. Most histories are sorted already. */
function inOrder(events: readonly NumberedEvent[]): readonly NumberedEvent[] {
  const isSorted = events.every(
    ({ event }, at) => at === 0 || (events[at - 1] as NumberedEvent).event.time <= event.time,
  );
  return isSorted ? events : events.toSorted((a, b) => compare(a.event.time, b.event.time));
}

/** The order of two times, for a sort. */
export function compare(a: Nanoseconds, b: Nanoseconds): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function joined({ event, line }: NumberedEvent, completion: HistoryEvent | undefined): Operation {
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
  const isPlain = shown(event.key) !== shown(key) && /^[ -~]*$/.test(event.key + key);
  const difference = isPlain ? undefined : firstDifference(event.key, key);
  throw invalidHistory(
    line,
    `completes ${event.op} ${shown(event.key)}, but process ${event.process} has invoked ` +
      `${op} ${shown(key)} (line ${invocation.line})${difference ? `; the keys ${difference}` : ''}`,
  );
}

function secondOpen(event: HistoryEvent, line: number, invocation: NumberedEvent): Error {
  const { op, key } = invocation.event;
  return invalidHistory(
    line,
    `is a second open operation of process ${event.process}: ${op} ${shown(key)} ` +
      `(line ${invocation.line}) is not completed at ${event.time}`,
  );
}

function noneOpen(event: HistoryEvent, line: number): Error {
  return invalidHistory(
    line,
    `completes ${event.op} ${shown(event.key)}, but process ${event.process} has no open ` +
      `operation at ${event.time}`,
  );
}
