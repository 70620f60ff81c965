/**
 * Varies the order in which concurrent clients make their calls in `simulate`, so that a race shows
 * within a few seeds.
 *
 * In most seeds the clients take turns. One client sends call after call, and the others wait until
 * that client has finished or is itself waiting. At a few random calls, the running client is
 * _preempted_, and another client gets the turn. As in probabilistic concurrency testing (PCT;
 * Burckhardt et al., 2010), a race that needs only a few switches at the right calls is then likely
 * to occur, however many calls lie between them. The preemptions describe the whole order, so a
 * failure can be shrunk to those that matter.
 *
 * To the application, waiting for a turn looks like a slow process. It never takes longer than
 * `waitMsMax`. In the remaining seeds the clients run freely, over a slower network, so that calls
 * overlap.
 */
import { Prng } from '../../base/prng.ts';
import type { Clock } from '../../base/time/clock.ts';

/** The decision that a client gives up its turn before it sends a request. */
export interface Preemption {
  /** Identifies the request, and stays the same when the seed is rerun with fewer preemptions. */
  readonly point: string;
  /** The client's position in the queue of waiting clients, from 0 (first) to 1 (last). */
  readonly place: number;
}

/** The timing of one run. */
export interface Pace {
  readonly latencyMs: { readonly minMs: number; readonly maxMs: number };
  /** How long a client may be busy before it reads a message. */
  readonly busyMsMax: number;
  /** Decides whether a request is preempted. Absent if the clients run freely. */
  readonly preempts?: (request: Request) => Preemption | undefined;
}

interface Request extends Pick<Preemption, 'point'> {
  /** The number of similar requests of its client so far. */
  readonly rank: number;
  /** Whether the client has had the turn, so that a preemption would interrupt its work. */
  readonly isRunning: boolean;
}

/** A call takes about 0.3 ms at this pace. */
const quick = { latencyMs: { minMs: 0.02, maxMs: 0.06 }, busyMsMax: 0.02 };
const freePaces: readonly Pace[] = [
  { latencyMs: { minMs: 0.05, maxMs: 0.3 }, busyMsMax: 10 },
  { latencyMs: { minMs: 0.1, maxMs: 4 }, busyMsMax: 0.1 },
  { latencyMs: { minMs: 0.05, maxMs: 1 }, busyMsMax: 20 },
  { latencyMs: { minMs: 0.05, maxMs: 0.3 }, busyMsMax: 0.1 },
];
/**
 * Seeds cycle through these settings. `rate` is the probability of a preemption, and at 0 the
 * clients run freely. After every `depth` preemptions, there are none for `calmRequests` requests.
 */
const settings = [
  { rate: 1, depth: Infinity },
  { rate: 0.4, depth: 2 },
  { rate: 0.3, depth: 1 },
  { rate: 0, depth: 0 },
  { rate: 0.5, depth: Infinity },
  { rate: 0.15, depth: 2 },
  { rate: 0.35, depth: 3 },
  { rate: 0, depth: 0 },
] as const;
/** The number of requests without preemption that follow every `depth` preemptions. */
const calmRequests = 40;
/**
 * A client's first this many similar requests are preempted with the full probability. Later ones
 * are less likely to be preempted.
 */
const fullRanks = 2;
/** How long a client keeps its turn after a request. That covers a write that opens a session. */
const turnMs = 1;
const waitMsMax = 20;
/**
 * A client whose `place` is at least this waits for the full `waitMsMax`, even if no other client
 * wants the turn. That lets a client which is about to wake from a sleep go first.
 */
const patientPlace = 0.85;

export function paceOf(seed: number): Pace {
  const prng = new Prng(seed).fork('pace');
  const { rate, depth } = settings[(seed % settings.length || settings.length) - 1] ?? settings[0];
  if (rate === 0) return freePaces[Math.floor(seed / 4) % freePaces.length] as Pace;
  // When every call is preempted, the clients should advance in lockstep, so none gets a place that
  // would make it wait for the full `waitMsMax`.
  const placeMax = rate === 1 ? patientPlace : 1;
  let [count, calmLeft] = [0, 0];
  return {
    ...quick,
    preempts: ({ point, rank, isRunning }) => {
      calmLeft -= 1;
      // A client that did not have the turn may get a random place in the queue. This interrupts no
      // work, so it does not count towards `depth`.
      if (!isRunning)
        return prng.chance(1 / rank) ? { point, place: placeMax * prng.next() } : undefined;
      if (calmLeft > 0 || !prng.chance(rate * Math.min(1, fullRanks / rank))) return undefined;
      count += 1;
      if (count % depth === 0) calmLeft = calmRequests;
      return { point, place: placeMax * prng.next() };
    },
  };
}

