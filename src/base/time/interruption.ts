/**
 * A lightweight cancellation token for an API call. `reach` records the first reason to stop (such
 * as a timeout or an abort), and `race` lets the caller stop waiting for a promise when that
 * happens. The underlying work is not cancelled.
 */
export class Interruption {
  #end: { readonly reason: unknown } | undefined;
  #reject: ((reason: unknown) => void) | undefined;

  /** Holds the reason for the interruption, or is `undefined` if there has been none. */
  get end(): { readonly reason: unknown } | undefined {
    return this.#end;
  }

  /**
   * Settles like `promise`, or rejects with the reason if interrupted first. Only one race can be
   * active at a time.
   */
  race<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      promise.then(resolve, reject);
      if (this.#end) reject(this.#end.reason);
    });
  }

  throwIfReached(): void {
    if (this.#end) throw this.#end.reason;
  }

  /**
   * Interrupts the call, without running any of the caller's code synchronously. Returns false, and
   * keeps the earlier reason, if the call was already interrupted.
   */
  reach(reason: unknown): boolean {
    if (this.#end) return false;
    this.#end = { reason };
    this.#reject?.(reason);
    return true;
  }
}
