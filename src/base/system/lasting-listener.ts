/** A socket that comes back when a cleaner has removed its file. */
import type { System } from './system.js';

export interface Lasting {
  /** Where the last `listen` has made it. */
  readonly path: () => string;
  /** Makes the socket. The first rejection is passed on. After a later one, it tries again. */
  readonly listen: () => Promise<Disposable>;
  /** Whether the socket still belongs there. If not, it stays away for good. */
  readonly isWanted: () => boolean;
  readonly onReturn?: () => void;
}

/** After an attempt has failed, perhaps for too many open files. */
const againMs = 1_000;

/** Listens until disposed. The socket file stays then. */
export async function listenLastingly(system: System, lasting: Lasting): Promise<Disposable> {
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
      wait = system.clock.setTimer(againMs, again, { keepsAlive: false });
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
