/** What happened in a film, over all its time: who led, which faults there were, what was done. */

import { electionText } from '../../src/lab/recording/headline.js';
import type { CallShot, NodeShot, Shot, VerdictShot } from '../../src/lab/recording/recording.js';
import { counted } from '../shared/words.js';

/** Something that lasted. */
interface Span {
  readonly from: number;
  /** `Infinity`: it still lasts. */
  to: number;
}

export interface Reign extends Span {
  readonly id: string;
  readonly term: number;
}

export interface Trouble extends Span {
  readonly text: string;
}

export interface Happening {
  readonly at: number;
  readonly text: string;
  readonly kind: 'election' | 'fault' | 'verdict' | 'change';
}

/** Calls that end within the same moment are one mark on the strip. */
export const callsBinMs = 20;

const badness = { ok: 0, fail: 1, info: 2 };

export class Chronicle {
  readonly reigns: Reign[] = [];
  readonly troubles: Trouble[] = [];
  readonly happenings: Happening[] = [];
  /** The worst that calls came to, by `callsBinMs` of the film. */
  readonly calls = new Map<number, CallShot['outcome']>();
  /** For the charts: time in s, calls per second, and two latencies. */
  readonly load: [number[], number[], (number | null)[], (number | null)[]] = [[], [], [], []];
  readonly #reignOf = new Map<string, Reign>();
  readonly #troubleOf = new Map<string, Trouble>();

  add(shots: readonly Shot[]): void {
    for (const shot of shots) this.#add(shot);
  }

  #add(shot: Shot): void {
    const { at } = shot;
    switch (shot.kind) {
      case 'node':
        this.#crown(shot, at);
        break;
      case 'election':
        this.happenings.push({ at, text: electionText(shot), kind: 'election' });
        break;
      case 'fault': {
        const text = shot.isOver ? `Over: ${shot.text}` : shot.text;
        this.happenings.push({ at, text, kind: 'fault' });
        const before = this.#troubleOf.get(shot.fault);
        if (before !== undefined) before.to = at;
        this.#troubleOf.delete(shot.fault);
        if (shot.isOver) break;
        const trouble = { from: at, to: Number.POSITIVE_INFINITY, text: shot.text };
        this.#troubleOf.set(shot.fault, trouble);
        this.troubles.push(trouble);
        break;
      }
      case 'call':
        this.#count(shot.outcome, Math.floor(at / callsBinMs));
        if (shot.client.startsWith('watch ')) {
          this.happenings.push({ at, text: `${shot.client}: ${shot.text}`, kind: 'change' });
        }
        break;
      case 'load': {
        const [times, calls, medians, slowest] = this.load;
        times.push(at / 1_000);
        calls.push(shot.callsPerSecond);
        medians.push(shot.p50Ms);
        slowest.push(shot.p99Ms);
        break;
      }
      case 'verdict':
        this.happenings.push({ at, text: verdictText(shot), kind: 'verdict' });
        break;
      default:
        break;
    }
  }

  #count(outcome: CallShot['outcome'], bin: number): void {
    const before = this.calls.get(bin) ?? 'ok';
    this.calls.set(bin, badness[outcome] > badness[before] ? outcome : before);
  }

  /** A reign lasts for as long as the node itself believes that it leads. */
  #crown({ id, term, role, state }: NodeShot, at: number): void {
    const before = this.#reignOf.get(id);
    const leads = role === 'leader' && (state === 'running' || state === 'paused');
    if (before?.term === term && leads) return;
    if (before !== undefined) before.to = at;
    this.#reignOf.delete(id);
    if (!leads) return;
    const reign = { id, term, from: at, to: Number.POSITIVE_INFINITY };
    this.#reignOf.set(id, reign);
    this.reigns.push(reign);
  }
}

export function verdictText({ verdict, operations, reason }: VerdictShot): string {
  if (verdict === 'linearizable') return `Yes: ${counted(operations, 'call')}, all linearizable`;
  return `${verdict === 'illegal' ? 'No' : 'Not known'}: ${reason}`;
}
