/**
 * Reads how long the current thread has been runnable but waiting for a CPU, from Linux's scheduler
 * statistics. `TurnMeter` uses this to tell a node's own slow work from delays caused by a busy
 * machine.
 */
import { closeSync, openSync, readSync } from 'node:fs';

export class CpuWait {
  readonly #text = Buffer.alloc(128);
  #file: number | undefined;

  constructor() {
    try {
      this.#file = openSync('/proc/thread-self/schedstat', 'r');
    } catch {
      // Other systems do not provide this file.
    }
  }

  /**
   * Returns the total wait in ms since the thread started, or `undefined` if unsupported or after
   * `close`.
   */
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
