/**
 * The time limits for a node's shutdown: how long it may spend on its final snapshot
 * (`SavingLimit`), and how long it waits for the files that it has deleted to be closed
 * (`waitForFilesFreed`).
 */
import { withResolvers } from '../../base/runtime/promises.ts';
import { backgroundCloses, closeWaitingDescriptors } from '../../base/system/background-close.ts';
import { systemClock } from '../../base/time/clock.ts';

/**
 * The snapshot time limit for a single node that is being stopped. Other nodes may be waiting to
 * stop next.
 */
export const stoppingMsMax = 250;
/**
 * The snapshot time limit when the cluster closes. All nodes save concurrently before they are
 * stopped.
 */
export const savingMsMax = 4_000;
/**
 * After this much time, a snapshot's progress is used to predict whether it will finish within the
 * limit.
 */
export const trialMs = 500;

/**
 * How long a closing node waits for libuv's thread pool, before and after it closes files itself.
 * Together with `stoppingMsMax`, this stays below the second that a node has for its shutdown.
 */
const poolWaitMs = { before: 100, after: 400 } as const;

/**
 * Waits until this thread's deleted files are closed. If the thread pool is busy, closes them
 * synchronously, which can take longer than `poolWaitMs`.
 */
export async function waitForFilesFreed(): Promise<void> {
  await waitForCloses(poolWaitMs.before);
  closeWaitingDescriptors();
  await waitForCloses(poolWaitMs.after);
}

async function waitForCloses(timeoutMs: number): Promise<void> {
  const { promise: timeout, resolve: giveUp } = withResolvers();
  using _timer = systemClock.setTimer(timeoutMs, giveUp);
  await Promise.race([backgroundCloses(), timeout]);
}

/**
 * Decides whether a final snapshot should continue. An unfinished snapshot is useless, so one that
 * is predicted to exceed the time limit is abandoned early.
 */
export class SavingLimit {
  readonly #beganMs: number;
  readonly #limitMs: number;
  #lastProgress: number | undefined;
  /** The total progress so far, where 1 is a whole snapshot. It may span more than one snapshot. */
  #saved = 0;

  constructor(nowMs: number, limitMs: number) {
    this.#beganMs = nowMs;
    this.#limitMs = limitMs;
  }

  /** Whether to continue a snapshot whose progress is `share`, from 0 to 1. */
  allows({ nowMs, share }: { readonly nowMs: number; readonly share: number }): boolean {
    this.#saved += Math.max(0, share - (this.#lastProgress ?? share));
    this.#lastProgress = share;
    const elapsedMs = nowMs - this.#beganMs;
    const leftMs = elapsedMs < trialMs || share === 1 ? 0 : (elapsedMs * (1 - share)) / this.#saved;
    return elapsedMs + leftMs <= this.#limitMs;
  }
}
