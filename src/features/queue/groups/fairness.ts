/**
 * Where a _follower_ waits: a job that gets its turn because the one before it has ended.
 *
 * With its own rank, each job of a long group would pass all newer jobs. At the end of the queue,
 * each would wait for a whole backlog. So it goes behind one other job of its priority, and no two
 * followers go behind the same. If none is left, it goes to the end, so groups alternate.
 *
 *     waiting:   plain 1   A2   plain 2   B2   plain 3   plain 4 …
 */
import { moved, passed } from '../changes.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { placeOf, priorityIn, priorityPart, sortable } from '../keys.js';
import type { Change, Target } from '../writer.js';

export class Fairness {
  readonly #jobStore: JobStore;
  /** By the prefix of a priority. Up to this path, each job has had a follower behind it. */
  readonly #cursors = new Map<string, string>();
  /** The prefixes with places of this step, which the store may not show yet. */
  readonly #placed = new Set<string>();

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  beginStep(): void {
    this.#placed.clear();
  }

  /** The last places were not taken. */
  reset(): void {
    this.#cursors.clear();
  }

  /** The changes that make these followers `waiting`. */
  async place(followers: readonly StoredJob[]): Promise<Change[]> {
    const byPriority = new Map<string, StoredJob[]>();
    for (const job of followers) {
      const priority = priorityPart(priorityIn(job.rank));
      const jobs = byPriority.get(priority) ?? [];
      byPriority.set(priority, jobs);
      jobs.push(job);
    }
    if (this.#cursors.size > this.#jobStore.limits.pageJobs) this.#cursors.clear();
    const placed = [...byPriority].map(([priority, jobs]) => this.#placeIn(priority, jobs));
    return (await Promise.all(placed)).flat();
  }

  async #placeIn(priority: string, jobs: readonly StoredJob[]): Promise<Change[]> {
    const jobStore = this.#jobStore;
    const prefix = `waiting/${priority}`;
    const others = await jobStore.paths({ prefix, limit: 2 });
    if (others.length === 0) return jobs.map((job) => passed(job, 'waiting'));
    // A delayed or retried job keeps its rank, so it may have entered before the cursor.
    const rewinds = !this.#placed.has(prefix) && !others.some(isFollower);
    this.#placed.add(prefix);
    const ranks = await this.#takeRanks(prefix, jobs.length, { rewinds });
    const position = ranks.length < jobs.length ? await jobStore.counters.position() : 0;
    return jobs.map((job, at) => {
      const other = ranks[at] ?? `${priority}-${sortable(position)}`;
      // It passes no job that its own rank would not.
      const [behind] = ([other, job.rank].sort()[1] as string).split('_');
      return { job, to: { ...(moved(job, 'waiting').to as Target), order: `${behind}~` } };
    });
  }

  /** Of the next jobs that are no followers, and have none behind them. */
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
        if (!isFollower(path) && !isFollower(paths[at + 1])) ranks.push(placeOf(path).rank);
        this.#cursors.set(prefix, path);
      }
      if (paths.length < limit) break;
      // A few such jobs must not make it read all followers again.
      const isBehind = (this.#cursors.get(prefix) ?? '') < reached;
      if (isBehind && ranks.length < count) this.#cursors.set(prefix, reached);
    }
    return ranks;
  }
}

function isFollower(path = ''): boolean {
  return path.includes('~');
}
