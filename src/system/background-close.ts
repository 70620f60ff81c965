/**
 * Closes descriptors in libuv's pool, because closing a removed file frees its blocks, which takes
 * tens of ms for a large one.
 *
 * When a worker thread ends, Node.js cancels the requests that the pool has not started. It closes
 * the descriptors that the thread left open, but not those already passed to `close`, which then
 * stay open until the process exits. So a thread has to wait for its closes first.
 */
import { close, fstat } from 'node:fs';

const pending = new Set<Promise<void>>();

/** Resolves when the descriptor is closed. Never rejects. */
export function closeInBackground(descriptor: number): Promise<void> {
  const closing = new Promise<void>((resolve) => {
    // `fstat` only shows that the pool is running. If the application has blocked the pool, the
    // descriptor never reaches `close`, and Node.js closes it when the thread ends.
    fstat(descriptor, () => {
      close(descriptor, () => {
        pending.delete(closing);
        resolve();
      });
    });
  });
  pending.add(closing);
  return closing;
}

/** Resolves when all descriptors that this thread has passed to `closeInBackground` are closed. */
export async function backgroundCloses(): Promise<void> {
  while (pending.size > 0) await Promise.all(pending);
}
