/**
 * What happened in a recording, over all its time: who led, which faults there were, what was done.
 */

import { electionText } from '../../src/lab/recording/headline.js';
import { MemberNarrator } from '../../src/lab/recording/members.js';
import type {
  CallEvent,
  MembersEvent,
  NodeEvent,
  RecordedEvent,
  VerdictEvent,
} from '../../src/lab/recording/recording.js';
import { type Reign, Reigns } from '../../src/lab/recording/reigns.js';
import { counted } from '../shared/words.js';

/** Something that lasted. */
interface Span {
  readonly from: number;
  /** `Infinity`: it still lasts. */
  to: number;
}

export interface FaultSpan extends Span {
  readonly text: string;
}

export interface Happening {
  readonly at: number;
  readonly text: string;
  readonly kind: 'election' | 'members' | 'fault' | 'verdict' | 'change' | 'failure';
}

/** Calls that end within the same moment are one mark on the strip. */
export const callsBinMs = 20;

const badness = { ok: 0, fail: 1, info: 2 };

export class Chronicle {
  readonly #reigns = new Reigns();
  readonly reigns: readonly Reign[] = this.#reigns.all;
  readonly faults: FaultSpan[] = [];
  readonly jointPhases: Span[] = [];
  readonly happenings: Happening[] = [];
  /** The worst that calls came to, by `callsBinMs` of the recording. */
  readonly calls = new Map<number, CallEvent['outcome']>();
  /** For the charts: time in s, calls per second, and two latencies. */
  readonly load: [number[], number[], (number | null)[], (number | null)[]] = [[], [], [], []];
  readonly #faultOf = new Map<string, FaultSpan>();
  readonly #narrator = new MemberNarrator();

  add(events: readonly RecordedEvent[]): void {
    for (const event of events) this.#add(event);
  }

  #add(event: RecordedEvent): void {
    const { at } = event;
    switch (event.kind) {
      case 'members':
        this.#noteMembers(event, at);
        break;
      case 'node':
        this.#noteRole(event, at);
        break;
      case 'election':
        this.happenings.push({ at, text: electionText(event), kind: 'election' });
        break;
      case 'refusal':
        this.happenings.push({ at, text: event.text, kind: 'election' });
        break;
      case 'fault': {
        const text = event.isOver ? `Over: ${event.text}` : event.text;
        const before = this.#faultOf.get(event.fault);
        // It has other links, because a node has come or gone.
        if (before !== undefined && !event.isOver) break;
        // A fault that takes no time is told once.
        if (before?.from !== at) this.happenings.push({ at, text, kind: 'fault' });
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
          this.happenings.push({ at, text: `${event.client}: ${event.text}`, kind: 'change' });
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
        this.happenings.push({ at, text: verdictText(event), kind: 'verdict' });
        break;
      case 'failure':
        this.happenings.push({ at, text: `The test fails: ${event.text}`, kind: 'failure' });
        break;
      default:
        break;
    }
  }

  #count(outcome: CallEvent['outcome'], bin: number): void {
    const before = this.calls.get(bin) ?? 'ok';
    this.calls.set(bin, badness[outcome] > badness[before] ? outcome : before);
  }

  #noteMembers(members: MembersEvent, at: number): void {
    for (const text of this.#narrator.tell(members)) {
      this.happenings.push({ at, text, kind: 'members' });
    }
    const lasts = ({ to }: Span): boolean => to === Number.POSITIVE_INFINITY;
    for (const { id } of this.reigns.filter(lasts)) {
      if (!members.nodes.includes(id)) this.#reigns.end(id, at);
    }
    const phase = this.jointPhases.find(lasts);
    if (members.outgoing === undefined) {
      if (phase !== undefined) phase.to = at;
    } else if (phase === undefined) {
      this.jointPhases.push({ from: at, to: Number.POSITIVE_INFINITY });
    }
  }

  /** A reign lasts for as long as the node itself believes that it leads. */
  #noteRole({ id, term, role, state }: NodeEvent, at: number): void {
    const leads = role === 'leader' && (state === 'running' || state === 'paused');
    if (leads) this.#reigns.lead(id, term, at);
    else this.#reigns.end(id, at);
  }
}

export function verdictText({ verdict, operations, reason }: VerdictEvent): string {
  if (verdict === 'linearizable') return `Yes: ${counted(operations, 'call')}, all linearizable`;
  return `${verdict === 'illegal' ? 'No' : 'Not known'}: ${reason}`;
}
