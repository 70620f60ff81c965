/** Provides polling for a condition that has no event to wait for. */
import { setImmediate, setTimeout } from 'node:timers/promises';

/** Far longer than any wait takes on a busy machine, but shorter than AVA's timeout. */
const waitMsMax = 90_000;

/**
 * Most conditions hold within a few event-loop iterations. After that, polling slows down to save
 * CPU.
 */
const roundsMax = 20;

/** Polls `condition`, and resolves to its first truthy result. Rejects after `waitMsMax`. */
export async function until<T>(condition: () => T | Promise<T>): Promise<T> {
  const endMs = performance.now() + waitMsMax;
  for (let round = 0; ; round += 1) {
    const response = await condition();
    if (response) return response;
    if (performance.now() > endMs) throw new Error(`this never became true: ${condition}`);
    await (round < roundsMax ? setImmediate() : setTimeout(1));
  }
}
