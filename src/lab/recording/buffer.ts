/**
 * Collects the shots of a film, and keeps it small enough to open and to send.
 *
 * A busy cluster sends millions of messages. When there are too many shots, the reel keeps only one
 * in a few ms of each node, link and client. Elections, faults and verdicts all stay, and so does
 * the last state of every node.
 */
import type { Film, NodeShot, Shot } from './recording.js';

/** About 10 MB as JSON. */
const shotsMax = 50_000;

export class Reel {
  #shots: Shot[] = [];
  readonly #max: number;
  /** Of each node, link and client, one shot is kept in so many ms. */
  #stepMs = 0;
  readonly #lost = { messages: 0, calls: 0 };

  constructor(max: number = shotsMax) {
    this.#max = max;
  }

  /** Adds a shot. It may be older than those before it. */
  add(shot: Shot): void {
    this.#shots.push(inMicros(shot));
    if (this.#shots.length >= 2 * this.#max) this.#thin();
  }

  finish(title: string, nodes: readonly string[]): Film {
    if (this.#shots.length > this.#max) this.#thin();
    const shots = this.#shots.sort(byTime);
    const { messages, calls } = this.#lost;
    const lost = [
      messages > 0 ? [`${messages.toLocaleString('en')} messages`] : [],
      calls > 0 ? [`${calls.toLocaleString('en')} calls`] : [],
    ].flat();
    if (lost.length === 0) return { title, nodes, shots };
    return { title, nodes, shots, leftOut: `${lost.join(' and ')} are left out.` };
  }

  #thin(): void {
    this.#shots.sort(byTime);
    // What has come since the last time is as dense as ever.
    this.#keepOneInStep();
    while (this.#shots.length > this.#max && this.#stepMs < stepMsMax) {
      this.#stepMs = Math.max(1, 2 * this.#stepMs);
      this.#keepOneInStep();
    }
  }

  /** From the end to the beginning, so that the last state of each node stays. */
  #keepOneInStep(): void {
    const next = new Map<string, Shot>();
    const kept = this.#shots.toReversed().filter((shot) => {
      const subject = subjectOf(shot);
      if (subject === undefined) return true;
      const after = next.get(subject);
      if (after && after.at - shot.at < this.#stepMs && !isTurningPoint(shot, after)) {
        if (shot.kind === 'message') this.#lost.messages += 1;
        if (shot.kind === 'call') this.#lost.calls += 1;
        return false;
      }
      next.set(subject, shot);
      return true;
    });
    this.#shots = kept.reverse();
  }
}

/** Without the digits of times that nobody can see. */
function inMicros(shot: Shot): Shot {
  const round = (ms: number): number => Math.round(ms * 1_000) / 1_000;
  const at = round(shot.at);
  if (shot.kind === 'call') return { ...shot, at, begunAt: round(shot.begunAt) };
  if (shot.kind !== 'message') return { ...shot, at };
  return { ...shot, at, until: shot.until === null ? null : round(shot.until) };
}

/** A run of days would still have that many shots of each node. */
const stepMsMax = 3_600_000;

function byTime(one: Shot, other: Shot): number {
  return one.at - other.at;
}

/** What a shot is about, if others of the same are like it. */
function subjectOf(shot: Shot): string | undefined {
  switch (shot.kind) {
    case 'node':
    case 'log':
      return `${shot.kind} ${shot.id}`;
    case 'message':
      return `${shot.from} ${shot.to} ${shot.type}`;
    case 'call':
      return `call ${shot.client}`;
    case 'traffic':
    case 'load':
      return shot.kind;
    default:
      return undefined;
  }
}

/** Whether a node has another role, term or state after this shot. */
function isTurningPoint(shot: Shot, after: Shot): boolean {
  if (shot.kind !== 'node') return false;
  const { role, term, state } = after as NodeShot;
  return shot.role !== role || shot.term !== term || shot.state !== state;
}
