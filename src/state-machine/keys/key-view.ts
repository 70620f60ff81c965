/** Keys and their versions, read by their addresses. It writes nothing, so any memory will do. */
import type { Address, MemoryView } from '../memory/memory.js';
import { beforeOf, deleted, revisionOf, valueBytesOf } from './version.js';

/** Bytes before the text of a key. */
export const keyHeadBytes = 12;

export class KeyView<Memory extends MemoryView = MemoryView> {
  readonly memory: Memory;

  constructor(memory: Memory) {
    this.memory = memory;
  }

  /** The offset of the text of a key in the bytes of the memory. */
  keyStart(key: Address): number {
    return 8 * key + keyHeadBytes;
  }

  keyBytes(key: Address): number {
    return this.memory.words[2 * key + 1] ?? 0;
  }

  /** The value of a key after a revision, or 0. */
  at(key: Address, revision: number): Address {
    let version = key === 0 ? 0 : (this.memory.words[2 * key] ?? 0);
    while (version !== 0 && revisionOf(this.memory, version) > revision) {
      version = beforeOf(this.memory, version);
    }
    return version === 0 || valueBytesOf(this.memory, version) === deleted ? 0 : version;
  }
}
