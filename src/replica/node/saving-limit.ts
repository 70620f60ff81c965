/** How long a node that closes may take to save its state, and to free the files it has removed. */
import { backgroundCloses, closeWaitingDescriptors } from '../../base/system/background-close.js';
import { systemClock } from '../../base/time/clock.js';

/** For a node that is being stopped. Others may wait for their turn. */
export const stoppingMsMax = 250;
/** For all nodes together, before the cluster stops them. */
export const savingMsMax = 4_000;
/** After so long, the pace tells whether they will be in time. */
export const trialMs = 500;

/**
 * How long a closing node waits for libuv's thread pool, before and after it closes files itself.
 * Together with `stoppingMsMax`, this stays below the second that a node has for its shutdown.
 */
const poolWaitMs = { before: 100, after: 400 } as const;

/**
 * Waits until the removed files of this thread are closed. If the thread pool is busy, it closes
 * them synchronously, which can take longer than `poolWaitMs`.
 */
export async function filesFreed(): Promise<void> {
  await waitForCloses(poolWaitMs.before);
  closeWaitingDescriptors();
  await waitForCloses(poolWaitMs.after);
}

async function waitForCloses(timeoutMs: number): Promise<void> {
  let giveUp = (): void => {};
  const timeout = new Promise<void>((resolve) => {
    giveUp = resolve;
  });
  using _timer = systemClock.setTimer(timeoutMs, giveUp);
  await Promise.race([backgroundCloses(), timeout]);
}

/** A snapshot that is not finished is worth nothing. So one that will be late is given up early. */
export class SavingLimit {
  readonly #beganMs: number;
  readonly #limitMs: number;
  #share: number | undefined;
  /** Shares that were saved since the beginning. They may be of more than one snapshot. */
  #saved = 0;

  constructor(nowMs: number, limitMs: number) {
    this.#beganMs = nowMs;
    this.#limitMs = limitMs;
  }

  /** Whether to go on with a snapshot of which this share is saved, from 0 to 1. */
  allows({ nowMs, share }: { readonly nowMs: number; readonly share: number }): boolean {
    this.#saved += Math.max(0, share - (this.#share ?? share));
    this.#share = share;
    const elapsedMs = nowMs - this.#beganMs;
    const leftMs = elapsedMs < trialMs || share === 1 ? 0 : (elapsedMs * (1 - share)) / this.#saved;
    return elapsedMs + leftMs <= this.#limitMs;
  }
}
