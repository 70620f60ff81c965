/** The first reason to stop a call. It ends the wait of the caller, and the work goes on. */
export class Interruption {
  #end: { readonly reason: unknown } | undefined;
  #reject: ((reason: unknown) => void) | undefined;

  /** `undefined` until there is a reason. */
  get end(): { readonly reason: unknown } | undefined {
    return this.#end;
  }

  /** Settles as the promise does, or rejects with the reason. One such wait at a time. */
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

  /** Runs no code of the caller. False if there was an earlier reason, which stays. */
  reach(reason: unknown): boolean {
    if (this.#end) return false;
    this.#end = { reason };
    this.#reject?.(reason);
    return true;
  }
}
