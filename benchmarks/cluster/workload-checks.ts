/**
 * Guards `balsa bench` against a broken `--workload`, the user's module whose default export makes
 * one call. `tryWorkload` detects a workload that always fails, before the measurement starts.
 * `withTimeLimit` detects calls that never settle during it.
 */

import { optionError } from '../../src/base/options/options.ts';
import { Prng } from '../../src/base/prng.ts';
import { type Clock, systemClock } from '../../src/base/time/clock.ts';
import type { Clients } from '../../src/lab/load/clients.ts';
import { customCallOf, importWorkload } from '../../src/lab/load/custom-workload.ts';
import type { LoadTarget } from '../../src/lab/load/load-options.ts';
import type { LoadSpec, VirtualLoad } from '../../src/lab/load/load-task.ts';
import { thrownText } from '../../src/lab/load/thrown-text.ts';

interface Trial extends LoadSpec {
  readonly store: LoadTarget;
  readonly seed: number;
  readonly virtual?: VirtualLoad | undefined;
  /** The timeout of a single store request. */
  readonly timeoutMs: number;
}

/**
 * The number of trial calls. There are several, because some calls of a correct workload may fail.
 */
const trials = 10;
/**
 * How many request timeouts a workload call may take, since it may make several requests in
 * sequence.
 */
const timeoutsPerCall = 6;

/** Calls the workload until a call succeeds. Rejects with `RAFT_INVALID_OPTION` if none does. */
export async function tryWorkload(url: string, trial: Trial): Promise<void> {
  const { seed, valueBytes = 0, readRatio, timeoutMs, virtual } = trial;
  const call = customCallOf(virtual?.workload ?? (await importWorkload(url)), {
    ...trial,
    prng: new Prng(seed),
    loadId: 0,
    isVirtual: virtual !== undefined,
  });
  const attempt = (left: number): Promise<unknown> =>
    call('key0', new Uint8Array(valueBytes), readRatio === 1).catch((cause: unknown) => {
      if (left > 1) return attempt(left - 1);
      const isWrongMachine = Object(cause).code === 'RAFT_WRONG_MACHINE';
      const advice = isWrongMachine ? ` ${machineAdvice(trial)}` : '';
      const message =
        `The first ${trials} calls of the --workload module all failed.${advice} The last ` +
        `error was: ${thrownText(cause)}`;
      throw optionError('--workload', message, cause);
    });
  await within(virtual?.clock ?? systemClock, 2 * timeoutMs, attempt(trials));
}

function machineAdvice({ machineName }: Trial): string {
  if (machineName === undefined) return 'Pass the state machine that it uses with --machine.';
  if (machineName === '')
    return "Use store.submit() or store.query(), because the state machine has no 'name' property.";
  return `Use store.machine('${machineName}'), store.submit() or store.query().`;
}

/**
 * Wraps the clients with a time limit, so that they reject with `RAFT_INVALID_OPTION` instead of
 * waiting forever for a call.
 */
export function withTimeLimit(clients: Clients, clock: Clock, timeoutMs: number): Clients {
  return (seconds) =>
    within(clock, 1_000 * seconds + timeoutsPerCall * timeoutMs, clients(seconds));
}

function within<T>(clock: Clock, limitMs: number, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => {
      const message =
        `A call of the --workload module was still pending after ${limitMs / 1_000} s. Make ` +
        'sure that the promise it returns always settles.';
      reject(optionError('--workload', message));
    };
    const timer = clock.setTimer(limitMs, giveUp, { keepsAlive: false });
    work.then(resolve, reject).finally(() => timer[Symbol.dispose]());
  });
}
