/** What the clients of a swarm do to try the outcomes of calls. It is added to a scenario. */
import type { Prng } from '../../../base/prng.js';
import { drawEarlyEnd } from '../../faults/early-end.js';
import type { PlannedOperation, Scenario } from '../scenario.js';

/** The writes that can have a name. */
const nameable: ReadonlySet<string> = new Set(['set', 'cas', 'delete', 'increment']);

/** Every snapshot has room for this many bytes of answers. */
const keptBytesUsual = 2 ** 14;

/** Every run settles its unknown outcomes. Some also interrupt calls, and repeat named writes. */
export function drawOutcomes(prng: Prng, scenario: Scenario): Scenario {
  const { isObserved, safetyMs } = scenario;
  // An early `settle()` stops a write that is still on its way, so many runs wait for the end.
  const settleAfterMs = prng.pick([0, 20, 500, safetyMs, safetyMs, safetyMs]);
  const interruptRate = prng.pick(isObserved ? [0, 0.2, 0.5, 0.5] : [0, 0, 0, 0.1]);
  // Only a watch of all keys shows every second effect.
  const nameRate = isObserved ? prng.pick([0, 0.3, 0.6]) : 0;
  const burstMs = isObserved ? prng.pick([1, 100, 400]) : 1;
  const operations = scenario.operations.flatMap((planned, position) => {
    const stream = prng.fork(position);
    // Calls that begin together wait for each other: for the keys of a transaction, or for a lock.
    const operation = { ...planned, at: planned.at - (planned.at % burstMs) };
    const isNamed = nameable.has(operation.op) && !operation.request && stream.chance(nameRate);
    const calls = isNamed ? drawRepeats(stream, operation, position) : [operation];
    return calls.map((call) => {
      if (call.op === 'unlock' || call.peek || !stream.chance(interruptRate)) return call;
      return { ...call, earlyEnd: drawEarlyEnd(stream, call.op) };
    });
  });
  const keptAnswerBytes = (scenario.options.keptAnswerBytes ?? 0) + keptAnswerBytesOf(operations);
  const options = { ...scenario.options, keptAnswerBytes };
  operations.sort((a, b) => a.at - b.at);
  return { ...scenario, options, settleAfterMs, operations };
}

/**
 * While a write is in doubt, its session keeps all later answers, and that of a failed `cas` has a
 * value. A state that outgrows its snapshot fills the log, and then nothing can be settled.
 */
function keptAnswerBytesOf(operations: readonly PlannedOperation[]): number {
  const longest = Math.max(0, ...operations.map(({ value }) => `${value}`.length));
  const byteLength = longest * operations.filter(({ op }) => op === 'cas').length;
  // Few sizes, because disks of one size are used again.
  return byteLength < keptBytesUsual ? 0 : 2 ** Math.ceil(Math.log2(byteLength));
}

/** A write with a session of its own, and its repeats. Some come from other processes. */
function drawRepeats(prng: Prng, write: PlannedOperation, position: number): PlannedOperation[] {
  const first = { ...write, writeName: `write ${position + 1}` };
  const repeats = Array.from({ length: prng.int(1, 2) }, () => ({
    ...first,
    at: write.at + prng.int(0, prng.pick([5, 200, 2_000])),
    process: prng.chance(0.5) ? write.process : prng.int(0, write.process),
  }));
  return [first, ...repeats];
}