/** Returns a pace that replays exactly these preemptions, for shrinking. */
export function listedPace(preemptions: readonly Preemption[]): Pace {
  const byPoint = new Map(preemptions.map((one) => [one.point, one]));
  return { ...quick, preempts: ({ point }) => byPoint.get(point) };
}

/** What `Turns` needs to know about a client. */
interface Sender {
  readonly id: string;
  readonly lastCall: { readonly kind: string } | undefined;
  stir(): void;
}

interface Wait {
  readonly place: number;
  readonly sinceMs: number;
}

/** Hands out the turns in one run. */
export class Turns {
  /** The preemptions so far. */
  readonly preemptions: Preemption[] = [];
  readonly #time: Clock;
  readonly #preempts: Pace['preempts'];
  /** The number of requests so far, by client and kind of call. */
  readonly #counts = new Map<string, number>();
  readonly #waiting = new Map<Sender, Wait>();
  /** The clients whose wait is over, and that have not sent their request yet. */
  readonly #admitted = new Set<Sender>();
  #current: Sender | undefined;
  #turnEndsMs = 0;
  #hasTimer = false;

  constructor(time: Clock, { preempts }: Pace) {
    this.#time = time;
    this.#preempts = preempts;
  }

  /**
   * Whether the client may send its requests now. If not, its `stir` method is called when its turn
   * comes.
   */
  maySend(sender: Sender): boolean {
    if (this.#preempts === undefined || this.#admitted.delete(sender)) return true;
    if (this.#waiting.has(sender)) return false;
    const kind = `${sender.id}\n${sender.lastCall?.kind}`;
    const rank = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, rank);
    const nowMs = this.#time.nowMs();
    const isTaken = nowMs < this.#turnEndsMs;
    const isRunning = isTaken && this.#current === sender;
    const preemption = this.#preempts({ point: `${kind} ${rank}`, rank, isRunning });
    const hasTurn = isTaken ? isRunning : this.#next(sender) === undefined;
    if (hasTurn && preemption === undefined) {
      this.#giveTurn(sender);
      return true;
    }
    if (preemption !== undefined) this.preemptions.push(preemption);
    this.#waiting.set(sender, { place: preemption?.place ?? 0.5, sinceMs: nowMs });
    if (hasTurn) {
      const next = this.#next(sender);
      // If nobody is waiting yet, leave the turn unused, for a client that is about to ask.
      if (next === undefined) this.#giveTurn(undefined);
      else this.#admit(next);
    }
    this.#setTimer();
    return false;
  }

  /**
   * Returns the waiting client with the lowest place, ignoring `previous` and those at or above
   * `patientPlace`.
   */
  #next(previous?: Sender): Sender | undefined {
    let best: Sender | undefined;
    let bestPlace = patientPlace;
    for (const [sender, { place }] of this.#waiting)
      if (sender !== previous && place < bestPlace) [best, bestPlace] = [sender, place];
    return best;
  }

  #giveTurn(sender: Sender | undefined): void {
    if (sender !== undefined) this.#current = sender;
    this.#turnEndsMs = this.#time.nowMs() + turnMs;
  }

  #admit(sender: Sender): void {
    this.#waiting.delete(sender);
    this.#admitted.add(sender);
    this.#giveTurn(sender);
    sender.stir();
  }

  #setTimer(): void {
    if (this.#hasTimer || this.#waiting.size === 0) return;
    this.#hasTimer = true;
    const leftMs = this.#turnEndsMs - this.#time.nowMs();
    this.#time.setTimer(leftMs > 0 ? leftMs : turnMs, () => {
      this.#hasTimer = false;
      const nowMs = this.#time.nowMs();
      for (const [sender, { sinceMs }] of this.#waiting)
        if (nowMs >= sinceMs + waitMsMax - turnMs) this.#admit(sender);
      const next = nowMs >= this.#turnEndsMs && (this.#next(this.#current) ?? this.#next());
      if (next) this.#admit(next);
      this.#setTimer();
    });
  }
}
