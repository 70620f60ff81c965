/**
 * The web dashboard's summary of a whole cluster recording, as opposed to its state at one moment.
 * `RecordingSummary` consumes recorded events and accumulates leadership periods, fault intervals,
 * joint configurations, call outcomes, load samples and a list of notable events. The timeline
 * strip, the event list and the load charts are drawn from it.
 */

import { electionText, faultEndText, verdictText } from '../../src/lab/recording/headline.ts';
import { type LeaderTerm, LeaderTerms } from '../../src/lab/recording/leader-terms.ts';
import { MemberNarrator } from '../../src/lab/recording/members.ts';
import type {
  CallEvent,
  MembersEvent,
  NodeEvent,
  RecordedEvent,
} from '../../src/lab/recording/recording.ts';

/** A time interval. */
interface Span {
  readonly from: number;
  /** The end time, or `Infinity` if the interval is still open. */
  to: number;
}

export interface FaultSpan extends Span {
  readonly text: string;
}

/** A notable event, as a sentence for the dashboard's event list. */
export interface NotableEvent {
  readonly at: number;
  readonly text: string;
  readonly kind: 'election' | 'members' | 'fault' | 'verdict' | 'change' | 'failure';
}

/**
 * Calls that complete within the same interval of this length share one mark on the timeline strip.
 */
export const callsBinMs = 20;

const severity = { ok: 0, fail: 1, info: 2 };

export class RecordingSummary {
  readonly #leaderTerms = new LeaderTerms();
  readonly leaderTerms: readonly LeaderTerm[] = this.#leaderTerms.all;
  readonly faults: FaultSpan[] = [];
  readonly jointPhases: Span[] = [];
  readonly notableEvents: NotableEvent[] = [];
  /** The worst call outcome in each interval of `callsBinMs`, by interval number. */
  readonly calls = new Map<number, CallEvent['outcome']>();
  /**
   * The columns for the load charts: time in seconds, calls per second, p50 latency and p99
   * latency.
   */
  readonly load: [number[], number[], (number | null)[], (number | null)[]] = [[], [], [], []];
  readonly #faultOf = new Map<string, FaultSpan>();
  readonly #down = new Set<string>();
  readonly #narrator = new MemberNarrator();

  add(events: readonly RecordedEvent[]): void {
    for (const event of events) this.#add(event);
  }

  #add(event: RecordedEvent): void {
    const { at } = event;
    switch (event.kind) {
      case 'members':
        this.#recordMembers(event, at);
        break;
      case 'node':
        this.#recordRole(event, at);
        break;
      case 'election':
        // A simulation or playback ends a crashed leader's term with a step, just before the crash.
        if (event.step === 'stepped down' && this.#down.has(event.id)) break;
        this.notableEvents.push({ at, text: electionText(event), kind: 'election' });
        break;
      case 'refusal':
        this.notableEvents.push({ at, text: event.text, kind: 'election' });
        break;
      case 'fault': {
        const text = event.isOver ? faultEndText(event.text) : event.text;
        const before = this.#faultOf.get(event.fault);
        // An active fault is reported again when its links change because a node joined or left.
        if (before !== undefined && !event.isOver) break;
        // List an instantaneous fault only once, without a separate line for its end.
        if (before?.from !== at) this.notableEvents.push({ at, text, kind: 'fault' });
        if (before !== undefined) before.to = at;
        this.#faultOf.delete(event.fault);
        if (event.isOver) break;
        const fault = { from: at, to: Number.POSITIVE_INFINITY, text: event.text };
        this.#faultOf.set(event.fault, fault);
        this.faults.push(fault);
        break;
      }
      case 'call':
        if (!event.isEvent) this.#count(event.outcome, Math.floor(at / callsBinMs));
        if (event.isListed || event.client.startsWith('watch ')) {
          this.notableEvents.push({ at, text: `${event.client}: ${event.text}`, kind: 'change' });
        }
        break;
      case 'load': {
        const [times, calls, medians, slowest] = this.load;
        times.push(at / 1_000);
        calls.push(event.callsPerSecond);
        medians.push(event.p50Ms);
        slowest.push(event.p99Ms);
        break;
      }
      case 'verdict':
        this.notableEvents.push({ at, text: verdictText(event), kind: 'verdict' });
        break;
      case 'failure':
        this.notableEvents.push({ at, text: `The test failed: ${event.text}`, kind: 'failure' });
        break;
      default:
        break;
    }
  }

  #count(outcome: CallEvent['outcome'], bin: number): void {
    const before = this.calls.get(bin) ?? 'ok';
    this.calls.set(bin, severity[outcome] > severity[before] ? outcome : before);
  }

  #recordMembers(members: MembersEvent, at: number): void {
    for (const text of this.#narrator.describe(members)) {
      this.notableEvents.push({ at, text, kind: 'members' });
    }
    const lasts = ({ to }: Span): boolean => to === Number.POSITIVE_INFINITY;
    for (const { id } of this.leaderTerms.filter(lasts)) {
      if (!members.nodes.includes(id)) this.#leaderTerms.end(id, at);
    }
    const phase = this.jointPhases.find(lasts);
    if (members.outgoing === undefined) {
      if (phase !== undefined) phase.to = at;
    } else if (phase === undefined) {
      this.jointPhases.push({ from: at, to: Number.POSITIVE_INFINITY });
    }
  }

  /**
   * Updates the leadership periods. A period lasts for as long as the node believes it is leader.
   */
  #recordRole({ id, term, role, state }: NodeEvent, at: number): void {
    if (state === 'down') this.#down.add(id);
    else this.#down.delete(id);
    const leads = role === 'leader' && (state === 'running' || state === 'paused');
    if (leads) this.#leaderTerms.lead(id, term, at);
    else this.#leaderTerms.end(id, at);
  }
}
