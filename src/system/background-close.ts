/**
 * Closes descriptors in libuv's pool, because closing a removed file frees its blocks, which takes
 * tens of ms for a large one.
 *
 * When a worker thread ends, Node.js cancels the requests that the pool has not started, and those
 * descriptors then stay open until the process exits. So a thread has to wait for them first.
 */
import { close } from 'node:fs';

const pending = new Set<Promise<void>>();

/** Resolves when the descriptor is closed. Never rejects. */
export function closeInBackground(descriptor: number): Promise<void> {
  const closing = new Promise<void>((resolve) => {
    close(descriptor, () => {
      pending.delete(closing);
      resolve();
    });
  });
  pending.add(closing);
  return closing;
}

/** Resolves when all descriptors that this thread has passed to `closeInBackground` are closed. */
export async function backgroundCloses(): Promise<void> {
  while (pending.size > 0) await Promise.all(pending);
}
