/**
 * Keeps a Unix socket reachable by recreating it if its file is deleted, for example by a temporary
 * file cleaner. Data directory locks and shared stores depend on such sockets, because other
 * processes connect to them by path.
 */
import type { System } from './system.ts';

export interface PersistentListenerOptions {
  /** Returns the path of the socket that the latest `listen` call created. */
  readonly path: () => string;
  /**
   * Creates the socket. If the first call rejects, so does `listenPersistently`. Later failures are
   * retried.
   */
  readonly listen: () => Promise<Disposable>;
  /**
   * Whether a deleted socket should be recreated. Once this returns false, it is never recreated.
   */
  readonly isWanted: () => boolean;
  readonly onReturn?: () => void;
}

/** The delay before retrying a failed `listen`, which may be caused by too many open files. */
const retryDelayMs = 1_000;

/**
 * Listens until the result is disposed, recreating the socket whenever its file disappears.
 * Disposal leaves the socket file in place.
 */
export async function listenPersistently(
  system: System,
  lasting: PersistentListenerOptions,
): Promise<Disposable> {
  const { path, listen, isWanted, onReturn } = lasting;
  let listener = await listen();
  if (!system.hasSocketFiles) return listener;
  let isOpen = true;
  const watch = (): Disposable => system.watch(path(), () => void restore());
  const restore = async (): Promise<void> => {
    if (system.files.exists(path())) return;
    wait[Symbol.dispose]();
    if (!isWanted()) return;
    const next = await listen().catch(() => undefined);
    if (!isOpen) return next?.[Symbol.dispose]();
    if (next === undefined) {
      const again = (): void => {
        wait = watch();
      };
      wait = system.clock.setTimer(retryDelayMs, again, { keepsAlive: false });
      return;
    }
    listener[Symbol.dispose]();
    listener = next;
    wait = watch();
    onReturn?.();
  };
  let wait = watch();
  return {
    [Symbol.dispose]: () => {
      isOpen = false;
      wait[Symbol.dispose]();
      listener[Symbol.dispose]();
    },
  };
}
