/**
 * Provides `TextRecords`, a wrapper for `Records` with string keys and values. Each write creates a
 * new revision.
 */
import { viewOf } from '../../src/protocol/bytes.ts';
import { storeBounds } from '../../src/state-machine/bounds.ts';
import type { ByteSource } from '../../src/state-machine/keys/key-table.ts';
import { Records } from '../../src/state-machine/keys/records.ts';
import { valueBytesOf, valueStartOf } from '../../src/state-machine/keys/version.ts';
import { type Address, Pages, reserveStoreMemory } from '../../src/state-machine/memory/memory.ts';

export class TextRecords {
  readonly memory: Pages = new Pages(reserveStoreMemory());
  readonly records: Records = new Records(this.memory, storeBounds, () => {});

  /** Sets a key from a buffer in which it starts at offset `before`, surrounded by other bytes. */
  set(key: string, value: string, before = 0): void {
    const { source, start, end } = placed(`${key}${value}`, before);
    const keyEnd = start + Buffer.byteLength(key);
    this.records.revision += 1;
    const address = this.records.find(source, start, keyEnd);
    this.records.set(address, source, start, keyEnd, keyEnd, end, 0);
  }

  /** Deletes a key. Returns false if it does not exist. */
  delete(key: string): boolean {
    const address = this.#find(key);
    if (this.records.newest(address) === 0) return false;
    this.records.revision += 1;
    this.records.delete(address);
    return true;
  }

  get(key: string, revision: number = this.records.revision): string | undefined {
    return this.#text(this.records.at(this.#find(key), revision));
  }

  /** Returns all keys and values at a revision, in key order. */
  all(revision: number = this.records.revision): [string, string][] {
    const { records } = this;
    const { all } = records;
    const found: [string, string][] = [];
    for (let key = records.next(all); key !== 0; key = records.next(all)) {
      const value = this.#text(records.at(key, revision));
      if (value !== undefined) found.push([records.textOf(key).toString(), value]);
    }
    return found;
  }

  /** Discards all history. */
  compact(): void {
    this.records.forget(this.records.revision);
  }

  #find(key: string): Address {
    const { source, start, end } = placed(key, 3);
    return this.records.find(source, start, end);
  }

  #text(version: Address): string | undefined {
    if (version === 0) return undefined;
    const start = valueStartOf(version);
    return this.memory.bytes.toString('utf8', start, start + valueBytesOf(this.memory, version));
  }
}

function placed(
  text: string,
  before: number,
): { readonly source: ByteSource; readonly start: number; readonly end: number } {
  const bytes = Buffer.from(`${'#'.repeat(before)}${text}${'#'.repeat(2 * before)}`);
  return { source: { bytes, view: viewOf(bytes) }, start: before, end: bytes.length - 2 * before };
}
