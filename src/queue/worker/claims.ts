/**
 * The jobs that a worker has. One commit at a time ends those that are done, and claims as many as
 * there are free slots. So nothing is claimed in advance, and busy workers share their commits.
 *
 * It is level-triggered. An event only changes the state. After each step, `#stepInMs` derives the
 * next one from that state, so a step need not finish all that it was woken for.
 */

import type { BalsaAtomic, MoveResult, MovingAtomic } from '../../api/balsa-store.js';
import { batchOf, type Change, commitAll, moved, reserve } from '../changes.js';
import type { Ledger, StoredJob } from '../ledger.js';
import { observedCommit } from '../observed.js';
import { Attempt, type AttemptParts, takenOver } from './attempt.js';
import type { Presence } from './presence.js';
import { Task } from './task.js';

export interface ClaimParts extends Omit<AttemptParts, 'onEnd'> {
  readonly concurrency: number;
  /** From then on, no job starts. */
  readonly closing: AbortSignal;
}

/** On etcd, a claimed job takes two writes of the commit. */
const operationsOfClaim = 2;

/** `drain` gives up on a store that fails so often in a row. */
const drainFailuresMax = 3;

export class Claims {
  readonly #parts: AttemptParts & ClaimParts;
  readonly #ledger: Ledger;
  readonly #presence: Presence;
  readonly #task: Task;
  readonly #running = new Map<string, Attempt>();
  #endings: Change[] = [];
  #serial = 0;
  /**
   * How long a free slot waits before it claims. Above 0, a job was added in the turn of another
   * worker, so a read comes first.
   *
   * Invariant: it is `Infinity` only if the last read or claim has left no job waiting, or is still
   * under way, and the watch has been silent since that began.
   */
  #claimInMs = Infinity;
  /** The last look has left a job to another worker, and there was no claim since. */
  #hasLeftJob = false;
  /** A commit or the watch has failed, so the store may disagree with what is kept here. */
  #isUnsure = false;
  #failures = 0;
  #onDrained: (() => void) | undefined;

  constructor(parts: ClaimParts, presence: Presence) {
    this.#parts = { ...parts, onEnd: (attempt, change) => this.#ended(attempt, change) };
    this.#ledger = parts.ledger;
    this.#presence = presence;
    this.#task = new Task(presence, () => this.#step());
  }

  /** Jobs may wait. Unless it is this worker's turn, it lets the others try first. */
  wake(delayMs = 0): void {
    this.#claimInMs = Math.min(this.#claimInMs, delayMs);
    this.#task.wake(delayMs);
  }

  /** Anything may have changed, even the jobs of this worker. The next step reads them again. */
  invalidate(): void {
    this.#isUnsure = true;
    this.wake();
  }

