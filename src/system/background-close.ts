/**
 * Closes descriptors in libuv's pool, because closing a removed file frees its blocks, which takes
 * tens of ms for a large one.
 *
 * When a worker thread ends, Node.js cancels the requests that the pool has not started. A descriptor
 * that was passed to `close` then stays open until the process exits. So a descriptor is passed on
 * only once the pool is running, and a thread calls `finishCloses` before it ends.
 */
import { close, closeSync, fstat } from 'node:fs';
import { orNothing } from '../errors.js';

/** The descriptors that wait for the pool, each with the function that reports it as closed. */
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
    // `fstat` only shows that the pool is running.
    fstat(descriptor, () => {
      // `finishCloses` may have closed it, and the number may belong to another file by now.
      if (waiting.get(descriptor) !== onClosed) return;
      waiting.delete(descriptor);
      close(descriptor, onClosed);
    });
  });
  pending.add(closing);
  return closing;
}

/** Closes the descriptors that still wait for the pool, and resolves when the pool has closed the rest. */
export async function finishCloses(): Promise<void> {
  for (const [descriptor, onClosed] of waiting) {
    orNothing(() => closeSync(descriptor));
    onClosed();
  }
  waiting.clear();
  await Promise.all(pending);
}
