/**
 * Whether one of a job queue's limits is known to hold a worker back. A worker that is held back
 * sends no requests, however many jobs are added, until an event releases it.
 */

/** `turn` is a number that all workers agree on, and decides which of them claims first. */
export interface HoldCallbacks {
  /** Called when the limit may allow a claim that it has refused. */
  readonly onCapacity: (turn: number) => void;
  /** Called when a hold begins or ends for a worker that has not been refused a claim. */
  readonly onChange: (turn: number) => void;
}

export class Hold {
  /**
   * - `open`: the limit may allow a claim.
   * - `reading`: the worker is reading how much the limit allows.
   * - `refused`: that read found the limit used up.
   * - `reported`: a claim report says that the limit is used up (`../claim-reports.ts`).
   */
  #state: 'open' | 'reading' | 'refused' | 'reported' = 'open';
  readonly #callbacks: HoldCallbacks;

  constructor(callbacks: HoldCallbacks) {
    this.#callbacks = callbacks;
  }

  get isHeld(): boolean {
    return this.#state === 'refused' || this.#state === 'reported';
  }

  /** Whether the limit has refused a claim, or may be about to. */
  get isAwaited(): boolean {
    return this.#state === 'refused' || this.#state === 'reading';
  }

  beginRead(): void {
    this.#state = 'reading';
  }

  /** Records the result of the read, unless a release has outdated it. */
  endRead({ isUsedUp }: { readonly isUsedUp: boolean }): void {
    if (this.#state === 'reading') this.#state = isUsedUp ? 'refused' : 'open';
  }

  /** Records a report that the limit is used up. */
  report(): void {
    if (this.#state !== 'open') return;
    this.#state = 'reported';
    this.#callbacks.onChange(0);
  }

  /** Records that the limit may allow more jobs. */
  release(turn = 0): void {
    const state = this.#state;
    this.#state = 'open';
    if (state === 'reported') this.#callbacks.onChange(turn);
    else if (state !== 'open') this.#callbacks.onCapacity(turn);
  }
}
