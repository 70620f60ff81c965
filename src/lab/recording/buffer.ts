/**
 * Collects the events of a cluster recording (the timeline that the web dashboard plays back), and
 * downsamples them so that the result stays small enough to open and share.
 *
 * A busy cluster sends millions of messages. When there are too many events, the buffer keeps only
 * one per time step for each node, link and client, and doubles the step until the rest fit.
 * Elections, membership changes, faults and verdicts are always kept, and so is every node's final
 * state.
 */
import type { NodeEvent, RecordedEvent, Recording } from './recording.ts';

/** The target number of events, about 10 MB as JSON. */
const eventsMax = 50_000;

export class RecordingBuffer {
  #events: RecordedEvent[] = [];
  readonly #max: number;
  /**
   * The sampling interval: one event per node, link and client is kept in this many milliseconds.
   */
  #stepMs = 0;
  readonly #dropped = { messages: 0, calls: 0 };

  constructor(max: number = eventsMax) {
    this.#max = max;
  }

  /** Adds an event. Events may arrive out of time order. */
  add(event: RecordedEvent): void {
    this.#events.push(roundToMicros(event));
    if (this.#events.length >= 2 * this.#max) this.#downsample();
  }

  /**
   * Returns the recording, sorted by time, with a note on how many messages and calls were dropped.
   */
  finish(title: string, nodes: readonly string[]): Recording {
    if (this.#events.length > this.#max) this.#downsample();
    const events = this.#events.sort(byTime);
    const { messages, calls } = this.#dropped;
    const lost = [
      messages > 0 ? [`${messages.toLocaleString('en')} messages`] : [],
      calls > 0 ? [`${calls.toLocaleString('en')} calls`] : [],
    ].flat();
    if (lost.length === 0) return { title, nodes, events };
    return {
      title,
      nodes,
      events,
      leftOut: `${lost.join(' and ')} were omitted to limit the file size.`,
    };
  }

  #downsample(): void {
    this.#events.sort(byTime);
    // Apply the current step first, because events added since the last pass are still at full
    // density.
    this.#keepOnePerStep();
    while (this.#events.length > this.#max && this.#stepMs < stepMsMax) {
      this.#stepMs = Math.max(1, 2 * this.#stepMs);
      this.#keepOnePerStep();
    }
  }

  /**
   * Drops each event that is within `#stepMs` of the next kept event on the same subject. Walks
   * backwards, so that every node's final state is kept.
   */
  #keepOnePerStep(): void {
    const next = new Map<string, RecordedEvent>();
    const kept = this.#events.toReversed().filter((event) => {
      const subject = subjectOf(event);
      if (subject === undefined) return true;
      const after = next.get(subject);
      if (after && after.at - event.at < this.#stepMs && !isStateChange(event, after)) {
        if (event.kind === 'message') this.#dropped.messages += 1;
        if (event.kind === 'call') this.#dropped.calls += 1;
        return false;
      }
      next.set(subject, event);
      return true;
    });
    this.#events = kept.reverse();
  }
}

/** Rounds an event's times to whole microseconds, since finer digits are never displayed. */
function roundToMicros(event: RecordedEvent): RecordedEvent {
  const round = (ms: number): number => Math.round(ms * 1_000) / 1_000;
  const at = round(event.at);
  if (event.kind === 'call') return { ...event, at, begunAt: round(event.begunAt) };
  if (event.kind !== 'message') return { ...event, at };
  return { ...event, at, until: event.until === null ? null : round(event.until) };
}

/**
 * The largest sampling interval, one hour. A run of several days still keeps one event per node per
 * hour.
 */
const stepMsMax = 3_600_000;

function byTime(one: RecordedEvent, other: RecordedEvent): number {
  return one.at - other.at;
}

/**
 * Returns the key that groups similar events for sampling, or `undefined` for an event that is
 * always kept.
 */
function subjectOf(event: RecordedEvent): string | undefined {
  switch (event.kind) {
    case 'node':
    case 'log':
    case 'refusal':
      return `${event.kind} ${event.id}`;
    case 'message':
      return `${event.from} ${event.to} ${event.type}`;
    case 'call':
      // Listed calls are all kept, because the code that lists them already limits their number.
      return event.isListed ? undefined : `call ${event.client}`;
    case 'traffic':
    case 'load':
      return event.kind;
    default:
      return undefined;
  }
}

/** Whether the node's role, term or state differs between `event` and the later event `after`. */
function isStateChange(event: RecordedEvent, after: RecordedEvent): boolean {
  if (event.kind !== 'node') return false;
  const { role, term, state } = after as NodeEvent;
  return event.role !== role || event.term !== term || event.state !== state;
}
