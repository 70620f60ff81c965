/**
 * Client-side backoff that keeps optimistic read-modify-write calls, such as transactions, fair
 * when several clients contend for one key. Without it, the last winner would keep winning, because
 * it is the first to know the new value, and the other clients would starve.
 *
 *     A   ████████████ ·  ·  ·  ·  ·  ·  ·  · ████████████
 *     B   x x x ·  ·  ·  ████████████ ·  ·  ·  ·  ·  ·  ·
 *
 * A client pauses after a streak of successful commits (█) to one key, and also after repeated
 * conflicts (x). While paused, it polls the key (·) until the key has been unchanged for a quiet
 * period. The more streaks other clients have had since its own, the shorter that period, so the
 * clients take turns. Nothing is locked, so a client that exits blocks nobody.
 *
 * `Contention` holds a client's statistics for each key, and `Contender` applies them to one call.
 * Names that end in `Trips` are durations, measured in commit round trips.
 */
import { type Clock, sleep } from '../../base/time/clock.ts';
import type { CheckedCall } from '../call-options.ts';
import { type EngineLimits, engineLimits } from '../engine-limits.ts';

/**
 * The number of conflicts after which a call pauses. One or two can be coincidence, and are retried
 * immediately.
 */
const lossesMax = 3;
/**
 * The length of a streak, by how contended the key seems. A streak ends after `commits` commits,
 * but lasts at least `msMin` and at most `msMax`. The client then considers the key free once it
 * has not changed for `quietTrips`. A client pauses even if it seems to be alone, because it cannot
 * see the failed commits of others.
 */
const streaks = {
  /** Another client had a streak during the last pause, or a commit has conflicted. */
  crowded: { commits: 32, msMin: 0, msMax: 125, quietTrips: 32 },
  /** There has been no pause yet, or the key changed only a few times during the last one. */
  unsure: { commits: 32, msMin: 40, msMax: 125, quietTrips: 12 },
  alone: { commits: 128, msMin: 200, msMax: 1_000, quietTrips: 10 },
} as const;
/** The shortest quiet period. The gaps within another client's streak are shorter than this. */
const quietTripsMin = 3;
/**
 * The polling interval. With less frequent polls, chance would decide which client first notices
 * the end of a streak.
 */
const pollTrips = 2;
const quietMsMax = 100;
/** This many changes during a wait count as a streak of another client. */
const crowdedChangesMin = 3;
/**
 * The limit on a call's total waiting time, after which it retries without pausing. Plain writes
 * never pause, so the key may never become quiet.
 */
const waitLimit = { trips: 512, msMax: 500 } as const;
/**
 * The lower limit of the round-trip estimate. Timers and process scheduling are no more precise.
 */
const tripMsMin = 1;

/** A client's contention statistics for one key. */
interface KeyStats {
  level: keyof typeof streaks;
  /**
   * The number of commits in the current streak, and the time they took. A conflict does not end
   * the streak.
   */
  commits: number;
  spentMs: number;
  /** The time of the last successful or conflicting commit. */
  lastMs: number;
  /**
   * The key's revision at the end of the last wait (0 if unknown), and at the end of the last
   * streak.
   */
  resumedAt: number;
  pausedAt: number;
  /**
   * The average revision increase per commit in the last streak. Writes to other keys raise it
   * above 1.
   */
  stride: number;
  /** The number of conflicts since the client last succeeded twice in a row. */
  losses: number;
  /** Whether the client's last commit to the key succeeded. */
  hasWon: boolean;
}

/** Resolves to the revision of a key, or to 0 if it does not exist. */
export type PollRevision = () => Promise<number>;

/** One client's statistics on the keys that it writes repeatedly, and its round-trip estimate. */
export class Contention {
  readonly clock: Clock;
  statsByKey: Map<string, KeyStats> = new Map();
  tripMs: number = Number.POSITIVE_INFINITY;
  readonly #keysMax: number;

