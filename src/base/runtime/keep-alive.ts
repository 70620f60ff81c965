/** Threads, ports and sockets that keep a process alive, unless they are told not to. */

export interface Refable {
  ref(): unknown;
  unref(): unknown;
}

/** Passes `ref` and `unref` on to handles that come and go. */
export class KeepAlive implements Refable {
  readonly #handles = new Set<Refable>();
  #isRef = true;

  /** The handle follows this group until the result is disposed. */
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
