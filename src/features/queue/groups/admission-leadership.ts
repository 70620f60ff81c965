/**
 * Decides which job queue worker runs the _admission step_, and how long the other workers wait.
 * The jobs of a group run one at a time, and that step admits each group's next job to the waiting
 * jobs (`admission.ts`).
 *
 * Two workers that admit the same jobs make each other's commits fail, so one worker leads and the
 * others stand by. Initially the leader is the first in the list of workers. If it stalls, the
 * standby that does its work becomes the leader. Nobody is elected: each worker infers its role
 * from its own commits, and a wrong guess costs only a failed commit or a delay.
 */

import type { MaintenanceScope } from '../maintenance/scope.ts';
import type { AdmissionResult } from './admission-committer.ts';

/**
 * How long a standby worker waits for the leader to make progress before taking over. A step can
 * take a while under load.
 */
const standbyTimeoutMs = 200;

/**
 * A worker's role in the admission:
 *
 *     listed    leads if it is first in the list of workers; initially, and after a worker leaves
 *     leader    its last admissions were committed
 *     standby   its last admissions lost a race
 */
type Role = 'listed' | 'leader' | 'standby';

/** A period in which more groups need checking than fit in one page of jobs. */
interface Backlog {
  /** How many consecutive waits passed without any progress by the leader. */
  stalledWaits: number;
}

export class AdmissionLeadership {
  readonly #scope: MaintenanceScope;
  #role: Role = 'listed';
  #backlog: Backlog | undefined;
  #hasSeenProgress = false;

  constructor(scope: MaintenanceScope) {
    this.#scope = scope;
  }

  get isLeader(): boolean {
    return this.#role === 'listed' ? this.#scope.rotation.index === 0 : this.#role === 'leader';
  }

  /**
   * How long this worker waits before a step. `rotation` is its position in the list of workers,
   * and a later position adds a longer delay.
   */
  get waitMs(): number {
    return this.isLeader ? 0 : standbyTimeoutMs + this.#scope.rotation.maintenanceDelayMs;
  }

  get hasBacklog(): boolean {
    return this.#backlog !== undefined;
  }

  beginBacklog(): void {
    this.#backlog = { stalledWaits: 0 };
  }

  endBacklog(): void {
    this.#backlog = undefined;
  }

  /**
   * Records that some worker has deleted a change marker (a list of groups to check), which shows
   * that it is making progress.
   */
  recordProgress(): void {
    this.#hasSeenProgress = true;
  }

  /**
   * Updates the role after this worker has tried to admit jobs. A full store leaves it unchanged.
   */
  recordResult(result: AdmissionResult): void {
    if (result === 'committed') this.#role = 'leader';
    // A sole worker can also lose a race, against `cancel` or `remove`, but it remains the leader.
    if (result === 'conflict') this.#role = this.#scope.rotation.count === 1 ? 'leader' : 'standby';
  }

  /** Resets the role when a worker leaves, because that worker may have been the leader. */
  resetRole(): void {
    this.#role = 'listed';
  }

  /**
   * Ends a wait, and returns whether to skip the step and wait again. A standby worker does so if
   * the leader has made progress since the previous call.
   *
   * With a backlog of groups, one step can outlast the standby timeout, and if all workers then
   * joined in, none would finish. In that case each standby waits one timeout for every worker
   * ahead of it in the list.
   */
  keepsWaiting(): boolean {
    const { jobStore, rotation } = this.#scope;
    const hasSeenProgress = this.#hasSeenProgress;
    this.#hasSeenProgress = false;
    if (this.isLeader) return false;
    const backlog = this.#backlog;
    if (backlog === undefined) return hasSeenProgress;
    backlog.stalledWaits = hasSeenProgress ? 0 : backlog.stalledWaits + 1;
    const workersAhead = Math.min(rotation.index, jobStore.limits.turnsMax);
    return hasSeenProgress || backlog.stalledWaits < workersAhead;
  }
}