  constructor(clock: Clock, bounds: EngineLimits = engineLimits) {
    this.#keysMax = bounds.contendedKeysMax;
    this.clock = clock;
  }

  /**
   * Returns the statistics of a key for a commit sent at `sentMs`, creating them if necessary. The
   * streak and the conflict count are reset if the client has not written the key for a while.
   */
  statsOf(key: string, sentMs: number): KeyStats {
    let stats = this.statsByKey.get(key);
    if (stats === undefined) {
      if (this.statsByKey.size >= this.#keysMax) this.#evict();
      stats = {
        level: 'unsure',
        commits: 0,
        spentMs: 0,
        lastMs: sentMs,
        resumedAt: 0,
        pausedAt: Number.NEGATIVE_INFINITY,
        stride: 1,
        losses: 0,
        hasWon: false,
      };
      this.statsByKey.set(key, stats);
    } else if (sentMs - stats.lastMs > streaks.alone.quietTrips * this.tripMs) {
      stats.commits = 0;
      stats.spentMs = 0;
      stats.losses = 0;
      stats.resumedAt = 0;
      stats.lastMs = sentMs;
      if (stats.level === 'alone') stats.level = 'unsure';
    }
    return stats;
  }

  /**
   * Updates the round-trip estimate. One slow commit says little about the next, so the estimate
   * falls quickly and rises slowly.
   */
  recordRoundTrip(tookMs: number): void {
    const { tripMs } = this;
    const risen = Math.min(tookMs, 1.02 * tripMs);
    this.tripMs = Math.max(tookMs < tripMs / 2 ? tookMs : Math.max(risen, 0.9 * tripMs), tripMsMin);
  }

  /**
   * Drops the keys that were written only once without a conflict, which is most of them. If too
   * many keys remain, drops them all.
   */
  #evict(): void {
    const kept = new Map<string, KeyStats>();
    this.statsByKey.forEach((stats, key) => {
      if (stats.commits >= 2 || stats.losses > 0) kept.set(key, stats);
    });
    this.statsByKey = kept.size > this.#keysMax / 2 ? new Map() : kept;
  }
}

/** Applies the backoff to one call, across all of its attempts. */
export class Contender {
  readonly #contention: Contention;
  readonly #call: Pick<CheckedCall, 'timeoutMs' | 'signal'>;
  #sentMs = 0;
  /** The length of the streak that `mustWait` has just ended. Reset by `wait`. */
  #endedCommits = 0;
  #losses = 0;
  #waitedMs = 0;

  constructor(contention: Contention, call: Pick<CheckedCall, 'timeoutMs' | 'signal'>) {
    this.#contention = contention;
    this.#call = call;
  }

  /**
   * Returns true if the client's streak on this key is over, in which case the call must `wait`
   * before it commits.
   */
  mustWait(key: string): boolean {
    const contention = this.#contention;
    if ((contention.statsByKey.get(key)?.commits ?? 0) < 2) return false;
    const nowMs = contention.clock.nowMs();
    const stats = contention.statsOf(key, nowMs);
    const { commits, msMin, msMax } = streaks[stats.level];
    if (stats.spentMs <= (stats.commits >= commits ? msMin : msMax)) return false;
    this.#endedCommits = stats.commits;
    stats.commits = 0;
    stats.spentMs = 0;
    return true;
  }

  /** Records that a commit is being sent. */
  sent(): void {
    this.#sentMs = this.#contention.clock.nowMs();
  }

  /** Records a successful commit that changed these keys after reading them. */
  won(keys: Iterable<string>): void {
    const nowMs = this.#recordResponse();
    for (const key of keys) {
      const stats = this.#contention.statsOf(key, this.#sentMs);
      stats.commits += 1;
      stats.spentMs += nowMs - stats.lastMs;
      stats.lastMs = nowMs;
      if (stats.hasWon) stats.losses = 0;
      stats.hasWon = true;
    }
  }

