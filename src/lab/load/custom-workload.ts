/** A user's workload: a module whose default export makes one call. */
import type { ReadOptions } from '../../api/store.js';
import type { Prng } from '../../base/prng.js';
import { isThenable } from '../../base/runtime/promises.js';
import { nextTurn } from '../../base/time/clock.js';
import { bindMethods } from '../../client/bound-methods.js';
import type { CustomCall, LoadTarget } from './load.js';
import { aliasMachine } from './machine-alias.js';

/** What the load has drawn for one call. */
interface Draw {
  readonly key: string;
  readonly value: Uint8Array;
  readonly isRead: boolean;
  readonly readOptions: ReadOptions | undefined;
  /** No other call on this cluster has it. */
  readonly id: string;
  /** From 0 to below 1. It follows from the seed. */
  readonly random: () => number;
}

export type CustomWorkload = (store: LoadTarget, draw: Draw) => unknown;

interface Caller {
  readonly store: LoadTarget;
  readonly prng: Prng;
  readonly loadId: number;
  /** In virtual time, a call must never wait for the real event loop. */
  readonly isVirtual?: boolean;
  readonly machineName?: string | undefined;
  readonly readOptions?: ReadOptions | undefined;
}

/** Calls that never wait would starve the timers, and Ctrl-C. */
const callsPerTurnMax = 2 ** 16;

export async function importWorkload(url: string): Promise<CustomWorkload> {
  const { default: exported } = await import(url);
  // CommonJS that is made of TypeScript has one more level.
  const workload = exported?.default ?? exported;
  if (typeof workload === 'function') return workload;
  throw new Error('its default export is no function');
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
    if (!isThenable(call)) throw new Error('the workload returned no promise');
    await call;
  };
}
