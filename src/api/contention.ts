/**
 * Clients that read a key and then write it take turns when they all want it. Otherwise the one
 * that has won last wins again, because it knows the value first, and the others starve.
 *
 *     A   ████████████ ·  ·  ·  ·  ·  ·  ·  · ████████████
 *     B   x x x ·  ·  ·  ████████████ ·  ·  ·  ·  ·  ·  ·
 *
 * A client pauses after a streak of commits (█) to one key. It also waits if it keeps losing
 * (x). Meanwhile it polls the key (·) until that stops changing. The more streaks others have had since
 * its own, the sooner it believes that. So the turns go round. Nothing is locked, and a client that ends holds up
 * nobody.
 *
 * Times are counted in round trips of a commit.
 */
import { type Clock, sleep } from '../base/time/clock.js';
import type { CheckedCall } from './call-options.js';
import { type EngineBounds, engineBounds } from './engine-bounds.js';

/** A collision or two are chance, and the next try comes at once. */
const lossesMax = 3;
/**
 * A streak ends with so many commits, within these times. A key that it has left is then free if it
 * does not change for `quietTrips`. A client pauses even if it seems alone, because it cannot see
 * the failed commits of others.
 */
const streaks = {
  /** Another client has had a streak during the last pause. */
  crowded: { commits: 32, msMin: 0, msMax: 125, quietTrips: 32 },
  /** There was no pause yet, or only a few changes in it. */
  unsure: { commits: 32, msMin: 40, msMax: 125, quietTrips: 12 },
  alone: { commits: 128, msMin: 200, msMax: 1_000, quietTrips: 10 },
} as const;
/** The quiet that is needed falls to this. Another client's streak has shorter gaps. */
const quietTripsMin = 3;
/** Clients that look less often would notice the end of a streak in the order of chance. */
const lookTrips = 2;
const quietMsMax = 100;
/** So many changes during a wait are a streak of another client. */
const changesOfCrowd = 3;
/** Plain writes never pause. So after this time a call only tries. */
const patience = { trips: 512, msMax: 500 } as const;
/** Timers, and the scheduling of processes, are no more exact. */
const tripMsMin = 1;

/** How a client has fared with one key. */
interface Standing {
  company: keyof typeof streaks;
  /** The commits of its streak, and the time that they have taken. Losses do not end it. */
  commits: number;
  spentMs: number;
  /** When it has last won or lost. */
  lastMs: number;
  /** The revisions of the key when its last wait has ended (0: unknown), and its last streak. */
  resumedAt: number;
  pausedAt: number;
  /** By how much the revision has grown with each commit of that streak, because of other keys. */
  stride: number;
  /** Since it has last won twice in a row. */
  losses: number;
  hasWon: boolean;
}

/** Resolves to the revision of a key, or to 0 if it does not exist. */
export type Look = () => Promise<number>;

/** What one client knows of the keys that it keeps writing. */
export class Contention {
  readonly clock: Clock;
  standings: Map<string, Standing> = new Map();
  tripMs: number = Number.POSITIVE_INFINITY;
  readonly #keysMax: number;

  constructor(clock: Clock, bounds: EngineBounds = engineBounds) {
    this.#keysMax = bounds.contendedKeysMax;
    this.clock = clock;
  }

  /** For a commit that was sent at this time. A client that has left the key alone begins anew. */
  standingOf(key: string, sentMs: number): Standing {
    let standing = this.standings.get(key);
    if (standing === undefined) {
      if (this.standings.size >= this.#keysMax) this.#forget();
      standing = {
        company: 'unsure',
        commits: 0,
        spentMs: 0,
        lastMs: sentMs,
        resumedAt: 0,
        pausedAt: Number.NEGATIVE_INFINITY,
        stride: 1,
        losses: 0,
        hasWon: false,
      };
      this.standings.set(key, standing);
    } else if (sentMs - standing.lastMs > streaks.alone.quietTrips * this.tripMs) {
      standing.commits = 0;
      standing.spentMs = 0;
      standing.losses = 0;
      standing.resumedAt = 0;
      standing.lastMs = sentMs;
      if (standing.company === 'alone') standing.company = 'unsure';
    }
    return standing;
  }

  /** A slow commit says little about the next one. So the estimate falls quickly, and rises slowly. */
  noteTrip(tookMs: number): void {
    const { tripMs } = this;
    const risen = Math.min(tookMs, 1.02 * tripMs);
    this.tripMs = Math.max(tookMs < tripMs / 2 ? tookMs : Math.max(risen, 0.9 * tripMs), tripMsMin);
  }

  /** Most keys are written once. Those that are not stay, unless they are many. */
  #forget(): void {
    const kept = new Map<string, Standing>();
    this.standings.forEach((standing, key) => {
      if (standing.commits >= 2 || standing.losses > 0) kept.set(key, standing);
    });
    this.standings = kept.size > this.#keysMax / 2 ? new Map() : kept;
  }
}

