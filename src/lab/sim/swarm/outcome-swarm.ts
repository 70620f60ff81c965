/**
 * Extends a simulator scenario to test that the store reports the outcome of each call truthfully.
 * It schedules `settle()`, which finds out whether a write with an unknown outcome was applied. It
 * may also interrupt calls, and turn writes into idempotent writes that are retried under the same
 * session name.
 */
import type { Prng } from '../../../base/prng.ts';
import { drawEarlyEnd } from '../../faults/early-end.ts';
import type { PlannedOperation, Scenario } from '../scenario.ts';

/** The operations that can be made idempotent with a session name. */
const nameable: ReadonlySet<string> = new Set(['set', 'cas', 'delete', 'increment']);

/** Every snapshot has space for at least this many bytes of cached responses. */
const keptBytesUsual = 2 ** 14;

/**
 * Returns the extended scenario. Every run settles its unknown outcomes, and some also interrupt
 * calls and retry idempotent writes.
 */
export function drawOutcomes(prng: Prng, scenario: Scenario): Scenario {
  const { isObserved, safetyMs } = scenario;
  // An early `settle()` cancels a write that is still in flight, so many runs wait until the end.
  const settleAfterMs = prng.pick([0, 20, 500, safetyMs, safetyMs, safetyMs]);
  const interruptRate = prng.pick(isObserved ? [0, 0.2, 0.5, 0.5] : [0, 0, 0, 0.1]);
  // A write that is applied twice is reliably detected only if an observer watches all keys.
  const nameRate = isObserved ? prng.pick([0, 0.3, 0.6]) : 0;
  const burstMs = isObserved ? prng.pick([1, 100, 400]) : 1;
  const operations = scenario.operations.flatMap((planned, position) => {
    const stream = prng.fork(position);
    // Align start times into bursts, so that calls contend for the keys of a transaction or for a
    // lock.
    const operation = { ...planned, at: planned.at - (planned.at % burstMs) };
    const isNamed = nameable.has(operation.op) && !operation.request && stream.chance(nameRate);
    const calls = isNamed ? drawRetries(stream, operation, position) : [operation];
    return calls.map((call) => {
      if (call.op === 'unlock' || call.peek || !stream.chance(interruptRate)) return call;
      return { ...call, earlyEnd: drawEarlyEnd(stream, call.op) };
    });
  });
  const keptResponseBytes =
    (scenario.options.keptResponseBytes ?? 0) + cachedResponseBytesOf(operations);
  const options = { ...scenario.options, keptResponseBytes };
  operations.sort((a, b) => a.at - b.at);
  return { ...scenario, options, settleAfterMs, operations };
}

/**
 * Returns the extra snapshot space needed for cached responses.
 *
 * While a write's outcome is unknown, its session keeps all later responses, and the response to a
 * failed `cas` contains a value. If the state outgrows its snapshot, the log fills up, and then no
 * call can be settled.
 */
function cachedResponseBytesOf(operations: readonly PlannedOperation[]): number {
  const longest = Math.max(0, ...operations.map(({ value }) => `${value}`.length));
  const byteLength = longest * operations.filter(({ op }) => op === 'cas').length;
  // Round up to a power of two, because disk buffers are pooled by size and few sizes mean more
  // reuse.
  return byteLength < keptBytesUsual ? 0 : 2 ** Math.ceil(Math.log2(byteLength));
}

/**
 * Returns a write with its own named session, followed by one or two retries. Some of the retries
 * come from other processes.
 */
function drawRetries(prng: Prng, write: PlannedOperation, position: number): PlannedOperation[] {
  const first = { ...write, writeName: `write ${position + 1}` };
  const repeats = Array.from({ length: prng.int(1, 2) }, () => ({
    ...first,
    at: write.at + prng.int(0, prng.pick([5, 200, 2_000])),
    process: prng.chance(0.5) ? write.process : prng.int(0, write.process),
  }));
  return [first, ...repeats];
}
