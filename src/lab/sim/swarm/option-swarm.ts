/** Nodes that restart with other options, and the corruption check that would notice the harm. */
import type { Prng } from '../../../base/prng.js';
import type { Scenario } from '../scenario.js';

const variants = 4;
const dayMs = 86_400_000;

export function drawRestartOptions(prng: Prng, scenario: Scenario): Scenario {
  const { options, programs, operations } = scenario;
  // A named write is done once only if it is repeated within `sessionTtlMs`.
  const hasNames = programs !== undefined || operations.some(({ writeName }) => writeName);
  const restarts = Array.from({ length: variants }, () => ({
    sessionsMax: prng.pick([2, 4, 1_000]),
    // The clients live on, and rely on their window.
    serialWindowMax: options.serialWindowMax * prng.pick([1, 2, 4]),
    checkpointBytes: options.checkpointBytes / prng.pick([1, 1, 2]),
    store: {
      ...options.store,
      sessionTtlMs: prng.pick(hasNames ? [dayMs, 2 * dayMs] : [300, 2_000, dayMs]),
    },
  }));
  const corruptionCheckMs = prng.pick([200, 1_000]);
  return { ...scenario, options: { ...options, restarts, corruptionCheckMs } };
}
