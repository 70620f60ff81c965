/**
 * The holder's side of a fault that costs leases (`actor/silences.ts`). A ticket lapses when its
 * client has been silent for its `ttlMs`, or when it was revoked.
 *
 * The holder finds all that a leader may have ended, and releases what it finds. So both agree in
 * the end, whichever of them has seen the silence last long enough.
 */
import type { Silence } from '../../actor/silences.js';
import type { Clock, Timer } from '../../base/time/clock.js';

interface Watched {
  readonly ttlMs: number;
  readonly onLapse: () => void;
}

export class Lapses {
  /** Absent where no fault can reach the client. */
  readonly #silence: Silence | undefined;
  readonly #clock: Clock;
  readonly #watched = new Map<number, Watched>();
  /** No watched ticket has a shorter `ttlMs`. */
  #shortestMs = Number.POSITIVE_INFINITY;
  #revokedLocalLeaseId = 0;
  #timer: Timer | undefined;

  constructor(silence: Silence | undefined, clock: Clock) {
    this.#silence = silence;
    this.#clock = clock;
  }

  get isSilent(): boolean {
    return this.#silence?.isSilent === true;
  }

  /** Calls back once if the ticket lapses before `forget`, but never during this call. */
  watch(localLeaseId: number, watched: Watched): void {
    if (this.#silence === undefined) return;
    // A silence that is over must not count for this ticket.
    this.look();
    this.#silence.recordLocalLeaseId(localLeaseId);
    this.#watched.set(localLeaseId, watched);
    this.#shortestMs = Math.min(this.#shortestMs, watched.ttlMs);
    this.#plan(this.#silence);
  }

  forget(localLeaseId: number): void {
    this.#watched.delete(localLeaseId);
    if (this.#watched.size === 0) this.#timer?.[Symbol.dispose]();
  }

  /** Finds what has lapsed by now. */
  readonly look = (): void => {
    const silence = this.#silence;
    if (silence === undefined) return;
    const { isSilent } = silence;
    const silentMs = Math.max(isSilent ? silence.silentMs : 0, silence.takeLongestMs());
    // No news reaches a silent client.
    const revokedLocalLeaseId = isSilent ? this.#revokedLocalLeaseId : silence.revokedLocalLeaseId;
    const isRevoked = revokedLocalLeaseId !== this.#revokedLocalLeaseId;
    this.#revokedLocalLeaseId = revokedLocalLeaseId;
    if (isRevoked) silence.noteRevoked(revokedLocalLeaseId);
    if (isRevoked || silentMs >= this.#shortestMs) this.#lapse(silentMs);
    this.#plan(silence);
  };

  /** The client has stopped. */
  stop(): void {
    this.#watched.clear();
    this.#timer?.[Symbol.dispose]();
  }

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
    // A listener of a signal may take the next lease at once.
    for (const { onLapse } of lapsed) onLapse();
  }

  /** A holder may wait for nothing but its signal, so this timer keeps the thread alive. */
  #plan(silence: Silence): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    if (!silence.isSilent || this.#watched.size === 0) return;
    const delayMs = Math.max(1, this.#shortestMs - silence.silentMs);
    this.#timer = this.#clock.setTimer(delayMs, this.look);
  }
}
