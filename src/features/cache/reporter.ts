/**
 * Writes the read activity of a cache handle (the result of one `openCache` call) to the store in
 * the background, so that reads themselves never write. The reporter never delays a write, and its
 * timer does not keep the thread alive.
 *
 * Each report does three things:
 *
 * 1. It adds the handle's hit, miss and load counts to the stored statistics.
 * 2. It starts eviction if the cache is over its size limit.
 * 3. It writes _access reports_: records that list the hashes of recently read keys. Eviction uses
 *    them to spare those entries.
 */
import { isRaftError } from '../../base/errors.ts';
import { newToken, random, startBackgroundTimer } from '../shared/ambient.ts';
import { pause } from './backoff.ts';
import type { SpaceAllocator } from './capacity/space-allocator.ts';
import { accessHashDigits, toBase36 } from './format/keys.ts';
import type { CacheSpace } from './format/space.ts';
import type { UsageCounters } from './format/usage-counters.ts';
import { readConvertedCounters } from './old-layout.ts';
import type { ReadLog } from './read-log.ts';

interface ReporterParts {
  readonly space: CacheSpace;
  readonly readLog: ReadLog;
  readonly allocator: SpaceAllocator;
  readonly onError: (error: unknown) => void;
}

/**
 * The delay before a report grows from `min` to `max`. `retry` is the longest pause after a
 * conflict.
 */
const delayMs = { min: 50, max: 800, retry: 200 } as const;
/**
 * etcd keeps every report in its history, so there a report is postponed until the handle has
 * served `calls` reads, or the timer has fired `delays` times.
 */
const etcdThresholds = { calls: 32, delays: 32 } as const;
/**
 * The length of a reporting period, measured in bytes written to the cache, as a fraction of its
 * size limit. A key is reported at most once per period.
 */
const periodShare = 1 / 16;
/**
 * When a period ends, at least this many unreported keys are reported immediately. Fewer keys wait
 * for the timer.
 */
const earlyReportKeysMin = 16;

export class Reporter {
  readonly #parts: ReporterParts;
  #isScheduled = false;
  #delayMs: number = delayMs.min;
  #period = 0;
  #lastReport: Promise<void> = Promise.resolve();

  constructor(parts: ReporterParts) {
    this.#parts = parts;
  }

  /**
   * Schedules a report, unless one is already scheduled. Call this after each use of the handle.
   * `delays` counts the timer runs of a report that is being postponed on etcd.
   */
  schedule(delays = 1): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    startBackgroundTimer(this.#delayMs * (1 - random() / 4), async () => {
      const { space, readLog } = this.#parts;
      const isQuiet =
        this.#delayMs === delayMs.max &&
        readLog.counts.hits + readLog.counts.misses < etcdThresholds.calls;
      this.#delayMs = Math.min(4 * this.#delayMs, delayMs.max);
      await this.#lastReport;
      this.#isScheduled = false;
      if (space.traits.isEtcd && isQuiet && delays < etcdThresholds.delays)
        this.schedule(delays + 1);
      else void this.report();
    });
  }

  /**
   * Starts a new reporting period if the shared counters show that enough was written. `taken` is
   * the total space that writers have ever reserved.
   */
  onUsageCounters({ taken, state }: UsageCounters): void {
    const period = Math.floor(taken / (1 + periodShare * state.bytesMax));
    if (period === this.#period) return;
    this.#period = period;
    this.#parts.readLog.recent.clear();
    if (this.#parts.readLog.hits.size >= earlyReportKeysMin)
      void this.#enqueue(() => this.#reportHits());
  }

  /** Reports now, after any report in progress. Never rejects: errors go to `onError`. */
  report(): Promise<void> {
    return this.#enqueue(async () => {
      await this.#reportCounts();
      await this.#parts.allocator.evictIfOverLimit();
      await this.#reportHits();
    });
  }

  /** Runs `work` after all earlier work has finished. */
  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#lastReport = this.#lastReport.then(work).catch((error) => {
      if (!isRaftError(error, 'RAFT_STOPPED')) this.#parts.onError(error);
    });
    return this.#lastReport;
  }

  async #reportCounts(): Promise<void> {
    const { space, readLog, allocator } = this.#parts;
    for (; ; await pause(random() * delayMs.retry)) {
      const [usageCounters, counts] = [await readConvertedCounters(space), { ...readLog.counts }];
      // Don't create the keys of an empty cache just to store statistics.
      if (usageCounters.kind === 'none') return;
      const names = (['hits', 'misses', 'loads'] as const).filter((name) => counts[name] > 0);
      const sums = Object.fromEntries(
        names.map((name) => [name, usageCounters.state[name] + counts[name]]),
      );
      if (!(await allocator.updateState(usageCounters, names.length > 0 ? sums : undefined)))
        continue;
      for (const name of names)
        readLog.counts[name] = Math.max(0, readLog.counts[name] - counts[name]);
      return;
    }
  }

  async #reportHits(): Promise<void> {
    const { space, readLog, allocator } = this.#parts;
    const count = Math.ceil(
      Math.min(space.recordBytesMax / 2, allocator.capacity / 64 + 1) / accessHashDigits,
    );
    for (const all = [...readLog.hits]; all.length > 0;) {
      const keys = all.splice(0, count);
      const text = keys
        .map((key) => toBase36(space.keys.accessHash(key), accessHashDigits))
        .join('');
      if (!(await allocator.writeIfSpare(`a/${newToken()}`, text))) return;
      for (const key of keys) readLog.hits.delete(key);
      allocator.onHitsReported(keys);
    }
  }
}
