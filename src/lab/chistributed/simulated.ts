/**
 * The runtime that runs `.chi` scripts on a simulated cluster under virtual time
 * (`--virtual-time`). Time advances only while the script is waiting, and then as fast as the
 * machine can simulate.
 *
 * The script runner is ordinary promise-based code. Whenever something happens that it may be
 * waiting for (a timer fires or a response arrives), the simulation pauses for one event-loop
 * iteration so that the runner can react. The output therefore depends only on the script and the
 * seed.
 */
import type { Clock, Timer } from '../../base/time/clock.ts';
import { VirtualTime } from '../sim/virtual-time.ts';
import { logEvent } from './event-log.ts';
import { ObservedCluster } from './observed-cluster.ts';
import type { Printer } from './printer.ts';
import type { OpenCluster, Runtime } from './runtime.ts';

export class SimulatedRuntime implements Runtime {
  readonly clock: Clock = {
    nowMs: () => this.#time.nowMs(),
    setTimer: (delayMs, callback) => this.#wait(delayMs, callback),
  };
  readonly #time = new VirtualTime();
  #cluster: ObservedCluster | undefined;
  /** The script runner's pending timers. Virtual time advances while there are any. */
  readonly #waits = new Set<Timer>();
  #isPumping = false;
  /**
   * Whether a timer has fired or a response has arrived, so that the runner must get a chance to
   * react.
   */
  #mustYield = false;

  get elections(): number {
    return this.#cluster?.invariants.clusterHistory.elections ?? 0;
  }

  get violation(): string | undefined {
    const violation = this.#cluster?.violation;
    return violation && `${violation.invariant}: ${violation.text}`;
  }

  prepare(nodes: readonly string[], printer: Printer): OpenCluster {
    return async (seed = 0) => {
      const cluster = new ObservedCluster({ seed, nodes, clients: 1, options, time: this.#time });
      cluster.onEvent = (event) => logEvent(event, printer);
      cluster.onResponse = () => {
        this.#mustYield = true;
      };
      this.#cluster = cluster;
      return cluster;
    };
  }

  #wait(delayMs: number, callback: () => void): Timer {
    const timer = this.#time.setTimer(delayMs, () => {
      this.#waits.delete(timer);
      this.#mustYield = true;
      callback();
    });
    this.#waits.add(timer);
    this.#wake();
    return {
      [Symbol.dispose]: () => {
        this.#waits.delete(timer);
        timer[Symbol.dispose]();
      },
    };
  }

  #wake(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    setImmediate(() => void this.#pump());
  }

  /** Advances the simulation until the runner has something to react to. */
  async #pump(): Promise<void> {
    this.#mustYield = false;
    while (this.#waits.size > 0 && !this.#mustYield) {
      const isDone = (await this.#cluster?.step()) === true;
      // The cluster stops after an invariant violation, but the script's timers must still fire.
      if (!isDone && !this.#time.runNext()) break;
    }
    this.#isPumping = false;
    if (this.#waits.size > 0) this.#wake();
  }
}

const tickMs = 10;

/** The simulated cluster's settings, similar to those that scripts use on threads. */
const options = {
  tickMs,
  heartbeatTicks: 50 / tickMs,
  electionTicksMin: 300 / tickMs,
  electionTicksMax: 600 / tickMs,
  preVote: true,
  checkQuorum: true,
  leaseDriftTicks: 2,
  entryBytesMax: 2 ** 18,
  logBytesMax: 2 ** 24,
  checkpointBytes: 2 ** 21,
  inflightEntriesMax: 1024,
  sessionsMax: 1000,
  serialWindowMax: 8192,
  forwardsMax: 65_536,
  requestTimeoutMs: 2_500,
  controlBytes: 2 ** 16,
  bulkBytes: 2 ** 21,
  responseBytes: 2 ** 16,
  latencyMs: { minMs: 0.02, maxMs: 0.1 },
} as const;
