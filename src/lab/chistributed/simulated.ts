/**
 * Scripts under virtual time. Time passes only while the script waits, and then as fast as the
 * machine can simulate.
 *
 * The runner of scripts is ordinary code with promises. Whenever something happens that it may have
 * waited for, it gets a turn of the event loop before the cluster goes on. So the output depends on
 * the script and the seed only.
 */
import type { Clock, Timer } from '../../base/time/clock.js';
import { VirtualTime } from '../sim/virtual-time.js';
import { logEvent } from './event-log.js';
import { ObservedCluster } from './observed-cluster.js';
import type { Printer } from './printer.js';
import type { OpenCluster, Runtime } from './runtime.js';

export class Simulated implements Runtime {
  readonly clock: Clock = {
    nowMs: () => this.#time.nowMs(),
    setTimer: (delayMs, callback) => this.#wait(delayMs, callback),
  };
  readonly #time = new VirtualTime();
  #cluster: ObservedCluster | undefined;
  /** Timers that the runner has set. Time passes while there are any. */
  readonly #waits = new Set<Timer>();
  #isPumping = false;
  #hasTold = false;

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
      cluster.onAnswer = () => {
        this.#hasTold = true;
      };
      this.#cluster = cluster;
      return cluster;
    };
  }

  #wait(delayMs: number, callback: () => void): Timer {
    const timer = this.#time.setTimer(delayMs, () => {
      this.#waits.delete(timer);
      this.#hasTold = true;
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

  /** Lets time pass until the runner is told something. */
  async #pump(): Promise<void> {
    this.#hasTold = false;
    while (this.#waits.size > 0 && !this.#hasTold) {
      const isDone = (await this.#cluster?.step()) === true;
      // After a violation the cluster stands still. The waits of the script still end.
      if (!isDone && !this.#time.runNext()) break;
    }
    this.#isPumping = false;
    if (this.#waits.size > 0) this.#wake();
  }
}

const tickMs = 10;

/** Similar to those of a script's cluster on threads. */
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
  answerBytes: 2 ** 16,
  latencyMs: { minMs: 0.02, maxMs: 0.1 },
} as const;
