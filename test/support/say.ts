/**
 * Provides a synchronous write to standard output, so that the text survives if the process is
 * killed immediately afterwards.
 */
import { writeSync } from 'node:fs';

const pauseMs = 1;
const never = new Int32Array(new SharedArrayBuffer(4));

/** Blocks until all of `text` is written, even if the pipe is full and accepts only part of it. */
export function say(text: string): void {
  let rest = Buffer.from(text);
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(1, rest));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(never, 0, 0, pauseMs);
    }
  }
}
