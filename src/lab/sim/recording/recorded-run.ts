/**
 * Runs a simulator scenario and records it for the dashboard (`balsa sim replay --html`). The
 * recording contains every message, fault and client call, from the first start of a node to the
 * final verdict on linearizability.
 */
import { operationsOf } from '../../check/operation.ts';
import { callEvents, loadEvents } from '../../recording/events.ts';
import type { Recording, VerdictEvent } from '../../recording/recording.ts';
import type { Scenario } from '../scenario.ts';
import { type RunResult, runScenario, type TraceOptions } from '../simulation.ts';
import { Probe } from './probe.ts';

export interface RecordedRun extends RunResult {
  readonly recording: Recording;
}

/**
 * Runs a scenario and returns its result with the recording. `seed` is the seed from which the
 * scenario was generated, and is used only for the title. `scenario.seed` may differ from it,
 * because shrinking tries other seeds.
 */
export async function recordScenario(
  seed: number,
  scenario: Scenario,
  options: Omit<TraceOptions, 'probe'> = {},
): Promise<RecordedRun> {
  const probe = new Probe();
  const { minMs, maxMs } = scenario.options.latencyMs;
  probe.add({ at: 0, kind: 'pace', hopMs: (minMs + maxMs) / 2 });
  const result = await runScenario(scenario, { ...options, probe });
  const calls = callEvents(operationsOf(result.history), { zeroMs: 0, endMs: probe.endsAt });
  for (const event of [...calls, ...loadEvents(calls)]) probe.add(event);
  const at = Math.max(probe.endsAt, result.counts.simulatedMs);
  probe.add({ at, ...verdictEvent(result, calls.length) });
  const { violation } = result;
  const title = `Seed ${seed}${violation ? ` violated the invariant '${violation.invariant}'` : ''}`;
  return { ...result, recording: probe.finish(title) };
}

function verdictEvent({ verdict, violation }: RunResult, operations: number): VerdictEvent {
  const reason = violation ? `${violation.invariant}: ${violation.text}` : '';
  return { kind: 'verdict', verdict, since: 0, operations, reason };
}