  /**
   * Records a commit that failed because this key had changed. Returns true if the call must `wait`
   * before it retries.
   */
  lost(key: string): boolean {
    const nowMs = this.#recordResponse();
    const stats = this.#contention.statsOf(key, this.#sentMs);
    stats.lastMs = nowMs;
    stats.hasWon = false;
    stats.level = 'crowded';
    stats.losses += 1;
    this.#losses += 1;
    return Math.max(stats.losses, this.#losses) >= lossesMax && this.#waitedMs < this.#waitLimitMs;
  }

  /**
   * Polls the key, which is at `revision`, until it has been unchanged for the quiet period or the
   * call's wait limit is reached. Resolves to true if the key changed.
   */
  async wait(key: string, revision: number, poll: PollRevision): Promise<boolean> {
    const { clock, tripMs } = this.#contention;
    const { signal } = this.#call;
    const stats = this.#contention.statsOf(key, clock.nowMs());
    if (this.#endedCommits > 0) recordPause(stats, revision, this.#endedCommits);
    this.#endedCommits = 0;
    let seen = revision;
    let changes = 0;
    // How long the key has been unchanged. This includes the time spent polling, because a poll
    // takes longer in some processes than in others.
    let unchangedMs = 0;
    let quietMs = quietMsFor(stats, seen, tripMs);
    try {
      while (unchangedMs < quietMs && this.#waitedMs < this.#waitLimitMs) {
        const [before, beganMs] = [seen, clock.nowMs()];
        const pauseMs = Math.min(pollTrips * tripMs, quietMs - unchangedMs, this.#waitLimitMs);
        await sleep(clock, pauseMs, signal && { signal });
        const polledAtMs = clock.nowMs();
        seen = await poll();
        const spentMs = Math.max(pauseMs, clock.nowMs() - beganMs);
        this.#waitedMs += spentMs;
        unchangedMs += spentMs;
        if (seen === before) continue;
        changes += 1;
        if (changes >= crowdedChangesMin) stats.level = 'crowded';
        unchangedMs = clock.nowMs() - polledAtMs;
        quietMs = quietMsFor(stats, seen, tripMs);
      }
    } finally {
      // A pause counts even if the call times out in it. In a backlog, every pause ends that way,
      // and the client would never find out that it is alone.
      if (changes < crowdedChangesMin && stats.losses === 0) {
        stats.level = changes === 0 ? 'alone' : 'unsure';
      }
      stats.lastMs = clock.nowMs();
      stats.resumedAt = seen;
    }
    return seen !== revision;
  }

  get #waitLimitMs(): number {
    const { tripMs } = this.#contention;
    return Math.min(waitLimit.trips * tripMs, waitLimit.msMax, this.#call.timeoutMs / 8);
  }

  #recordResponse(): number {
    const nowMs = this.#contention.clock.nowMs();
    this.#contention.recordRoundTrip(nowMs - this.#sentMs);
    return nowMs;
  }
}

function recordPause(stats: KeyStats, revision: number, commits: number): void {
  const { resumedAt } = stats;
  stats.stride = resumedAt > 0 ? Math.max(1, (revision - resumedAt) / commits) : 1;
  stats.pausedAt = revision;
}

/**
 * Returns the quiet period: how long the key must stay at this revision before the client resumes.
 */
function quietMsFor(stats: KeyStats, revision: number, tripMs: number): number {
  const { quietTrips } = streaks[stats.level];
  // Estimate the number of streaks that others have had since this client's own. Use revisions,
  // because by elapsed time a fast client would count too many.
  const halvings = Math.abs(revision - stats.pausedAt) / stats.stride / streaks.crowded.commits;
  const trips = quietTripsMin + (quietTrips - quietTripsMin) / 2 ** halvings;
  return Math.min(trips * tripMs, quietMsMax);
}