  /** For a worker that closes. Resolves when no job runs, and the store knows what has become of each. */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      this.#task.wake();
    });
  }

  interrupt(reason: Error): void {
    for (const attempt of [...this.#running.values()]) attempt.interrupt(reason);
  }

  /** The worker counts as dead. What has ended is still written, unless others were faster. */
  async abandon(reason: Error): Promise<void> {
    for (const attempt of [...this.#running.values()]) attempt.lose(reason);
    await commitAll(this.#ledger, this.#endings.splice(0));
  }

  async #step(): Promise<void> {
    try {
      if (this.#isUnsure) await this.#reconcile();
      await this.#exchange();
      this.#failures = 0;
    } catch (error) {
      this.invalidate();
      if (this.#onDrained && this.#running.size === 0) this.#failures += 1;
      if (this.#failures >= drainFailuresMax) this.#onDrained?.();
      throw error;
    }
    const delayMs = this.#stepInMs;
    if (delayMs !== Infinity) this.#task.wake(delayMs);
    else if (this.#running.size === 0) this.#onDrained?.();
  }

  /** When the state needs a step. `Infinity`: not before a job ends, or the watch reports one. */
  get #stepInMs(): number {
    if (this.#isUnsure || this.#endings.length > 0) return 0;
    return this.#free > 0 ? this.#claimInMs : Infinity;
  }

  get #free(): number {
    const { closing, concurrency } = this.#parts;
    return closing.aborted ? 0 : concurrency - this.#running.size;
  }

  async #exchange(): Promise<void> {
    // Only the turn of another worker delays a step.
    const delayMs = this.#stepInMs;
    if (delayMs > 0 && delayMs !== Infinity) await this.#look();
    const wanted = this.#claimInMs === Infinity ? 0 : this.#free;
    // Before its turn, a claim only goes with a commit that is needed anyway.
    if ((wanted === 0 || this.#claimInMs > 0) && this.#endings.length === 0) return;
    const { write, count, operationsLeft } = batchOf(this.#ledger, this.#endings, this.#presence);
    const limit = Math.min(wanted, Math.floor(operationsLeft / operationsOfClaim));
    const claim = limit > 0 ? this.#claim(write, limit) : write;
    const batch = { changes: this.#endings, count };
    const commit = observedCommit(this.#ledger, batch, claim.commit(reserve));
    const result: Partial<MoveResult> = await commit;
    const { succeeded, moved: entries = [], hasMore } = result;
    // An ending may be a move, too.
    const claimed = limit > 0 ? entries : [];
    if (!succeeded) return this.invalidate();
    if (hasMore) this.#claimInMs = 0;
    this.#endings.splice(0, count);
    this.#take(claimed.map((entry) => this.#ledger.jobOf(entry)));
  }

  /** Each claim has a prefix of its own, so no key of an active job is ever used again. */
  #claim(write: BalsaAtomic, limit: number): MovingAtomic {
    const { prefix } = this.#ledger;
    const to = `${prefix}${this.#path}${(this.#serial++).toString(36)}/`;
    this.#claimInMs = Infinity;
    this.#hasLeftJob = false;
    return write.move({ prefix: `${prefix}waiting/`, limit }, to);
  }

  /**
   * A read costs less than a commit that finds nothing. If the watch reports a job meanwhile, the
   * read mostly finds that one, which another worker is about to claim. So a single job is then
   * left to the next look. It may be an older one after all, so the next look leaves none.
   */
  async #look(): Promise<void> {
    this.#claimInMs = Infinity;
    const { length } = await this.#ledger.paths({ prefix: 'waiting/', limit: 2 });
    this.#hasLeftJob = length === 1 && this.#claimInMs !== Infinity && !this.#hasLeftJob;
    if (length > 0 && !this.#hasLeftJob) this.#claimInMs = 0;
  }

  get #path(): string {
    return `active/${this.#presence.name}/`;
  }

  /** Makes sure that no earlier claim can still commit, and then believes the store. */
  async #reconcile(): Promise<void> {
    this.#isUnsure = false;
    await this.#presence.renew();
    // A job that finishes during the read is in its result, and must not start again.
    const known = new Set(this.#running.keys());
    for (const { job } of this.#endings) known.add(job.key);
    const jobs = await this.#ledger.jobs({ prefix: this.#path });
    const owned = new Set(jobs.map(({ key }) => key));
    this.#endings = this.#endings.filter(({ job }) => owned.has(job.key));
    for (const [key, attempt] of [...this.#running]) {
      if (!owned.has(key) && !attempt.hasCalledFinish) attempt.lose(takenOver(attempt.stored));
    }
    this.#take(jobs.filter(({ key }) => !known.has(key)));
  }

  #take(jobs: readonly StoredJob[]): void {
    for (const job of jobs) {
      if (this.#parts.closing.aborted || this.#presence.signal.aborted) {
        this.#endings.push(moved(job, 'waiting'));
        continue;
      }
      const attempt = new Attempt(job, this.#parts);
      this.#running.set(job.key, attempt);
      void attempt.run();
    }
  }

  #ended({ stored: { key } }: Attempt, change: Change | undefined): void {
    this.#running.delete(key);
    if (change) this.#endings.push(change);
    this.#task.wake();
  }
}
