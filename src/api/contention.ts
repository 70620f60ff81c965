/**
 * Clients that read a key and then write it take turns when they all want it. Otherwise the one
 * that has won last wins again, because it knows the value first, and the others starve.
 *
 *     A   ████████████ ·  ·  ·  · · · · · ···████████████
 *     B   x x x  ·  · · · ·████████████ ·  ·  ·  ·  · · ·
 *
 * A client pauses after a streak of commits (█) to one key. One that pauses, or that keeps losing
 * (x), looks at the key (·) until it has stopped changing. The longer it has waited, the sooner it
 * believes that, and the longer its streak may be. So the turns go round. Nothing is locked, and a
 * client that ends holds up nobody.
 *
 * Times are counted in round trips of a commit.
 */
import { type Clock, sleep } from '../time/clock.js';
import type { CheckedCall } from './call-options.js';

/** A collision or two are chance, and the next try comes at once. */
const lossesMax = 3;
/** A streak ends with so many commits, but lasts at least and at most so long. */
interface StreakLimit {
  readonly commits: number;
  readonly msMin: number;
  readonly msMax: number;
}
/** Nobody has used the last pause. There is another one, because a loser leaves no trace. */
const alone: StreakLimit = { commits: 160, msMin: 100, msMax: 1_000 };
const crowded = { commitsMin: 16, commitsMax: 64, tripsPerCommit: 6, msMax: 100 } as const;
/** A key is free if it has not changed for so many round trips: at first, and after a long wait. */
const quietTrips = { first: 10, last: 2.5, halvedAfter: 16 } as const;
const quietMsMax = 100;
const lookTrips = 2.5;
/** Plain writes never pause. So after this time a call only tries. */
const patience = { trips: 256, msMax: 500 } as const;
/** Timers are no more exact. */
const tripMsMin = 0.25;
const streaksMax = 1_024;

interface Streak {
  commits: number;
  sinceMs: number;
  lastMs: number;
  limit: StreakLimit;
}

/** Resolves to the revision of a key, or to 0 if it does not exist. */
export type Look = () => Promise<number>;

/** What one client knows of the keys that it keeps writing. */
export class Contention {
  readonly clock: Clock;
  readonly streaks: Map<string, Streak> = new Map();
  tripMs: number = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The streak of a key whose next commit was sent at this time. A gap ends it. */
  streakOf(key: string, sentMs: number): Streak {
    const { streaks } = this;
    let streak = streaks.get(key);
    if (streak === undefined) {
      if (streaks.size >= streaksMax) this.#forget();
      streak = { commits: 0, sinceMs: sentMs, lastMs: sentMs, limit: alone };
      streaks.set(key, streak);
    }
    if (sentMs - streak.lastMs > quietTrips.first * this.tripMs) streak.commits = 0;
    if (streak.commits === 0) streak.sinceMs = sentMs;
    return streak;
  }

  /** Most keys are written once. Those that are not stay, unless they are many. */
  #forget(): void {
    const { streaks } = this;
    for (const [key, { commits }] of streaks) if (commits < 2) streaks.delete(key);
    if (streaks.size > streaksMax / 2) streaks.clear();
  }
}

/** One call, over all its tries. */
export class Contender {
  readonly #contention: Contention;
  readonly #call: Pick<CheckedCall, 'timeoutMs' | 'signal'>;
  #sentMs = 0;
  #losses = 0;
  #waitedMs = 0;

  constructor(contention: Contention, call: Pick<CheckedCall, 'timeoutMs' | 'signal'>) {
    this.#contention = contention;
    this.#call = call;
  }

  /** Whether the call has to `wait` before it commits to this key. */
  mustWait(key: string): boolean {
    const streak = this.#contention.streaks.get(key);
    if (streak === undefined || streak.commits < 2) return false;
    const { commits, msMin, msMax } = streak.limit;
    const lastedMs = streak.lastMs - streak.sinceMs;
    const isOver = lastedMs >= (streak.commits >= commits ? msMin : msMax);
    return isOver && this.#contention.streakOf(key, this.#contention.clock.nowMs()).commits > 0;
  }

  /** Call it when a commit leaves. */
  sent(): void {
    this.#sentMs = this.#contention.clock.nowMs();
  }

  /** The commit has changed these keys, which it had read. */
  won(keys: Iterable<string>): void {
    const nowMs = this.#noteTrip();
    for (const key of keys) {
      const streak = this.#contention.streakOf(key, this.#sentMs);
      streak.commits += 1;
      streak.lastMs = nowMs;
    }
  }

  /** The commit has failed because this key had changed. True if the call has to `wait` now. */
  lost(key: string): boolean {
    this.#noteTrip();
    this.#contention.streakOf(key, this.#sentMs).commits = 0;
    this.#losses += 1;
    return this.#losses >= lossesMax && this.#waitedMs < this.#patienceMs;
  }

  /** Waits until the key, which has this revision, is left alone. True if it has changed. */
  async wait(key: string, revision: number, look: Look): Promise<boolean> {
    const { clock, tripMs } = this.#contention;
    const { first, last, halvedAfter } = quietTrips;
    const { signal } = this.#call;
    let seen = revision;
    let lookMs = 0;
    for (let quietMs = 0; this.#waitedMs < this.#patienceMs; ) {
      // One that has lost must be quicker than one that only pauses.
      const age = (this.#waitedMs - quietMs) / (halvedAfter * tripMs) + Math.min(this.#losses, 1);
      const trips = last + (first - last) / 2 ** age;
      const leftMs = Math.min(trips * tripMs, quietMsMax) - quietMs;
      if (leftMs <= 0) break;
      const stepMs = Math.min(leftMs, lookTrips * tripMs, this.#patienceMs);
      const beganMs = clock.nowMs();
      // A look takes longer in some processes, which must not make them the last to notice.
      await sleep(clock, Math.max(stepMs - lookMs, 0), signal && { signal });
      const [before, askedMs] = [seen, clock.nowMs()];
      seen = await look();
      lookMs = clock.nowMs() - askedMs;
      const tookMs = Math.max(stepMs, clock.nowMs() - beganMs);
      quietMs = seen === before ? quietMs + tookMs : 0;
      this.#waitedMs += tookMs;
    }
    const streak = this.#contention.streakOf(key, clock.nowMs());
    streak.commits = 0;
    streak.limit = seen === revision && this.#losses === 0 ? alone : this.#crowdedLimit;
    return seen !== revision;
  }

  get #crowdedLimit(): StreakLimit {
    const { commitsMin, commitsMax, tripsPerCommit, msMax } = crowded;
    const earned = this.#waitedMs / (tripsPerCommit * this.#contention.tripMs);
    return { commits: Math.min(commitsMin + earned, commitsMax), msMin: 0, msMax };
  }

  get #patienceMs(): number {
    const { tripMs } = this.#contention;
    return Math.min(patience.trips * tripMs, patience.msMax, this.#call.timeoutMs / 8);
  }

  /** A slow commit says little about the next one. So the estimate rises slowly. */
  #noteTrip(): number {
    const contention = this.#contention;
    const nowMs = contention.clock.nowMs();
    const tookMs = Math.max(nowMs - this.#sentMs, tripMsMin);
    const { tripMs } = contention;
    const isKnown = tripMs < Number.POSITIVE_INFINITY;
    contention.tripMs = isKnown ? tripMs + (Math.min(tookMs, 2 * tripMs) - tripMs) / 8 : tookMs;
    return nowMs;
  }
}
