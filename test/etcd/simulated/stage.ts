/** Sets up the simulated etcd inside one run of `simulate({ faults: 'none', size: 1 })`. */

import { simulatedKey } from '../../../src/base/copies.ts';
import { Prng } from '../../../src/base/prng.ts';
import { type Clock, sleep } from '../../../src/base/time/clock.ts';
import { type EtcdLimits, etcdLimits } from '../../../src/etcd/limits.ts';
import type { EtcdOptions } from '../../../src/etcd/options.ts';
import type { EtcdStore } from '../../../src/etcd/store.ts';
import { current } from '../../../src/lab/test/ambient/context.ts';
import type { Sim } from '../../../src/lab/test/sim.ts';
import type { Stage } from '../../generated/stage.ts';
import { drawLimits } from '../../support/small-limits.ts';
import { SimulatedClient } from './client.ts';
import { SimulatedEtcd, type Weaknesses } from './etcd.ts';
import { drawWeaknesses, type FaultName, faults } from './faults.ts';
import { smallEtcdLimits } from './small-limits.ts';

/** Settings that override the seed's random choices. */
export interface EtcdPlan {
  readonly weak?: Partial<Weaknesses>;
  readonly limits?: Partial<EtcdLimits>;
  /** The time that every message of the stores of `run` takes, on top of a short random delay. */
  readonly latencyMs?: number;
  /** The faults that `hurt` chooses from. */
  readonly faults?: readonly FaultName[];
}

export interface EtcdStage extends Stage {
  readonly etcd: SimulatedEtcd;
  /** A store for the test itself. No fault targets it, and its calls retry. */
  readonly store: EtcdStore;
  /** Descriptions of the faults that have started. */
  readonly hurts: string[];
  /** Like `sim.run`. Runs with the same name share a store until it crashes or is closed. */
  run<T>(name: string, work: (store: EtcdStore) => T | PromiseLike<T>): Promise<T>;
  /** Injects a fault into etcd or this client, and resolves when the fault has healed. */
  hurt(name: string, fault?: FaultName, forMs?: number): Promise<void>;
  crash(name: string): void;
}

const dayMs = 86_400_000;
const lengthsMs = [30, 300, 1_500, 4_000, 8_000, 20_000, 70_000];
/** The time for an election after a fault, and for lost requests to time out. */
const recoveryMs = 2_500;

/** `options` applies to the stores that `run` opens. */
export function etcdStage(sim: Sim, options: EtcdOptions = {}, plan: EtcdPlan = {}): EtcdStage {
  const prng = new Prng(sim.seed).fork('etcd');
  const clock = clockOfThread();
  const weak = { ...drawWeaknesses(prng.fork('weak')), ...plan.weak };
  const etcd = new SimulatedEtcd(clock, prng.fork('server'), weak);
  const { latencyMs } = plan;
  const latencyMsMax = latencyMs ? 0.5 : prng.pick([0.5, 2, 8]);
  const some = Object.keys(faults).filter(() => prng.chance(2 / 3)) as FaultName[];
  const names = plan.faults ?? (some.length > 0 ? some : (['cut off'] as const));
  const own = new SimulatedClient(etcd, { clock, prng, members: [etcd.spared], latencyMsMax: 1 });
  const threads = new Map<string, { client: SimulatedClient; store: EtcdStore }>();
  const limits = { ...drawLimits(prng, etcdLimits, smallEtcdLimits), ...plan.limits };
  const hurts: string[] = [];
  const storeOf = (name: string): EtcdStore => {
    const setup = {
      clock: clockOfThread(),
      prng: prng.fork(name),
      latencyMs,
      latencyMsMax,
      limits,
    };
    const { client = new SimulatedClient(etcd, setup), store } = threads.get(name) ?? {};
    if (!store || store.isClosed) threads.set(name, { client, store: client.store(options) });
    return threads.get(name).store;
  };
  return {
    etcd,
    hurts,
    isEtcd: true,
    hasSmallLimits: Object.keys(limits).some((name) => limits[name] !== etcdLimits[name]),
    nodes: etcd.members.map(({ address }) => address),
    store: own.store({ ...options, retry: false, exactlyOnce: false, requestTimeoutMs: dayMs }),
    run: (name, work) => sim.run(name, () => work(storeOf(name))),
    async hurt(name, fault = prng.pick(names), forMs = prng.pick(lengthsMs) * (0.5 + prng.next())) {
      const thread = threads.get(name);
      const client = thread?.client ?? { hazards: new Set(), breakConnections() {} };
      const pause = () => (thread ? sim.pause(name).release : () => {});
      hurts.push(`${Math.round(clock.nowMs())} ms: ${fault}, ${name}, ${Math.round(forMs)} ms`);
      const heal = faults[fault]({ etcd, prng, client, pause, forMs });
      if (heal) await sleep(clock, forMs);
      heal?.();
      if (/^(member|leader) /.test(fault)) await sleep(clock, recoveryMs);
    },
    crash(name) {
      sim.crash(name);
      threads.get(name)?.client.breakConnections();
      threads.delete(name);
    },
  };
}

/** The clock of the simulated thread that calls this. Its timers wait while that is paused. */
function clockOfThread(): Clock {
  const thread = current();
  return {
    nowMs: () => thread.nowMs(),
    setTimer: (delayMs, callback, { keepsAlive = true } = {}) => {
      if (!(delayMs >= 0)) throw new RangeError(`a timer of ${delayMs} ms; expected ms >= 0`);
      return thread.setTimer(delayMs, callback, () => keepsAlive);
    },
    [simulatedKey]: true,
  };
}
