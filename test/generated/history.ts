/**
 * Records the calls, events and rounds of a generated program, and formats them for failure
 * reports.
 */
import { inspect } from 'node:util';
import { type Event, nowMs, type Outcome } from './agent.ts';
import type { Call } from './dice.ts';
import type { DeadEnd, Moment, Operation } from './search.ts';

/** A call that was made. */
export interface Made {
  readonly name: string;
  readonly call: Call;
  readonly sentMs: number;
  outcome?: Outcome;
  /** The time after which none of the call's requests can be in flight, if that is known. */
  lastMs?: number;
}

export interface Round {
  readonly beginMs: number;
  endMs: number;
  /** Whether a fault started in this round. */
  wasHurt?: boolean;
  /** Whether the round has a fault other than a client crash. */
  hasOutages?: boolean;
  /** Whether the effects of a fault may be visible in this round. */
  hasFaults: boolean;
  readonly calls: Made[];
}

export class History {
  readonly calls: Made[] = [];
  readonly events: (Event & { name: string })[] = [];
  readonly rounds: Round[] = [];
  /** The offset from `Date.now()` to `nowMs()`, accurate to 2 ms. */
  readonly dateToNowMs = nowMs() - Date.now();
  #ended: Made[] = [];

  get round(): Round {
    return this.rounds.at(-1);
  }

  get pending(): Made[] {
    return this.calls.filter(({ outcome }) => !outcome);
  }

  nextRound(): Round {
    if (this.round) this.round.endMs = nowMs();
    this.rounds.push({ beginMs: nowMs(), endMs: Infinity, hasFaults: false, calls: [] });
    return this.round;
  }

  /** Returns the rounds that overlap an interval. */
  roundsAt({ sinceMs, untilMs }: Moment): Round[] {
    return this.rounds.filter(({ beginMs, endMs }) => beginMs <= untilMs && endMs > sinceMs);
  }

  begin(name: string, call: Call): Made {
    const made = { name, call, sentMs: nowMs() };
    this.calls.push(made);
    this.round?.calls.push(made);
    return made;
  }

  end(made: Made, outcome: Outcome): void {
    made.outcome = outcome;
    this.#ended.push(made);
  }

  /** Returns the calls that have finished since this method was last called. */
  ended(): Made[] {
    return this.#ended.splice(0);
  }

  noteFault(): void {
    Object.assign(this.round, { wasHurt: true, hasFaults: true });
  }

  crash(name: string): void {
    this.noteFault();
    this.events.push({ name, type: 'crash', handle: name, atMs: nowMs() });
    for (const made of this.pending.filter((one) => one.name === name)) {
      made.outcome = { beginMs: made.sentMs, endMs: nowMs(), kind: 'unknown', code: 'crashed' };
    }
  }

  /** Throws an error that lists the calls and events of the round that contains `atMs`. */
  fail(what: string, atMs = nowMs()): never {
    const index = this.rounds.findLastIndex(({ beginMs }) => beginMs <= atMs);
    const { beginMs, endMs, calls, hasFaults } = this.rounds[Math.max(0, index)];
    const events = this.events.filter(({ atMs }) => atMs >= beginMs && atMs < endMs);
    const lines = [
      ...calls.filter(({ name }) => name !== 'observer').map((made) => [made.sentMs, lineOf(made)]),
      ...events.map(({ name, atMs, ...event }) => [atMs, `${atMs} ${name}: ${shown(event)}`]),
    ].sort(([a], [b]) => a - b);
    const head = `round ${index}, ${hasFaults ? 'with' : 'without'} faults:`;
    throw new Error([what, head, ...lines.slice(0, 80).map(([, line]) => line)].join('\n  '));
  }

  /** Throws an error that describes where the search for a linearization got stuck. */
  failAt(subject: string, { state, next, last, isCut }: DeadEnd<unknown>): never {
    const list = (operations) =>
      operations.map(({ made, ...rest }) => `\n    ${made ? lineOf(made) : shown(rest)}`).join('');
    const what = `the model cannot explain ${subject}${isCut ? ' in the steps that it has' : ''}: after${list(last)}\n  in ${shown(state)}`;
    this.fail(`${what}\n  none of these can follow:${list(next)}`, next[0].endMs);
  }
}

/** Returns when a call may take effect. For an unknown outcome, only `settle()` sets an end. */
export function timesOf({ sentMs, outcome, lastMs }: Made): Operation {
  const isOpen = !outcome || (outcome.kind === 'unknown' && outcome.done === undefined);
  const beginMs = outcome?.beginMs ?? sentMs;
  return isOpen ? { beginMs, endMs: Infinity, lastMs } : { beginMs, endMs: outcome.endMs };
}

export function shown(value: unknown): string {
  return inspect(value, { depth: 6, breakLength: Infinity, compact: 99, maxStringLength: 200 });
}

export function lineOf({ name, call, sentMs, outcome }: Made): string {
  const { beginMs = sentMs, endMs = '', ...rest } = outcome ?? {};
  return `${beginMs}..${endMs} ${name}: ${shown(call)}${outcome ? ` -> ${shown(rest)}` : ''}`;
}
