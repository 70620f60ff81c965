/**
 * A parked job is active in the store, but does not run. If others counted it against `activeMax`,
 * they might never start the jobs that would free room for it. So its worker announces it.
 */
import { isStoreFull, reserve } from '../../changes.js';
import type { JobStore, StoredJob } from '../../job-store.js';
import { parkedPath } from '../../keys.js';
import type { Endings } from '../endings.js';
import type { Presence } from '../presence.js';

/** At most `running` jobs of the claims before `nextClaim` run. That stays true for ever. */
type Announcement = readonly [nextClaim: number, running: number];

export class Parked {
  /** An announcement may cover active jobs. Set it at each new one, and after a failed step. */
  mustRead = true;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #endings: Endings;
  /** The `nextClaim` of the last write, whatever its outcome. */
  #tried = 0;
  #written: Announcement = [0, 0];

  constructor(jobStore: JobStore, presence: Presence, endings: Endings) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#endings = endings;
  }

  /** Whether other workers may leave an ended job of this one out of their count. */
  get isAnnounced(): boolean {
    if (this.#tried === 0) return false;
    const { pending, parked } = this.#endings;
    return [...pending, ...parked].some(({ job }) => this.#claimOf(job) < this.#tried);
  }

  /** For a worker that has no claim in doubt. It writes only what is news. */
  async announce(nextClaim: number, running: readonly StoredJob[]): Promise<void> {
    const runningBefore = (claim: number): number =>
      running.filter((job) => this.#claimOf(job) < claim).length;
    const [claim, count] = this.#written;
    const isCovered = this.#endings.parked.every(({ job }) => this.#claimOf(job) < claim);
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

  /** How many of the active jobs may run, by the announcements of other workers. */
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

function originOf(activePath: string): { worker: string; claim: number } {
  const [, worker = '', claim = ''] = activePath.split('/');
  return { worker, claim: Number.parseInt(claim, 36) };
}
