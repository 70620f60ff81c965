/**
 * The records that a cache may evict, oldest first. An entry leaves together with its chunks, and
 * with the tags that no other entry uses. A scan of the store finds the candidates
 * (`eviction-scan.ts`), or the cache's only writer lists them from memory (`inventory.ts`).
 */
import { recordOf, type TagLink } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { EvictionPool } from './eviction-pool.ts';
import { type Slots, TagReferences } from './hash-tables.ts';
import { bytesOf, type RecordRef } from './records.ts';

/** What has happened since the candidates were listed, for a caller that evicts them later. */
export interface SinceListing {
  /** The number of revisions since then. */
  readonly revisions: number;
  /** Whether a key was used, and must therefore not be evicted. */
  readonly isSpared: (key: string) => boolean;
}

const none: readonly never[] = [];

export function tagBytesOf(space: CacheSpace, key: string, token: string): number {
  return space.costOfRecord(key, recordOf({ kind: 't', expiresAt: 0, payload: token }));
}

export class Candidates {
  /** The revision at which the ages are counted. No later record is evicted. */
  readonly revision: number;
  /** The candidates that `victims` has not returned yet. */
  readonly pool: EvictionPool;
  /** Until this is set, a tag without references may belong to an entry that is yet to come. */
  isComplete = false;
  readonly #space: CacheSpace;
  /** Counts the valid entries and load locks, less those that `victims` returned. */
  readonly #tagReferences: TagReferences;

  constructor(space: CacheSpace, revision: number, slots: Slots) {
    this.#space = space;
    this.revision = revision;
    this.pool = new EvictionPool(space.limits.poolRecords);
    this.#tagReferences = new TagReferences(slots);
  }

  /** Counts the tags of a valid entry, whether or not it is a candidate. */
  addReferences(tags: readonly TagLink[] = none): void {
    for (const [path] of tags) this.#tagReferences.add(path);
  }

  /**
   * Adds a tag, unless an entry refers to it. A writer may be about to reuse it, so it stays while
   * there is space. No other record is as old as twice the revision, so it is then the first to go.
   */
  addIfUnused({ key, revision, bytes }: RecordRef): void {
    if (this.#tagReferences.isUsed(this.#space.keys.pathOf(key))) return;
    const aging = { age: 2 * this.revision, divisor: 1 };
    this.pool.add({ key, revision, bytes, chunks: none, tags: undefined, expiresAt: 0, ...aging });
  }

  /**
   * Takes the oldest candidates from the pool until they add up to `bytes`, up to one page and only
   * down to `rankMin` (a higher rank is older). The result includes their chunks and, once the list
   * is complete, the tags that they leave unused.
   */
  async victims(bytes: number, rankMin: number, since?: SinceListing): Promise<RecordRef[]> {
    const space = this.#space;
    const victims: RecordRef[] = [];
    const unusedTagKeys: string[] = [];
    let bytesLeft = bytes;
    while (bytesLeft > 0 && victims.length + unusedTagKeys.length < space.limits.pageRecords) {
      const victim = this.pool.take(rankMin, since?.revisions);
      if (victim === undefined) break;
      if (since?.isSpared(victim.key)) continue;
      victims.push(victim, ...victim.chunks);
      bytesLeft -= victim.bytes + bytesOf(victim.chunks);
      for (const [path, token] of victim.tags ?? none) {
        this.#tagReferences.remove(path);
        if (!this.isComplete || this.#tagReferences.isUsed(path)) continue;
        const key = space.keys.prefix + path;
        if (since?.isSpared(key)) continue;
        unusedTagKeys.push(key);
        bytesLeft -= tagBytesOf(space, key, token);
      }
    }
    const addTag = async (key: string): Promise<void> => {
      const { record, revision } = await space.readVersioned(key);
      if (record === undefined || revision > this.revision) return;
      victims.push({ key, revision, bytes: space.costOfRecord(key, record) });
    };
    await Promise.all(unusedTagKeys.map(addTag));
    return victims;
  }
}
