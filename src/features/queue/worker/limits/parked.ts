/**
 * Keeps parked jobs from counting against a job queue's concurrency limit, `activeMax`.
 *
 * A job is _parked_ when its handler has finished but a full store has no space for the outcome.
 * The job stays active in the store, although it is not running. If other workers counted the
 * parked job against `activeMax`, they might never start the jobs that would free space.
 *
 * The job's worker therefore writes an _announcement_ to `meta/parked/WORKER`, with the number of
 * its active jobs that are really running. The other workers use the announcements to correct their
 * count.
 */
import { isStoreFull, reserve } from '../../changes.ts';
import type { JobStore, StoredJob } from '../../job-store.ts';
import { parkedPath } from '../../keys.ts';
import type { PendingOutcomes } from '../pending-outcomes.ts';
import type { Presence } from '../presence.ts';

/**
 * A worker numbers its claims, the commits in which it takes jobs. An announcement states that at
 * most `running` of the jobs from claims below `nextClaim` are running. Once true, the statement
 * stays true forever.
 */
type Announcement = readonly [nextClaim: number, running: number];

export class ParkedAnnouncements {
  /**
   * Whether an announcement may cover some active jobs, so that a count has to read them.
   */
  mustRead = true;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #outcomes: PendingOutcomes;
  /** The `nextClaim` of the last attempted write, whether or not it succeeded. */
  #tried = 0;
  #written: Announcement = [0, 0];

  constructor(jobStore: JobStore, presence: Presence, outcomes: PendingOutcomes) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#outcomes = outcomes;
  }

  /** Must be called for each new announcement of any worker, and after a failed step. */
  invalidate(): void {
    this.mustRead = true;
  }

  /**
   * Whether other workers may already be leaving one of this worker's finished jobs out of their
   * count.
   */
  get isAnnounced(): boolean {
    if (this.#tried === 0) return false;
    const { pending, parked } = this.#outcomes;
    return [...pending, ...parked].some(({ job }) => this.#claimOf(job) < this.#tried);
  }

  /**
   * Publishes an announcement, unless the previous one is still accurate. The worker must have no
   * claim whose outcome is unknown.
   */
  async announce(nextClaim: number, running: readonly StoredJob[]): Promise<void> {
    const runningBefore = (claim: number): number =>
      running.filter((job) => this.#claimOf(job) < claim).length;
    const [claim, count] = this.#written;
    const isCovered = this.#outcomes.parked.every(({ job }) => this.#claimOf(job) < claim);
    if (isCovered && runningBefore(claim) === count) return;
    const { store, prefix, records } = this.#jobStore;
    const { name, leaseId, signal } = this.#presence;
    const next: Announcement = [nextClaim, runningBefore(nextClaim)];
    const write = store.atomic().check(this.#presence);
    write.set(prefix + parkedPath + name, records.toValue(next), { leaseId });
    this.#tried = nextClaim;
    try {
      if ((await write.commit({ ...reserve, signal })).succeeded) this.#written = next;
    } catch (error) {
      if (!isStoreFull(error)) throw error;
    }
  }

  /** Counts the active jobs, less those that other workers have announced as not running. */
  async countRunning(readActivePaths: () => Promise<string[]>): Promise<number> {
    const jobStore = this.#jobStore;
    this.mustRead = false;
    const origins = (await readActivePaths()).map(originOf);
    let count = 0;
    for await (const { key, value } of jobStore.entries({ prefix: parkedPath })) {
      const name = jobStore.pathOf(key).slice(parkedPath.length);
      if (name === this.#presence.name) continue;
      const [nextClaim, running] = jobStore.records.fromValue<Announcement>(value);
      const covered = origins.filter(({ worker, claim }) => worker === name && claim < nextClaim);
      count += Math.max(0, covered.length - running);
    }
    if (count > 0) this.mustRead = true;
    return origins.length - count;
  }

  #claimOf({ key }: StoredJob): number {
    return originOf(this.#jobStore.pathOf(key)).claim;
  }
}

/** Parses the worker and the claim number from a path `active/WORKER/CLAIM/RANK`. */
function originOf(activePath: string): { worker: string; claim: number } {
  const [, worker = '', claim = ''] = activePath.split('/');
  return { worker, claim: Number.parseInt(claim, 36) };
}
