/**
 * A job queue worker's position among the queue's live workers, and the delays derived from it.
 *
 * Every worker is notified of every new job and every maintenance task. To keep them from all doing
 * the same work, each one waits a little longer than the one before it in the list of workers.
 * Nobody is elected, so a frozen worker only delays the others briefly. The fields are refreshed
 * whenever the list of workers is read (`maintenance/recovery.ts`).
 */

/** The delay between one worker and the next, which is long enough for a few commits. */
export const rotationStepMs = { claim: 5, maintenance: 25 } as const;

export class Rotation {
  /** This worker's position in the list of `count` live workers, which is sorted by name. */
  index = 0;
  count = 1;
  /** The total concurrency of all workers. */
  slots = 0;
  /** Whether the queue has other workers. On etcd, claims then use tickets (`tickets.ts`). */
  hasPeers = false;
  /**
   * The number of jobs of dead workers that stay active because a full store rejects their
   * takeover.
   */
  orphans = 0;
  readonly #turnsMax: number;

  constructor(turnsMax: number) {
    this.#turnsMax = turnsMax;
  }

  /** How long this worker waits before a maintenance step. */
  get maintenanceDelayMs(): number {
    return Math.min(this.index, this.#turnsMax) * rotationStepMs.maintenance;
  }

  /**
   * How long to wait before repeating a step. A worker that lost a race gives the winner some time.
   */
  retryDelayMs(hasWon: boolean): number {
    return hasWon ? 0 : 4 * this.maintenanceDelayMs;
  }

  /**
   * How long to wait before claiming the job with this serial number. The first pick rotates with
   * the number, so single jobs are spread evenly across the workers.
   */
  claimDelayMs(serial: number): number {
    return Math.min((this.index + serial) % this.count, this.#turnsMax) * rotationStepMs.claim;
  }

  /** For how many of the jobs numbered `from + 1` to `to` this worker has first pick. */
  shareOf(from: number, to: number): number {
    const upTo = (serial: number): number => Math.floor((this.index + serial) / this.count);
    return upTo(to) - upTo(from);
  }
}
