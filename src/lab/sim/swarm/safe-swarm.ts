/**
 * Generates the simulator scenarios that test the _safe calls_: the features with which an
 * application stays correct under faults, such as idempotency keys, conditional writes and writes
 * fenced by a lock. Half of the scenarios enable the client's `retry` option.
 *
 * To exercise fencing, a lock is repeatedly broken and handed to another client while its previous
 * holder, who learns of this late, keeps writing.
 */
import type { Prng } from '../../../base/prng.ts';
import type { Request } from '../../faults/request.ts';
import { SafeCalls } from '../../faults/safe-calls.ts';
import type { PlannedOperation, PlannedProgram, Scenario } from '../scenario.ts';
import { drawOutcomes } from './outcome-swarm.ts';

/** The snapshot space for the records of all idempotency keys. */
const recordBytes = 2 ** 16;

/**
 * Within this time, a lock is acquired, broken and acquired again. An equally long pause follows.
 */
const roundMs = 300;

const payments: PlannedProgram = {
  kind: 'payments',
  count: 20,
  valueBytes: 0,
  pauseMs: 200,
  hasKeys: true,
};

/**
 * Replaces the calls of a scenario with safe calls. Keys have TTLs, so all clocks are made
 * accurate.
 */
export function drawSafeCalls(prng: Prng, plain: Scenario): Scenario {
  const clients = Math.max(2, plain.clients);
  const processes = prng.pick([2, 4, 8]) * clients;
  let value = 0;
  const unique = (): number => {
    value += 1;
    return value;
  };
  const calls = new SafeCalls(unique);
  const times = Array.from({ length: prng.int(100, 400) }, () => prng.int(0, plain.safetyMs));
  const scenario = drawOutcomes(prng.fork('outcomes'), {
    ...plain,
    clients,
    options: { ...plain.options, retry: prng.chance(0.5), keptResponseBytes: recordBytes },
    clockRates: plain.clockRates.map(() => 1),
    operations: times
      .sort((a, b) => a - b)
      .flatMap((at) => planned(calls.draw(prng), { process: prng.int(0, processes - 1), at })),
    isObserved: true,
  });
  const operations = [...scenario.operations];
  const faults = plain.faults.filter(({ fault }) => fault.kind !== 'clock-jump');
  // The holder runs on the first client, which learns late that the second one has taken its lock.
  const [holder, next, breaker] = [processes, processes + 1, processes + 1 + clients];
  const late = { between: { to: 'client 1' }, delayMs: roundMs / 2 };
  for (let at = roundMs; at < plain.safetyMs; at += 2 * roundMs) {
    const until = at + roundMs / 2;
    const write = { op: 'set', key: 'n', value: unique() } as const;
    operations.push(
      { op: 'lock', key: 'a', process: holder, at: at - roundMs / 2 },
      { op: 'lock', key: 'a', process: next, at: at - 1 },
      { op: 'unlock', key: 'a', process: breaker, at, isForced: true },
      ...planned([write, ...calls.draw(prng)], { process: holder, at: prng.int(at, until) }),
      ...planned(calls.draw(prng), { process: next, at }),
      { op: 'unlock', key: 'a', process: holder, at: until },
      { op: 'unlock', key: 'a', process: next, at: until },
    );
    if (prng.chance(0.7)) faults.push({ at, until, fault: { kind: 'link', options: late } });
  }
  return { ...scenario, faults: faults.sort(byTime), operations: operations.sort(byTime) };
}

function planned(
  requests: readonly Request[],
  who: Pick<PlannedOperation, 'process' | 'at'>,
): PlannedOperation[] {
  return requests.map((request) => {
    return { ...who, op: request.op as PlannedOperation['op'], key: request.key || 'n', request };
  });
}

function byTime(one: { readonly at: number }, other: { readonly at: number }): number {
  return one.at - other.at;
}

/**
 * Adds the `payments` program with idempotency keys, which must also survive process restarts.
 * Scenarios that fill the store are left unchanged, since they have no space for the keys.
 */
export function withPaymentKeys(scenario: Scenario): Scenario {
  const { programs = [] } = scenario;
  if (programs.some(({ kind }) => kind === 'filling')) return scenario;
  return {
    ...scenario,
    programs: [...programs.filter(({ kind }) => kind !== 'payments'), payments],
  };
}
