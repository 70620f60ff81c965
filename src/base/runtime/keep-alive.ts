/**
 * Controls what keeps a thread's event loop alive: a group of handles (threads, message ports and
 * sockets) that are referenced together, or a wait that has no handle.
 */
import { afterDelay, type Cancel } from '../time/real-timers.ts';

/** The longest delay that `setTimeout` accepts. */
const foreverMs = 2 ** 31 - 1;

/** Keeps this thread alive until the returned function is called. */
export function holdThread(): Cancel {
  const renew = (): void => {
    cancel = afterDelay(foreverMs, renew, { ref: true });
  };
  let cancel: Cancel;
  renew();
  return () => cancel();
}

export interface Refable {
  ref(): unknown;
  unref(): unknown;
}

/** A changing set of handles that are referenced and unreferenced together. */
export class KeepAlive implements Refable {
  readonly #handles = new Set<Refable>();
  #isRef = true;

  /** Adds a handle, which follows the group's state until the result is disposed. */
  add(handle: Refable): Disposable {
    this.#handles.add(handle);
    if (!this.#isRef) handle.unref();
    return { [Symbol.dispose]: () => void this.#handles.delete(handle) };
  }

  ref(): void {
    this.#isRef = true;
    for (const handle of this.#handles) handle.ref();
  }

  unref(): void {
    this.#isRef = false;
    for (const handle of this.#handles) handle.unref();
  }
}
