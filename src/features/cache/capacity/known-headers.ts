/**
 * Makes repeated eviction passes over a cache cheaper, by remembering the header of each _record_
 * (a key that the cache has in the store) from one pass to the next.
 *
 * An eviction pass scans the whole cache to find the entries to delete. It needs only the size and
 * the header of each record, not its payload, and most records are unchanged since the previous
 * pass. If the records are large, the next pass therefore lists just their keys and revisions, and
 * reads only the records whose revision is new.
 *
 * A record may have been rewritten since the last pass. A remembered header is therefore used only
 * if the key still has the same revision, and every delete checks that revision again.
 */
import { headerOf } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import {
  bytesOf,
  listedPagesOf,
  pagesOf,
  type RecordVersion,
  type ScannedRecord,
  scannedOf,
} from './records.ts';

/** Below this average size, reading all records is cheaper than looking up their headers. */
const largeRecordBytes = 512;
/** The estimated memory of a remembered record, in addition to its key and header. */
const recordOverheadBytes = 160;
/** How many changed records are read at a time, which limits the memory for their values. */
const concurrentReads = 16;

type Headers = Map<string, ScannedRecord>;

/** The headers that one cache handle remembers. */
export class KnownHeaders {
  readonly #space: CacheSpace;
  /** The records that the last complete scan found, by key and without their payloads. */
  #known: Headers | undefined;

  constructor(space: CacheSpace) {
    this.#space = space;
  }

  /** Like `pagesOf`, but a record may lack its payload. */
  async *pages(paths: readonly [string, string]): AsyncGenerator<ScannedRecord[]> {
    const space = this.#space;
    const known = this.#known;
    this.#known = undefined;
    // Remember nothing on etcd, where reading each changed record would cost a request.
    let found: Headers | undefined = space.traits.isEtcd ? undefined : new Map();
    let storedBytes = 0;
    let memoryBytes = 0;
    for await (const page of known ? this.#pagesFrom(known, paths) : pagesOf(space, paths)) {
      storedBytes += bytesOf(page);
      if (found && storedBytes < largeRecordBytes * (found.size + page.length)) found = undefined;
      if (found) {
        for (const one of page) {
          const header = known ? one : withoutPayload(one);
          found.set(one.key, header);
          // A string takes up to two bytes for each character.
          memoryBytes += recordOverheadBytes + 2 * (one.key.length + header.record.length);
        }
        if (memoryBytes > space.limits.headerBytesMax) found = undefined;
      }
      yield page;
    }
    if (found?.size) this.#known = found;
  }

  async *#pagesFrom(
    known: Headers,
    paths: readonly [string, string],
  ): AsyncGenerator<ScannedRecord[]> {
    for await (const listed of listedPagesOf(this.#space, paths)) {
      const page: (ScannedRecord | undefined)[] = [];
      const changed: number[] = [];
      for (const { key, revision } of listed) {
        const one = known.get(key);
        if (one?.revision !== revision) changed.push(page.length);
        page.push(one);
      }
      const read = async (at: number): Promise<void> => {
        const entry = await this.#space.store.entry((listed[at] as RecordVersion).key);
        page[at] = entry && withoutPayload(scannedOf(this.#space, entry));
      };
      for (let at = 0; at < changed.length; at += concurrentReads) {
        await Promise.all(changed.slice(at, at + concurrentReads).map(read));
      }
      yield page.filter((one) => one !== undefined);
    }
  }
}

function withoutPayload({ key, revision, bytes, record }: ScannedRecord): ScannedRecord {
  // Copy the header, because a substring would keep the whole record in memory.
  return { key, revision, bytes, record: Buffer.from(headerOf(record)).toString() };
}
