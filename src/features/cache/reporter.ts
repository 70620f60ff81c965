/** Reports the notes of a handle in the background. It holds up no write, and keeps no thread alive. */
import { isRaftError } from '../../base/errors.js';
import { afterInBackground, newToken, random } from '../shared/ambient.js';
import type { SpaceAllocator } from './capacity/space-allocator.js';
import { accessDigits, accessOf, digitsOf } from './format/keys.js';
import type { CacheSpace } from './format/space.js';
import { UsageCounters } from './format/usage-counters.js';
import type { Notes } from './notes.js';
import { pause } from './pauses.js';

interface ReporterParts {
  readonly space: CacheSpace;
  readonly notes: Notes;
  readonly allocator: SpaceAllocator;
  readonly onError: (error: unknown) => void;
}

const delayMs = { min: 50, max: 800, retry: 200 } as const;
/** etcd keeps each report in its history. So one waits for so many calls, or so many delays. */
const onEtcd = { calls: 32, delays: 32 } as const;
/** A key is reported once while this share of the bound is written. */
const periodShare = 1 / 16;
/** Fewer keys wait for the timer. */
const earlyKeys = 16;

export class Reporter {
  readonly #parts: ReporterParts;
  #isDue = false;
  #delayMs: number = delayMs.min;
  #period = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(parts: ReporterParts) {
    this.#parts = parts;
  }

  /** Call it after each use of the handle. */
  wake(delays = 1): void {
    if (this.#isDue) return;
    this.#isDue = true;
    afterInBackground(this.#delayMs * (1 - random() / 4), async () => {
      const { space, notes } = this.#parts;
      const isQuiet =
        this.#delayMs === delayMs.max && notes.counts.hits + notes.counts.misses < onEtcd.calls;
      this.#delayMs = Math.min(4 * this.#delayMs, delayMs.max);
      await this.#last;
      this.#isDue = false;
      if (space.traits.isEtcd && isQuiet && delays < onEtcd.delays) this.wake(delays + 1);
      else void this.report();
    });
  }

  onUsageCounters({ taken, state }: UsageCounters): void {
    const period = Math.floor(taken / (1 + periodShare * state.bytesMax));
    if (period === this.#period) return;
    this.#period = period;
    this.#parts.notes.recent.clear();
    if (this.#parts.notes.hits.size >= earlyKeys) void this.#inTurn(() => this.#reportHits());
  }

  /** It never rejects. */
  report(): Promise<void> {
    return this.#inTurn(async () => {
      await this.#reportCounts();
      await this.#parts.allocator.trim();
      await this.#reportHits();
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    this.#last = this.#last.then(work).catch((error) => {
      if (!isRaftError(error, 'RAFT_STOPPED')) this.#parts.onError(error);
    });
    return this.#last;
  }

  async #reportCounts(): Promise<void> {
    const { space, notes, allocator } = this.#parts;
    for (; ; await pause(random() * delayMs.retry)) {
      const [usageCounters, counts] = [await UsageCounters.read(space), { ...notes.counts }];
      // Counts alone do not create a cache.
      if (usageCounters.kind === 'none') return;
      const names = (['hits', 'misses', 'loads'] as const).filter((name) => counts[name] > 0);
      const sums = Object.fromEntries(
        names.map((name) => [name, usageCounters.state[name] + counts[name]]),
      );
      if (!(await allocator.update(usageCounters, names.length > 0 ? sums : undefined))) continue;
      for (const name of names) notes.counts[name] = Math.max(0, notes.counts[name] - counts[name]);
      return;
    }
  }

  async #reportHits(): Promise<void> {
    const { space, notes, allocator } = this.#parts;
    const count = Math.ceil(
      Math.min(space.recordBytesMax / 2, allocator.capacity / 64 + 1) / accessDigits,
    );
    for (const all = [...notes.hits]; all.length > 0; ) {
      const keys = all.splice(0, count);
      const text = keys.map((key) => digitsOf(accessOf(key), accessDigits)).join('');
      if (!(await allocator.offer(`a/${newToken()}`, text))) return;
      for (const key of keys) notes.hits.delete(key);
    }
  }
}
