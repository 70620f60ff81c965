/** Makes events of faults, which the nemesis tells, and of calls, which histories have. */
import { groupBy } from '../check/groups.js';
import { clientOf, fullLabelOf } from '../check/label.js';
import type { Operation } from '../check/operation.js';
import type { FaultUpdate } from '../faults/nemesis.js';
import { faultSentence } from '../faults/sentence.js';
import type { CallEvent, FaultEvent, LoadEvent, RecordedEvent } from './recording.js';

type At = { readonly at: number };

/** `undefined` for a fault that found nobody. */
export function faultEvent(
  { what, planned, victims }: FaultUpdate,
  at: number,
): RecordedEvent | undefined {
  if (what === 'has nobody') return undefined;
  const { fault } = planned;
  const { nodes, links } = victims;
  const event: FaultEvent = {
    kind: 'fault',
    // No two faults of a plan are equal.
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
 * The calls of a history, with its zero at `zeroMs`. One that never ended ends with the recording.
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

/** How often the load is measured, in ms. */
const loadEveryMs = 250;

/** Throughput and latency of calls, which are in the order of their ends. */
export function loadEvents(calls: readonly (CallEvent & At)[]): (LoadEvent & At)[] {
  const slotOf = ({ at }: At): number => Math.ceil(at / loadEveryMs);
  const groups = groupBy(calls, slotOf);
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
