/**
 * Implements the store client's `locks()`, which lists all held locks with their fencing tokens and
 * waiter counts. It fetches them from a node page by page, and sorts them by the UTF-8 bytes of
 * their names, the same order as keys.
 */
import type { LockInfo } from '../../api/store.ts';
import { op } from '../../protocol/command.ts';
import type { LockPage } from '../../state-machine/leases/lock-table.ts';
import type { BatchOptions } from '../batches/batch.ts';
import type { Batcher } from '../batches/batcher.ts';
import type { DecodedResponse } from '../batches/responses.ts';

export async function listLocks(reads: Batcher, options: BatchOptions): Promise<LockInfo[]> {
  const pages: LockPage[] = [];
  // `next` is the node's cursor. It is 0 both for the first page and after the last.
  for (let next = 0; next > 0 || pages.length === 0;) {
    const response = reads.add<DecodedResponse>(options, op.locks, '', undefined, [next]);
    const page = JSON.parse((await response).bytes.toString()) as LockPage;
    pages.push(page);
    next = page.next;
  }
  return pages
    .flatMap(({ rows }) => rows)
    .map(([name, token, waiters]) => ({
      order: Buffer.from(name),
      lock: { name, token, waiters },
    }))
    .sort((a, b) => a.order.compare(b.order))
    .map(({ lock }) => lock);
}
