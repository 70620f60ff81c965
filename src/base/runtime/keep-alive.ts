/**
 * Calls `ref` and `unref` on a group of handles (threads, message ports and sockets), so that one
 * call controls whether all of them keep the process alive.
 */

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
