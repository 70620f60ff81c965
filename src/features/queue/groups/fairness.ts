/**
 * Fair scheduling between the job queue's groups and its other jobs.
 *
 * The jobs of a group run one at a time. A _follower_ is a job that is admitted to the waiting jobs
 * because the previous job of its group finished. `Fairness` chooses its place there.
 *
 * If a follower kept its own rank (its sort key, from when it was added), every job of a long group
 * would overtake all newer jobs. If it went to the end of the queue, every job of the group would
 * wait for the whole backlog. Instead, a follower goes behind one other job of its priority, and no
 * two followers go behind the same job. If no such job is left, it goes to the end, so groups
 * alternate. With groups A and B:
 *
 *     waiting:   plain 1   A2   plain 2   B2   plain 3   plain 4 …
 *
 * A follower's path is `waiting/ORDER~/RANK`, which sorts just after the rank ORDER.
 */
import { moved, movedAsIs } from '../changes.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { locationOf, priorityIn, priorityPart, sortable } from '../keys.ts';
import type { Change, Target } from '../writer.ts';

export class Fairness {
  readonly #jobStore: JobStore;
  /**
   * A cursor for each priority, by path prefix. Every job up to the cursor has already had a
   * follower placed behind it.
   */
  readonly #cursors = new Map<string, string>();
  /**
   * The priority prefixes in which this step has placed followers, which the store may not show
   * yet.
   */
  readonly #placed = new Set<string>();

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  beginStep(): void {
    this.#placed.clear();
  }

  /** Forgets the cursors. Called when the latest placements were not committed. */
  reset(): void {
    this.#cursors.clear();
  }

  /** Returns the changes that move these followers to `waiting`, each in its chosen place. */
  async place(followers: readonly StoredJob[]): Promise<Change[]> {
    const byPriority = Map.groupBy(followers, ({ rank }) => priorityPart(priorityIn(rank)));
    if (this.#cursors.size > this.#jobStore.limits.pageJobs) this.#cursors.clear();
    const placed = [...byPriority].map(([priority, jobs]) => this.#placeIn(priority, jobs));
    return (await Promise.all(placed)).flat();
  }

  async #placeIn(priority: string, jobs: readonly StoredJob[]): Promise<Change[]> {
    const jobStore = this.#jobStore;
    const prefix = `waiting/${priority}`;
    const others = await jobStore.paths({ prefix, limit: 2 });
    if (others.length === 0) return jobs.map((job) => movedAsIs(job, 'waiting'));
    // If no follower is near the front, scan from the start again. A delayed or retried job keeps
    // its rank, so it may have entered before the cursor.
    const rewinds = !this.#placed.has(prefix) && !others.some(isFollower);
    this.#placed.add(prefix);
    const ranks = await this.#takeRanks(prefix, jobs.length, { rewinds });
    const position = ranks.length < jobs.length ? await jobStore.counters.position() : 0;
    return jobs.map((job, at) => {
      const other = ranks[at] ?? `${priority}-${sortable(position)}`;
      // Take the later of the two, so that a follower never sorts earlier than its own rank would.
      const [behind] = ([other, job.rank].sort()[1] as string).split('_');
      return { job, to: { ...(moved(job, 'waiting').to as Target), order: `${behind}~` } };
    });
  }

  /**
   * Returns the ranks of up to `count` further waiting jobs that are not followers and have no
   * follower behind them, and advances the cursor past them.
   */
  async #takeRanks(
    prefix: string,
    count: number,
    { rewinds }: { rewinds: boolean },
  ): Promise<string[]> {
    const { pageJobs, firstPages } = this.#jobStore.limits;
    const ranks: string[] = [];
    const reached = this.#cursors.get(prefix) ?? '';
    if (rewinds) this.#cursors.delete(prefix);
    for (let page = 0; page < firstPages && ranks.length < count; page += 1) {
      const limit = count + (page === 0 ? 1 : pageJobs);
      const paths = await this.#jobStore.paths({ prefix, gt: this.#cursors.get(prefix), limit });
      for (const [at, path] of paths.slice(0, limit - 1).entries()) {
        if (ranks.length === count) break;
        if (!isFollower(path) && !isFollower(paths[at + 1])) ranks.push(locationOf(path).rank);
        this.#cursors.set(prefix, path);
      }
      if (paths.length < limit) break;
      // After a rewind, jump back to the old cursor, so that a few jobs near the front do not cause
      // all followers to be read again.
      const isBehind = (this.#cursors.get(prefix) ?? '') < reached;
      if (isBehind && ranks.length < count) this.#cursors.set(prefix, reached);
    }
    return ranks;
  }
}

/** Whether the waiting job at `path` was placed by `Fairness`. Only such a path contains `~`. */
export function isFollower(path = ''): boolean {
  return path.includes('~');
}
