/**
 * Provides the simulated etcd outside of `simulate`, for tests that advance virtual time
 * themselves.
 */

import { Prng } from '../../../src/base/prng.ts';
import { nextTurn, sleep } from '../../../src/base/time/clock.ts';
import { untilSettled } from '../../../src/base/time/microtasks.ts';
import { type EtcdLimits, etcdLimits } from '../../../src/etcd/limits.ts';
import { VirtualTime } from '../../../src/lab/sim/virtual-time.ts';
import { type ClientSetup, SimulatedClient } from './client.ts';
import { SimulatedEtcd, type Weaknesses } from './etcd.ts';

/** A promise that is still pending after this many timers is considered hung. */
const stepsMax = 300_000;

export class DrivenEtcd extends SimulatedEtcd {
  declare readonly clock: VirtualTime;
  readonly #prng: Prng;

  constructor(weak: Partial<Weaknesses> = {}, seed = 1) {
    const prng = new Prng(seed);
    super(new VirtualTime(), prng.fork('server'), weak);
    this.#prng = prng;
  }

  /** Creates a client. Its messages have no latency unless `setup` specifies one. */
  client(setup: Partial<ClientSetup> = {}, limits: Partial<EtcdLimits> = {}): SimulatedClient {
    const usual = { clock: this.clock, prng: this.#prng, limits: { ...etcdLimits, ...limits } };
    return new SimulatedClient(this, { ...usual, ...setup });
  }

  /** Advances time until the promise settles, and returns its result. */
  async until<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    work.then(end, end);
    for (let steps = 0; ; steps += 1) {
      // Yield to the test runner occasionally.
      await (steps % 1_024 === 1_023 ? nextTurn() : untilSettled());
      if (isOver) return await work;
      if (steps === stepsMax || !this.clock.runNext()) throw new Error('the work never ends');
    }
  }

  async pass(ms: number): Promise<void> {
    await this.until(sleep(this.clock, ms));
  }
}
