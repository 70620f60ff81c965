/**
 * Detects, in the store client, leases and locks that were lost to an injected fault. The fault
 * injector records its faults in shared memory (`actor/silences.ts`). A lease _lapses_ when a fault
 * has kept its client _silent_ (cut off from the nodes) for the lease's `ttlMs`, or when the
 * injector has explicitly revoked the client's leases. Leases are identified by their local lease
 * id, a number that the client assigns in increasing order.
 *
 * The leader reads the same fault state, and independently removes lapsed leases from the store.
 * The two sides could disagree, because only one of them may see the silence last long enough. To
 * prevent that, this class detects every lease that a leader may have removed, and calls the
 * lease's `onLapse`, in which `holdings.ts` releases the lease on the nodes too.
 */
import type { Silence } from '../../actor/silences.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';

interface Watched {
  readonly ttlMs: number;
  readonly onLapse: () => void;
}

export class Lapses {
  /** The client's fault state in shared memory. Absent if faults cannot affect this client. */
  readonly #silence: Silence | undefined;
  readonly #clock: Clock;
  readonly #watched = new Map<number, Watched>();
  /**
   * A lower bound on the `ttlMs` of all watched leases. `forget` does not raise it, so it may
   * belong to a lease that is no longer watched.
   */
  #shortestMs = Number.POSITIVE_INFINITY;
  /**
   * The fault injector has revoked all leases with ids up to and including this one, as of the last
   * `check`. 0 if it has revoked none.
   */
  #revokedLocalLeaseId = 0;
  #timer: Timer | undefined;

  constructor(silence: Silence | undefined, clock: Clock) {
    this.#silence = silence;
    this.#clock = clock;
  }

  get isSilent(): boolean {
    return this.#silence?.isSilent === true;
  }

  /**
   * Calls `onLapse` once if the lease lapses before `forget` is called. The callback never runs
   * during this call.
   */
  watch(localLeaseId: number, watched: Watched): void {
    if (this.#silence === undefined) return;
    // Process any past silence first, so that it does not count against this lease.
    this.check();
    this.#silence.recordLocalLeaseId(localLeaseId);
    this.#watched.set(localLeaseId, watched);
    this.#shortestMs = Math.min(this.#shortestMs, watched.ttlMs);
    this.#scheduleCheck(this.#silence);
  }

  forget(localLeaseId: number): void {
    this.#watched.delete(localLeaseId);
    if (this.#watched.size === 0) this.#timer?.[Symbol.dispose]();
  }

  /**
   * Checks the fault state, and calls `onLapse` for each lease that has lapsed by now. Besides
   * `watch` and the timer, the client calls this in each iteration of its actor loop, and before it
   * hands a new lease or lock to the application.
   */
  readonly check = (): void => {
    const silence = this.#silence;
    if (silence === undefined) return;
    const { isSilent } = silence;
    const silentMs = Math.max(isSilent ? silence.silentMs : 0, silence.takeLongestMs());
    // A client that is cut off cannot learn of a revocation until the silence is over.
    const revokedLocalLeaseId = isSilent ? this.#revokedLocalLeaseId : silence.revokedLocalLeaseId;
    const isRevoked = revokedLocalLeaseId !== this.#revokedLocalLeaseId;
    this.#revokedLocalLeaseId = revokedLocalLeaseId;
    if (isRevoked) silence.acknowledgeRevocation(revokedLocalLeaseId);
    if (isRevoked || silentMs >= this.#shortestMs) this.#lapse(silentMs);
    this.#scheduleCheck(silence);
  };

  /** Stops watching all leases. Called when the client stops. */
  stop(): void {
    this.#watched.clear();
    this.#timer?.[Symbol.dispose]();
  }

  /** Reports and forgets the leases that were revoked, or whose `ttlMs` is at most `silentMs`. */
  #lapse(silentMs: number): void {
    const lapsed: Watched[] = [];
    this.#shortestMs = Number.POSITIVE_INFINITY;
    for (const [localLeaseId, watched] of this.#watched) {
      if (watched.ttlMs > silentMs && localLeaseId > this.#revokedLocalLeaseId) {
        this.#shortestMs = Math.min(this.#shortestMs, watched.ttlMs);
      } else {
        this.#watched.delete(localLeaseId);
        lapsed.push(watched);
      }
    }
    // Run the callbacks last, because an abort listener may immediately acquire another lease.
    for (const { onLapse } of lapsed) onLapse();
  }

  /**
   * During a silence, sets a timer for when the silence reaches `#shortestMs`. That may be before
   * any lease lapses, in which case `check` recomputes the bound and sets the timer again. The
   * timer keeps the thread alive, because a holder may be waiting for nothing but its lease's abort
   * signal.
   */
  #scheduleCheck(silence: Silence): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    if (!silence.isSilent || this.#watched.size === 0) return;
    const delayMs = Math.max(1, this.#shortestMs - silence.silentMs);
    this.#timer = this.#clock.setTimer(delayMs, this.check);
  }
}
