/**
 * Converts the results of a fault test into events for a cluster recording, the timeline that the
 * web dashboard plays back. Fault events come from the updates of the nemesis (the fault injector),
 * call events from the clients' history, and throughput and latency events from those calls.
 */
import { clientOf, fullLabelOf } from '../check/label.ts';
import type { Operation } from '../check/operation.ts';
import type { FaultUpdate } from '../faults/nemesis.ts';
import { faultSentence } from '../faults/sentence.ts';
import type { CallEvent, FaultEvent, LoadEvent, RecordedEvent } from './recording.ts';

type At = { readonly at: number };

/**
 * Converts a nemesis update into an event. Returns `undefined` for a fault that was skipped because
 * it had no node to act on.
 */
export function faultEvent(
  { what, planned, victims }: FaultUpdate,
  at: number,
): RecordedEvent | undefined {
  if (what === 'has nobody') return undefined;
  const { fault } = planned;
  const { nodes, links } = victims;
  const event: FaultEvent = {
    kind: 'fault',
    // No two faults in a plan are equal, so the JSON is a unique id.
    fault: JSON.stringify(planned),
    text: faultSentence(fault, { nodes, links }),
    nodes,
    links: links.map(({ source, destination }) => [source, destination]),
    isCut: fault.kind === 'partition' || (fault.kind === 'link' && fault.options.lossRate === 1),
    isOver: what === 'ends',
  };
  return { at, ...event };
}

/**
 * Converts a history's operations into call events, sorted by completion time. `zeroMs` is the
 * history's time 0 on the recording's clock. An operation that never completed is placed at
 * `endMs`.
 */
export function callEvents(
  operations: readonly Operation[],
  { zeroMs, endMs }: { readonly zeroMs: number; readonly endMs: number },
): (CallEvent & At)[] {
  const events = operations.map((operation) => {
    const { invokedAt, completedAt, outcome } = operation;
    return {
      at: completedAt === undefined ? endMs : zeroMs + Number(completedAt) / 1e6,
      kind: 'call' as const,
      client: clientOf(operation),
      text: fullLabelOf(operation),
      begunAt: zeroMs + Number(invokedAt) / 1e6,
      outcome,
    };
  });
  return events.sort((one, other) => one.at - other.at);
}

/** The interval between load events, in milliseconds. */
const loadEveryMs = 250;

/**
 * Computes throughput and latency per interval from `calls`, which must be sorted by completion
 * time.
 */
export function loadEvents(calls: readonly (CallEvent & At)[]): (LoadEvent & At)[] {
  const slotOf = ({ at }: At): number => Math.ceil(at / loadEveryMs);
  const groups = Map.groupBy(calls, slotOf);
  const [first, last] = [calls[0], calls.at(-1)];
  if (first === undefined || last === undefined) return [];
  return Array.from({ length: slotOf(last) - slotOf(first) + 1 }, (_, number) => {
    const slot = slotOf(first) + number;
    const group = groups.get(slot) ?? [];
    const latencies = group.map(({ at, begunAt }) => at - begunAt).sort((a, b) => a - b);
    const share = (part: number): number | null =>
      latencies[Math.floor(part * latencies.length)] ?? null;
    return {
      at: slot * loadEveryMs,
      kind: 'load',
      callsPerSecond: group.length * (1_000 / loadEveryMs),
      p50Ms: share(0.5),
      p99Ms: share(0.99),
    };
  });
}
