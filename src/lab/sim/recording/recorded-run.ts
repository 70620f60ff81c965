/** Films a run of the simulator, from the first start of a node to the verdict. */
import { operationsOf } from '../../check/operation.js';
import { callShots, loadShots } from '../../recording/events.js';
import type { Film, VerdictShot } from '../../recording/recording.js';
import type { Scenario } from '../scenario.js';
import { type RunResult, runScenario, type TraceOptions } from '../simulation.js';
import { Camera } from './probe.js';

export interface FilmedRun extends RunResult {
  readonly film: Film;
}

/** `seed` is that of the swarm. */
export async function filmScenario(
  seed: number,
  scenario: Scenario,
  options: Omit<TraceOptions, 'camera'> = {},
): Promise<FilmedRun> {
  const camera = new Camera();
  const { minMs, maxMs } = scenario.options.latencyMs;
  camera.add({ at: 0, kind: 'pace', hopMs: (minMs + maxMs) / 2 });
  const result = await runScenario(scenario, { ...options, camera });
  const calls = callShots(operationsOf(result.history), { zeroMs: 0, endMs: camera.endsAt });
  for (const shot of [...calls, ...loadShots(calls)]) camera.add(shot);
  const at = Math.max(camera.endsAt, result.counts.simulatedMs);
  camera.add({ at, ...verdictShot(result, calls.length) });
  const { violation } = result;
  const title = `seed ${seed}${violation ? ` breaks '${violation.invariant}'` : ''}`;
  const nodes = Array.from({ length: scenario.nodes }, (_, place) => `n${place + 1}`);
  return { ...result, film: camera.finish(title, nodes) };
}

function verdictShot({ verdict, violation }: RunResult, operations: number): VerdictShot {
  const reason = violation ? `${violation.invariant}: ${violation.text}` : '';
  return { kind: 'verdict', verdict, since: 0, operations, reason };
}
