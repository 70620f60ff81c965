/**
 * Closes file descriptors in libuv's thread pool, so that a node's thread does not block. Closing a
 * deleted file frees its blocks, which takes tens of milliseconds for a large file.
 *
 * When a worker thread exits, Node.js cancels its queued requests, and a cancelled `fs.close` leaks
 * the descriptor. To keep a close from waiting in the queue of a busy pool, an `fstat` request goes
 * first, and `fs.close` is called only when the `fstat` has returned. Until then, the descriptor
 * can still be closed synchronously with `closeWaitingDescriptors`.
 */
import { close, closeSync, fstat } from 'node:fs';
import { tryOrUndefined } from '../errors.ts';

/**
 * The descriptors whose `fstat` is in progress, each with the function that reports it as closed.
 */
const waiting = new Map<number, () => void>();
const pending = new Set<Promise<void>>();

/** Resolves when the descriptor is closed. Never rejects. */
export function closeInBackground(descriptor: number): Promise<void> {
  const closing = new Promise<void>((resolve) => {
    const onClosed = (): void => {
      pending.delete(closing);
      resolve();
    };
    waiting.set(descriptor, onClosed);
    fstat(descriptor, () => {
      // If it was closed synchronously, its number may belong to another file by now.
      if (waiting.get(descriptor) !== onClosed) return;
      waiting.delete(descriptor);
      close(descriptor, onClosed);
    });
  });
  pending.add(closing);
  return closing;
}

/** Resolves when all descriptors that this thread has passed to `closeInBackground` are closed. */
export async function backgroundCloses(): Promise<void> {
  while (pending.size > 0) await Promise.all([...pending]);
}

/** Synchronously closes the descriptors whose `fstat` request has not returned yet. */
export function closeWaitingDescriptors(): void {
  for (const [descriptor, onClosed] of waiting) {
    tryOrUndefined(() => closeSync(descriptor));
    onClosed();
  }
  waiting.clear();
}
