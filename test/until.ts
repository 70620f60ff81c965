/** A wait for something that sends no event. */

/** Far more than any wait needs on a busy machine, and less than the time limit of ava. */
const waitMsMax = 90_000;

/** Asks again in each round of the event loop. Rejects with the condition if it never holds. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + waitMsMax;
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`this never became true: ${condition}`);
    await new Promise((resolve) => setImmediate(resolve));
  }
}
