/** How long this thread has waited for a CPU, as Linux counts it. */
import { closeSync, openSync, readSync } from 'node:fs';

export class CpuWait {
  readonly #text = Buffer.alloc(128);
  #file: number | undefined;

  constructor() {
    try {
      this.#file = openSync('/proc/thread-self/schedstat', 'r');
    } catch {
      // Other systems do not count it.
    }
  }

  /** Ms since the thread began. `undefined` if the system does not tell, and after `close`. */
  totalMs(): number | undefined {
    if (this.#file === undefined) return undefined;
    const byteLength = readSync(this.#file, this.#text, 0, this.#text.length, 0);
    const [, waitedNanos] = this.#text.toString('latin1', 0, byteLength).split(' ');
    return Number(waitedNanos) / 1e6;
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }
}
