/**
 * Lays out the recording of a failed simulation test (`balsa/test`) as a swimlane table, which the
 * web dashboard renders. There is one lane (column) per client plus one for the nodes, and one row
 * per call, fault or election, in time order.
 *
 * Each event is first split into start and end marks, which are sorted and then merged again where
 * nothing happened in between.
 */

import { faultEndText } from './headline.ts';
import type { CallEvent, FaultEvent, RecordedEvent } from './recording.ts';
import { durationText } from './times.ts';

export interface LaneRow {
  readonly at: number;
  /** The index of the row's lane. The last lane belongs to the nodes. */
  readonly lane: number;
  /** A call gets a second row, of kind `response`, if something else happened before it returned. */
  readonly kind: 'call' | 'response' | 'event' | 'fault' | 'healed' | 'election';
  readonly text: string;
  /** The call's result. Absent if a later row shows it. */
  readonly result?: string;
  readonly outcome?: CallEvent['outcome'];
  /** Whether the result was replayed from an earlier call with the same idempotency key. */
  readonly isRepeat?: boolean;
  /** The call's source location and duration. */
  readonly note?: string;
  /** The lanes in which a fault is active at this row. */
  readonly hurt: readonly number[];
}

export interface Lanes {
  readonly names: readonly string[];
  readonly rows: readonly LaneRow[];
  /** The message of the error with which the test failed. */
  readonly failure: string;
}

type At = { readonly at: number };

/** The number of clients that get their own lane. Any others share one. */
const clientLanesMax = 8;

/** Builds the table, or returns `undefined` if the events are not those of a failed simulation. */
export function lanesOf(events: readonly RecordedEvent[]): Lanes | undefined {
  const failure = events.find((event) => event.kind === 'failure');
  if (failure === undefined) return undefined;
  const marks = marksOf(events);
  const clients = [...new Set(marks.flatMap(({ client }) => client ?? []))];
  const own = clients.slice(0, clientLanesMax);
  const others = clients.length > own.length ? [`${clients.length - own.length} more`] : [];
  const names = [...own, ...others, 'Nodes'];
  const activeFaults = new Map<string, number>();
  const rows: LaneRow[] = [];
  for (const [position, mark] of marks.entries()) {
    const { at, client, event } = mark;
    const known = client === undefined ? names.length - 1 : own.indexOf(client);
    const lane = known === -1 ? own.length : known;
    if (event.kind === 'fault' && event.isOver) activeFaults.delete(event.fault);
    else if (event.kind === 'fault') activeFaults.set(event.fault, lane);
    const words = rowContentOf(mark, marks[position - 1], marks[position + 1]);
    if (words === undefined) continue;
    const text = known === -1 ? `${client}: ${words.text}` : words.text;
    rows.push({ at, lane, ...words, text, hurt: [...new Set(activeFaults.values())] });
  }
  return { names, rows, failure: failure.text };
}

/** The start or end of a call or fault, or an instantaneous event. */
interface Mark extends At {
  readonly client: string | undefined;
  readonly isEnd: boolean;
  readonly event: At & (CallEvent | FaultEvent | { kind: 'election'; id: string; term: number });
}

function marksOf(events: readonly RecordedEvent[]): Mark[] {
  const marks = events.flatMap((event): Mark[] => {
    const { at } = event;
    if (event.kind === 'fault') return [{ at, client: event.client, isEnd: event.isOver, event }];
    if (event.kind === 'election' && event.step === 'won') {
      return [{ at, client: undefined, isEnd: false, event }];
    }
    if (event.kind !== 'call') return [];
    const { client, begunAt } = event;
    if (event.isEvent) return [{ at, client, isEnd: false, event }];
    return [
      { at: begunAt, client, isEnd: false, event },
      { at, client, isEnd: true, event },
    ];
  });
  const begun = new Set(marks.filter(({ isEnd }) => !isEnd).map(markKeyOf));
  // Order simultaneous marks by cause: ends of earlier calls and faults, then new calls, then
  // faults.
  const rankOf = (mark: Mark): number => {
    if (mark.isEnd && !begun.has(markKeyOf(mark))) return 0;
    return mark.event.kind === 'call' ? 1 : 2;
  };
  return marks.sort((one, other) => one.at - other.at || rankOf(one) - rankOf(other));
}

/** Returns a key that the start and end marks share only if the call or fault took no time. */
function markKeyOf({ at, client, event }: Mark): string {
  return `${at} ${event.kind === 'call' ? `${client} ${event.begunAt}` : Object(event).fault}`;
}

/** Returns the content of a mark's row, or `undefined` if the previous row already covers it. */
function rowContentOf(
  { at, event, isEnd }: Mark,
  before: Mark | undefined,
  after: Mark | undefined,
): Omit<LaneRow, 'at' | 'lane' | 'hurt'> | undefined {
  if (event.kind === 'election') return { kind: 'election', text: `${event.id} became leader` };
  if (event.kind === 'fault') {
    if (!isEnd) return { kind: 'fault', text: event.text };
    const isInstant = before?.event.kind === 'fault' && before.event.fault === event.fault;
    return isInstant && before.at === at
      ? undefined
      : { kind: 'healed', text: faultEndText(event.text) };
  }
  const { text, asked = text, line, outcome, begunAt, isRepeat } = event;
  if (event.isEvent) return { kind: 'event', text, outcome };
  if (isEnd && before?.event === event) return undefined;
  const kind = isEnd ? 'response' : 'call';
  if (!isEnd && after?.event !== event) return { kind, text: asked, note: line ?? '' };
  const note = [isEnd ? undefined : line, durationText(event.at - begunAt)]
    .filter(Boolean)
    .join(', ');
  const resultText = text.slice(asked.length).replace(/^: /, '') || 'done';
  const result =
    outcome === 'info' && resultText !== 'no answer'
      ? `${resultText}, outcome unknown`
      : resultText;
  return { kind, text: asked, result, outcome, note, ...(isRepeat && { isRepeat }) };
}
