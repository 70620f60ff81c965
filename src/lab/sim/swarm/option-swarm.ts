/**
 * Extends a simulator scenario so that nodes restart or join with different options, such as
 * session limits and checkpoint sizes. Differing options must not make the replicas diverge. To
 * detect it if they do, the scenario also enables the corruption check, which compares the nodes'
 * state digests.
 */
import type { Prng } from '../../../base/prng.ts';
import type { Scenario } from '../scenario.ts';

const variants = 4;
const dayMs = 86_400_000;

export function drawRestartOptions(prng: Prng, scenario: Scenario): Scenario {
  const { options, programs, operations } = scenario;
  // An idempotent write in a named session is deduplicated only if it is retried within
  // `sessionTtlMs`.
  const hasNames = programs !== undefined || operations.some(({ writeName }) => writeName);
  const restarts = Array.from({ length: variants }, () => ({
    sessionsMax: prng.pick([2, 4, 1_000]),
    // Never shrink `serialWindowMax`, because clients outlive the restart and rely on its original
    // value.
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
