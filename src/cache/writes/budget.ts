/** What one commit may still get. A store limits both the writes of a commit and its bytes. */
import type { CacheSpace } from '../format/space.js';

export class CommitBudget {
  writes: number;
  bytes: number;

  constructor({ traits, batchBytesMax }: CacheSpace) {
    this.writes = traits.operationsMax;
    this.bytes = batchBytesMax;
  }

  /**
   * False, and nothing is taken, if it has too little. What `isEssential` is always taken: a commit
   * without it would achieve nothing, and be repeated for ever.
   */
  take(cost: { readonly writes: number; readonly bytes: number }, isEssential: boolean): boolean {
    if (!isEssential && (cost.writes > this.writes || cost.bytes > this.bytes)) return false;
    this.writes -= cost.writes;
    this.bytes -= cost.bytes;
    return true;
  }
}

/** What the delete or the check of a key may add to a request. A delete is sent as a range. */
export function requestBytesOf(key: string): number {
  return 2 * Buffer.byteLength(key) + 16;
}
