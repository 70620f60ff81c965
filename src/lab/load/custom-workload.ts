/**
 * Lets a benchmark run a user-supplied workload instead of the load generator's built-in gets and
 * sets. A workload is a module whose default export performs one operation on the store and returns
 * a promise. This file imports such a module and adapts it to the generator's `CustomCall`.
 */
import type { ReadOptions } from '../../api/store.ts';
import type { Prng } from '../../base/prng.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import { nextTurn } from '../../base/time/clock.ts';
import { bindMethods } from '../../client/bound-methods.ts';
import type { CustomCall, LoadTarget } from './load-options.ts';
import { aliasMachine } from './machine-alias.ts';

/** The inputs that the load generator chose for one call. */
interface Draw {
  readonly key: string;
  readonly value: Uint8Array;
  readonly isRead: boolean;
  readonly readOptions: ReadOptions | undefined;
  /** An id that is unique among all calls on this cluster. */
  readonly id: string;
  /** Returns a random number in [0, 1), determined by the seed. */
  readonly random: () => number;
}

export type CustomWorkload = (store: LoadTarget, draw: Draw) => unknown;

interface Caller {
  readonly store: LoadTarget;
  readonly prng: Prng;
  readonly loadId: number;
  /**
   * Whether the load runs in virtual time, where a call must never wait for the real event loop.
   */
  readonly isVirtual?: boolean;
  readonly machineName?: string | undefined;
  readonly readOptions?: ReadOptions | undefined;
}

/**
 * After this many calls in one event-loop iteration, further calls wait for the next one. A
 * workload that never really waits would otherwise starve timers and Ctrl-C.
 */
const callsPerTurnMax = 2 ** 16;

export async function importWorkload(url: string): Promise<CustomWorkload> {
  const { default: exported } = await import(url);
  // CommonJS compiled from TypeScript nests the default export one level deeper.
  const workload = exported?.default ?? exported;
  if (typeof workload === 'function') return workload;
  throw new Error("The workload module's default export is not a function.");
}

export function customCallOf(
  workload: CustomWorkload,
  { store, prng, loadId, readOptions, machineName, isVirtual }: Caller,
): CustomCall {
  bindMethods(store);
  if (machineName) aliasMachine(store, machineName);
  const own = prng.fork('workload');
  const random = (): number => own.next();
  let [serial, callsInTurn] = [0, 0];
  let turn: Promise<void> | undefined;
  const endTurn = (): void => {
    callsInTurn = 0;
  };
  return async (key, value, isRead) => {
    if (callsInTurn === 0 && !isVirtual) turn = nextTurn().then(endTurn);
    callsInTurn += 1;
    if (callsInTurn > callsPerTurnMax) await turn;
    serial += 1;
    const id = `${loadId}-${serial}`;
    const call = workload(store, { key, value, isRead, readOptions, id, random });
    if (!isThenable(call)) throw new Error('The workload function must return a promise.');
    await call;
  };
}
