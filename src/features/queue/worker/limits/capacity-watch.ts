/**
 * Tells a job queue worker when capacity under a scarce `activeMax` may have been freed.
 *
 * Every commit that finishes a job writes a counter, and the worker watches those counters. During
 * a backlog, most such commits are _refills_, which claim a job for each one that they finish. A
 * refill frees nothing and uses a quiet counter (`../../counters.ts`), so the workers that wait for
 * capacity neither hear of it nor send requests.
 */

import { isRaftError } from '../../../../base/errors.ts';
import { departurePaths } from '../../counters.ts';
import type { MaintenanceScope } from '../../maintenance/scope.ts';
import { currentRevision } from '../../simulation-hooks.ts';
import { Task } from '../task.ts';
import { Hold, type HoldCallbacks } from './hold.ts';

type Scope = Omit<MaintenanceScope, 'adder'>;

/** The delay of the first worker's recount, and between one worker and the next. */
const recountStepMs = 200;

export class CapacityWatch {
  readonly hold: Hold;
  /** The latest revision that is known to have freed capacity. Later reads reflect it. */
  freedAt = 0;
  readonly #scope: Scope;
  readonly #watcher: Task;
  readonly #recount: Task;
  /** The limit, while it is scarce. */
  #activeMax: number | undefined;
  #watching: AbortController | undefined;

  constructor(scope: Scope, callbacks: HoldCallbacks) {
    const { jobStore, presence } = scope;
    this.#scope = scope;
    this.hold = new Hold(callbacks);
    this.#watcher = new Task(presence, () => this.#watch());
    this.#recount = new Task(presence, async () => {
      if (this.hold.isHeld && (await jobStore.activeCount()) < (this.#activeMax ?? Infinity))
        this.hold.release();
    });
    presence.signal.addEventListener('abort', () => this.#watching?.abort());
  }

  /** Starts the watch for a scarce limit, or stops it for `undefined`. */
  setLimit(activeMax: number | undefined): void {
    this.#activeMax = activeMax;
    if (activeMax === undefined) this.#watching?.abort();
    else if (!this.#watching || this.#watching.signal.aborted) this.#watcher.wake();
  }

  /** Handles a commit that may have freed capacity. */
  handleFreed(revision: number): void {
    this.freedAt = Math.max(this.freedAt, revision);
    this.hold.release(revision);
  }

  /** Handles a report that a claim has used all the capacity that was freed up to `revision`. */
  handleFull(revision: number): void {
    if (this.#activeMax !== undefined && revision >= this.freedAt) this.hold.report();
  }

  /**
   * Handles new jobs. A refill that finds too few jobs does free capacity, and its worker may stop
   * before it has stored its correction (`../claim-reports.ts`). A worker that is held back
   * therefore counts the active jobs once more. The delay grows with the worker's position, so that
   * a stream of new jobs causes only a few such reads per second, however many workers there are.
   */
  handleNewJobs(): void {
    const { hasPeers, index } = this.#scope.rotation;
    if (this.hold.isHeld && hasPeers) this.#recount.wake((index + 1) * recountStepMs);
  }

  async #watch(): Promise<void> {
    const { jobStore, presence } = this.#scope;
    if (this.#activeMax === undefined || presence.signal.aborted) return;
    const { store, prefix, counters } = jobStore;
    this.#watching = new AbortController();
    const { signal } = this.#watching;
    try {
      const since = await currentRevision(jobStore, signal);
      // After a restore, revisions may be lower than before.
      this.freedAt = 0;
      this.handleFreed(since);
      const { gte, lt } = departurePaths;
      const range = { prefix: `${prefix}meta/`, gte: prefix + gte, lt: prefix + lt };
      for await (const { changes, revision } of store.watch(range, { since, signal }))
        if (changes.some(({ type, key }) => type !== 'delete' && counters.freesCapacity(key)))
          this.handleFreed(revision);
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) this.#watcher.wake();
      else if (!signal.aborted) throw error;
    }
  }
}
