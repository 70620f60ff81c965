/**
 * Collects the events of a recording, and keeps it small enough to open and to send.
 *
 * A busy cluster sends millions of messages. When there are too many events, the buffer keeps only
 * one in a few ms of each node, link and client. Elections, changes of members, faults and
 * verdicts all stay, and so does the last state of every node.
 */
import type { NodeEvent, RecordedEvent, Recording } from './recording.js';

/** About 10 MB as JSON. */
const eventsMax = 50_000;

export class RecordingBuffer {
  #events: RecordedEvent[] = [];
  readonly #max: number;
  /** Of each node, link and client, one event is kept in so many ms. */
  #stepMs = 0;
  readonly #lost = { messages: 0, calls: 0 };

  constructor(max: number = eventsMax) {
    this.#max = max;
  }

  /** Adds an event. It may be older than those before it. */
  add(event: RecordedEvent): void {
    this.#events.push(inMicros(event));
    if (this.#events.length >= 2 * this.#max) this.#thin();
  }

  finish(title: string, nodes: readonly string[]): Recording {
    if (this.#events.length > this.#max) this.#thin();
    const events = this.#events.sort(byTime);
    const { messages, calls } = this.#lost;
    const lost = [
      messages > 0 ? [`${messages.toLocaleString('en')} messages`] : [],
      calls > 0 ? [`${calls.toLocaleString('en')} calls`] : [],
    ].flat();
    if (lost.length === 0) return { title, nodes, events };
    return { title, nodes, events, leftOut: `${lost.join(' and ')} are left out.` };
  }

  #thin(): void {
    this.#events.sort(byTime);
    // What has come since the last time is as dense as ever.
    this.#keepOneInStep();
    while (this.#events.length > this.#max && this.#stepMs < stepMsMax) {
      this.#stepMs = Math.max(1, 2 * this.#stepMs);
      this.#keepOneInStep();
    }
  }

  /** From the end to the beginning, so that the last state of each node stays. */
  #keepOneInStep(): void {
    const next = new Map<string, RecordedEvent>();
    const kept = this.#events.toReversed().filter((event) => {
      const subject = subjectOf(event);
      if (subject === undefined) return true;
      const after = next.get(subject);
      if (after && after.at - event.at < this.#stepMs && !isTurningPoint(event, after)) {
        if (event.kind === 'message') this.#lost.messages += 1;
        if (event.kind === 'call') this.#lost.calls += 1;
        return false;
      }
      next.set(subject, event);
      return true;
    });
    this.#events = kept.reverse();
  }
}

/** Without the digits of times that nobody can see. */
function inMicros(event: RecordedEvent): RecordedEvent {
  const round = (ms: number): number => Math.round(ms * 1_000) / 1_000;
  const at = round(event.at);
  if (event.kind === 'call') return { ...event, at, begunAt: round(event.begunAt) };
  if (event.kind !== 'message') return { ...event, at };
  return { ...event, at, until: event.until === null ? null : round(event.until) };
}

/** A run of days would still have that many events of each node. */
const stepMsMax = 3_600_000;

function byTime(one: RecordedEvent, other: RecordedEvent): number {
  return one.at - other.at;
}

/** What an event is about, if others of the same are like it. */
function subjectOf(event: RecordedEvent): string | undefined {
  switch (event.kind) {
    case 'node':
    case 'log':
    case 'refusal':
      return `${event.kind} ${event.id}`;
    case 'message':
      return `${event.from} ${event.to} ${event.type}`;
    case 'call':
      // Whoever lists calls limits their number.
      return event.isListed ? undefined : `call ${event.client}`;
    case 'traffic':
    case 'load':
      return event.kind;
    default:
      return undefined;
  }
}

/** Whether a node has another role, term or state after this event. */
function isTurningPoint(event: RecordedEvent, after: RecordedEvent): boolean {
  if (event.kind !== 'node') return false;
  const { role, term, state } = after as NodeEvent;
  return event.role !== role || event.term !== term || event.state !== state;
}
