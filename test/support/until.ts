/** A wait for something that sends no event. */
import { setImmediate, setTimeout } from 'node:timers/promises';

/** Far more than any wait needs on a busy machine, and less than the time limit of ava. */
const waitMsMax = 90_000;

/** Most conditions need only a few rounds of the event loop. The others must not keep a core. */
const roundsMax = 20;

/** Asks again and again, and resolves to the first truthy answer. Rejects if there is none. */
export async function until<T>(condition: () => T | Promise<T>): Promise<T> {
  const endMs = performance.now() + waitMsMax;
  for (let round = 0; ; round += 1) {
    const answer = await condition();
    if (answer) return answer;
    if (performance.now() > endMs) throw new Error(`this never became true: ${condition}`);
    await (round < roundsMax ? setImmediate() : setTimeout(1));
  }
}
