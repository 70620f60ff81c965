/** A wait for something that sends no event. */
import { setImmediate, setTimeout } from 'node:timers/promises';

/** Far more than any wait needs on a busy machine, and less than the time limit of ava. */
const waitMsMax = 90_000;

/** Most conditions need only a few rounds of the event loop. The others must not keep a core. */
const roundsMax = 20;

/** Asks again and again. Rejects with the condition if it never holds. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + waitMsMax;
  for (let round = 0; !(await condition()); round += 1) {
    if (performance.now() > endMs) throw new Error(`this never became true: ${condition}`);
    await (round < roundsMax ? setImmediate() : setTimeout(1));
  }
}