/** One call, over all its tries. */
export class Contender {
  readonly #contention: Contention;
  readonly #call: Pick<CheckedCall, 'timeoutMs' | 'signal'>;
  #sentMs = 0;
  /** Of the streak that this call has ended, until it waits. */
  #endedCommits = 0;
  #losses = 0;
  #waitedMs = 0;

  constructor(contention: Contention, call: Pick<CheckedCall, 'timeoutMs' | 'signal'>) {
    this.#contention = contention;
    this.#call = call;
  }

  /** Whether the streak of this key is over. Then the call has to `wait` before it commits. */
  mustWait(key: string): boolean {
    const contention = this.#contention;
    if ((contention.standings.get(key)?.commits ?? 0) < 2) return false;
    const nowMs = contention.clock.nowMs();
    const standing = contention.standingOf(key, nowMs);
    const { commits, msMin, msMax } = streaks[standing.company];
    if (standing.spentMs <= (standing.commits >= commits ? msMin : msMax)) return false;
    this.#endedCommits = standing.commits;
    standing.commits = 0;
    standing.spentMs = 0;
    return true;
  }

  /** Call it when a commit leaves. */
  sent(): void {
    this.#sentMs = this.#contention.clock.nowMs();
  }

  /** The commit has changed these keys, which it had read. */
  won(keys: Iterable<string>): void {
    const nowMs = this.#answered();
    for (const key of keys) {
      const standing = this.#contention.standingOf(key, this.#sentMs);
      standing.commits += 1;
      standing.spentMs += nowMs - standing.lastMs;
      standing.lastMs = nowMs;
      if (standing.hasWon) standing.losses = 0;
      standing.hasWon = true;
    }
  }

  /** The commit has failed because this key had changed. True if the call has to `wait` now. */
  lost(key: string): boolean {
    const nowMs = this.#answered();
    const standing = this.#contention.standingOf(key, this.#sentMs);
    standing.lastMs = nowMs;
    standing.hasWon = false;
    standing.company = 'crowded';
    standing.losses += 1;
    this.#losses += 1;
    return (
      Math.max(standing.losses, this.#losses) >= lossesMax && this.#waitedMs < this.#patienceMs
    );
  }

  /** Waits until the key, which has this revision, is left alone. True if it has changed. */
  async wait(key: string, revision: number, look: Look): Promise<boolean> {
    const { clock, tripMs } = this.#contention;
    const { signal } = this.#call;
    const standing = this.#contention.standingOf(key, clock.nowMs());
    if (this.#endedCommits > 0) notePause(standing, revision, this.#endedCommits);
    this.#endedCommits = 0;
    let seen = revision;
    let changes = 0;
    // How long the key has stayed as it is. A look takes longer in some processes, so its time counts.
    let stillMs = 0;
    let quietMs = quietMsFor(standing, seen, tripMs);
    while (stillMs < quietMs && this.#waitedMs < this.#patienceMs) {
      const [before, beganMs] = [seen, clock.nowMs()];
      const pauseMs = Math.min(lookTrips * tripMs, quietMs - stillMs, this.#patienceMs);
      await sleep(clock, pauseMs, signal && { signal });
      const askedMs = clock.nowMs();
      seen = await look();
      const spentMs = Math.max(pauseMs, clock.nowMs() - beganMs);
      this.#waitedMs += spentMs;
      stillMs += spentMs;
      if (seen === before) continue;
      changes += 1;
      if (changes >= changesOfCrowd) standing.company = 'crowded';
      stillMs = clock.nowMs() - askedMs;
      quietMs = quietMsFor(standing, seen, tripMs);
    }
    if (changes < changesOfCrowd && standing.losses === 0) {
      standing.company = changes === 0 ? 'alone' : 'unsure';
    }
    standing.lastMs = clock.nowMs();
    standing.resumedAt = seen;
    return seen !== revision;
  }

  get #patienceMs(): number {
    const { tripMs } = this.#contention;
    return Math.min(patience.trips * tripMs, patience.msMax, this.#call.timeoutMs / 8);
  }

  #answered(): number {
    const nowMs = this.#contention.clock.nowMs();
    this.#contention.noteTrip(nowMs - this.#sentMs);
    return nowMs;
  }
}

function notePause(standing: Standing, revision: number, commits: number): void {
  const { resumedAt } = standing;
  standing.stride = resumedAt > 0 ? Math.max(1, (revision - resumedAt) / commits) : 1;
  standing.pausedAt = revision;
}

/** How long a key must stay at this revision. */
function quietMsFor(standing: Standing, revision: number, tripMs: number): number {
  const { quietTrips } = streaks[standing.company];
  // The streaks of others since its own. By the clock, a quick client would count too many.
  const halvings =
    Math.abs(revision - standing.pausedAt) / standing.stride / streaks.crowded.commits;
  const trips = quietTripsMin + (quietTrips - quietTripsMin) / 2 ** halvings;
  return Math.min(trips * tripMs, quietMsMax);
}
