/**
 * Read-only access to the keys in a store's memory, by address. Each key points to a chain of
 * immutable versions, newest first, that hold its values (`version.ts`).
 *
 * `KeyView` is the base class of `KeyIndex`. Because it never writes, it also works on its own on
 * any store memory, such as one left behind by a node that has exited.
 */
import type { Address, MemoryView } from '../memory/memory.ts';
import { deleted, previousVersionOf, revisionOf, valueBytesOf } from './version.ts';

/** The size of the header that precedes a key's bytes. `key-table.ts` shows its layout. */
export const keyHeadBytes = 12;

/** The offsets of a key's 32-bit fields, as in `words[2 * key + keyWord.length]`. */
export const keyWord = { newest: 0, length: 1, published: 2, text: 3 } as const;

export class KeyView<Memory extends MemoryView = MemoryView> {
  readonly memory: Memory;

  constructor(memory: Memory) {
    this.memory = memory;
  }

  /** Returns the byte offset in the memory at which a key's bytes start. */
  keyStart(key: Address): number {
    return 8 * key + keyHeadBytes;
  }

  keyBytes(key: Address): number {
    return this.memory.words[2 * key + 1] ?? 0;
  }

  /** Returns the version that a key had at a revision, or 0 if the key was absent or deleted. */
  at(key: Address, revision: number): Address {
    let version = key === 0 ? 0 : (this.memory.words[2 * key] ?? 0);
    while (version !== 0 && revisionOf(this.memory, version) > revision) {
      version = previousVersionOf(this.memory, version);
    }
    return version === 0 || valueBytesOf(this.memory, version) === deleted ? 0 : version;
  }
}
