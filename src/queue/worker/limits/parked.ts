/**
 * A parked job is active in the store, but does not run. Under `activeMax`, the parked jobs of two
 * workers could keep both from the jobs that would free room. So an idle worker with such jobs writes
 * the number of its next claim: no job of an earlier one runs. That stays true for ever.
 */
import { isStoreFull, reserve } from '../../changes.js';
import type { Ledger } from '../../ledger.js';
import type { Outcome } from '../attempt.js';
import type { Endings } from '../endings.js';
import type { Presence } from '../presence.js';

const parkedPath = 'parked/';

export class Parked {
  readonly #ledger: Ledger;
  readonly #presence: Presence;
  readonly #endings: Endings;
  /** The last number that this worker has tried to write, and the last that it has written. */
  #tried = 0;
  #written = 0;

  constructor(ledger: Ledger, presence: Presence, endings: Endings) {
    this.#ledger = ledger;
    this.#presence = presence;
    this.#endings = endings;
  }

  /** Whether other workers may leave a job of this one out of their count. */
  get isAnnounced(): boolean {
    if (this.#tried === 0) return false;
    const { pending, parked } = this.#endings;
    return [...pending, ...parked].some((one) => this.#claimOf(one) < this.#tried);
  }

  /** For a worker that runs no job, and has no claim in doubt. */
  async announce(nextClaim: number): Promise<void> {
    if (this.#endings.parked.every((one) => this.#claimOf(one) < this.#written)) return;
    const { store, prefix, records } = this.#ledger;
    const { name, leaseId, signal } = this.#presence;
    const write = store.atomic().check(this.#presence);
    write.set(prefix + parkedPath + name, records.toValue(nextClaim), { leaseId });
    this.#tried = nextClaim;
    try {
      if ((await write.commit({ ...reserve, signal })).succeeded) this.#written = nextClaim;
    } catch (error) {
      if (!isStoreFull(error)) throw error;
    }
  }

  /** The paths of active jobs, without those that other workers have announced. */
  async without(active: readonly string[]): Promise<string[]> {
    const ledger = this.#ledger;
    const firstRunning = new Map<string, number>();
    for await (const { key, value } of ledger.entries({ prefix: parkedPath })) {
      const name = ledger.pathOf(key).slice(parkedPath.length);
      if (name !== this.#presence.name) firstRunning.set(name, ledger.records.fromValue(value));
    }
    return active.filter((path) => {
      const { worker, claim } = originOf(path);
      return claim >= (firstRunning.get(worker) ?? 0);
    });
  }

  #claimOf({ job }: Outcome): number {
    return originOf(this.#ledger.pathOf(job.key)).claim;
  }
}

function originOf(activePath: string): { worker: string; claim: number } {
  const [, worker = '', claim = ''] = activePath.split('/');
  return { worker, claim: Number.parseInt(claim, 36) };
}
