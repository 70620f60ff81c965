/**
 * Matches the chunks of a cache's large values with their entries, during an eviction scan.
 *
 * A value that is too large for one key is stored in _chunks_, whose keys contain a random _token_.
 * The writer first stores a _pin_, a record that protects the chunks, and removes it when it stores
 * the entry that names the token. Chunks that have neither an entry nor a pin are garbage.
 *
 * The scan calls `list` before it reads any entry, so that it sees the pin or the entry of every
 * live value. It then calls `takeLinked` for each entry, and finally `takeUnlinked` for the rest.
 */
import { isRaftError } from '../../../base/errors.ts';
import type { Links } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { pagesOf, type RecordRef } from './records.ts';

/** The records of a value that no entry links to. */
export interface UnlinkedValue {
  /** Whether the value is still being written. Its first record is then the pin. */
  readonly isPinned: boolean;
  readonly records: readonly RecordRef[];
}

/** Returns the chunks that an entry links to. Only the sum of their sizes is exact. */
export function chunksOf(space: CacheSpace, { chunks, bytes = 0 }: Links): RecordRef[] {
  const keys = chunks ? space.linkedKeys({ chunks }) : [];
  return keys.map((key, at) => ({ key, revision: 0, bytes: at === 0 ? bytes : 0 }));
}

/** The methods return each record at most once, and only if it was written before `epoch`. */
export class ChunkedValues {
  readonly #space: CacheSpace;
  readonly #epoch: number;
  /** What `list` found, by token, without the values that were taken since. */
  readonly #untaken = new Map<string, { chunkCount: number; isPinned: boolean }>();

  constructor(space: CacheSpace, epoch: number) {
    this.#space = space;
    this.#epoch = epoch;
  }

  /** Lists the keys of all chunks and pins, without reading their values. */
  async list(): Promise<void> {
    const { store, keys } = this.#space;
    const prefix = `${keys.prefix}c/`;
    for (let lastKey = prefix; ;) {
      try {
        for await (const key of store.keys({ prefix, gt: lastKey })) {
          lastKey = key;
          // A pin is `c/TOKEN-`, and a chunk is `c/TOKEN-N`.
          const token = key.slice(prefix.length, key.lastIndexOf('-'));
          const value = this.#untaken.getOrInsert(token, { chunkCount: 0, isPinned: false });
          if (key.endsWith('-')) value.isPinned = true;
          else value.chunkCount += 1;
        }
        return;
      } catch (error) {
        if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
      }
    }
  }

  /** Returns the chunks of an entry with these links. Only the sum of their sizes is exact. */
  async takeLinked(entry: RecordRef, { chunks, bytes }: Links): Promise<RecordRef[]> {
    const listed = chunks && this.#untaken.get(chunks.token);
    if (!chunks || !listed) return [];
    this.#untaken.delete(chunks.token);
    const isIntact = !listed.isPinned && listed.chunkCount === chunks.pages.length;
    if (!bytes || !isIntact || entry.revision > this.#epoch) return await this.#read(chunks.token);
    // Chunks are older than their entry, and this one records their size, so no read is needed.
    return chunksOf(this.#space, { chunks, bytes });
  }

  /** Yields the values that `takeLinked` has not returned. */
  async *takeUnlinked(): AsyncGenerator<UnlinkedValue> {
    for (const [token, { isPinned }] of this.#untaken) {
      this.#untaken.delete(token);
      yield { isPinned, records: await this.#read(token) };
    }
  }

  async #read(token: string): Promise<RecordRef[]> {
    const records: RecordRef[] = [];
    // The dot is the character after the hyphen, so this range holds the keys `c/TOKEN-…`.
    for await (const page of pagesOf(this.#space, [`c/${token}`, `c/${token}.`])) {
      for (const { key, revision, bytes } of page) {
        if (revision < this.#epoch) records.push({ key, revision, bytes });
      }
    }
    return records;
  }
}
