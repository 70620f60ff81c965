/**
 * Measures the resources that a `balsa bench` run uses: messages and bytes between the nodes, and
 * CPU time.
 *
 * `Meter` reads cumulative counters before and after each measurement window and adds up the
 * differences, so the warm-up and the baseline measurement are excluded.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { sum } from '../../src/lab/load/windows.ts';
import type { Testbed } from './testbed.ts';

/** Everything that the nodes sent each other, including heartbeats and lost messages. */
export interface Traffic {
  readonly messages: number;
  readonly bytes: number;
  /**
   * Absent if there were no writes. With a custom workload, each of its calls counts as one write.
   */
  readonly messagesPerWrite?: number;
  readonly bytesPerWrite?: number;
  readonly busiestLinkBytesPerSecond: number;
}

/** CPU utilization during the measured time, as fractions from 0 to 1. */
export interface CpuUse {
  /** This process's share of the capacity of all cores. */
  readonly allCores: number;
  /** Other processes' share of the capacity of all cores, or 0 if it cannot be determined. */
  readonly otherProcesses: number;
  readonly busiestThread: number;
}

/** Monotonic counters, each keyed by the link, thread or kind of time that it counts. */
type Readings = Record<'messages' | 'bytes' | 'threadMs' | 'timeMs', Record<string, number>>;

export class Meter {
  readonly #testbed: Testbed;
  readonly #totals: Readings = { messages: {}, bytes: {}, threadMs: {}, timeMs: {} };

  constructor(testbed: Testbed) {
    this.#testbed = testbed;
  }

  /** Runs `work`, and adds the resources used in the meantime to the totals. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    const before = this.#read();
    const result = await work();
    const after = this.#read();
    for (const kind of Object.keys(after) as (keyof Readings)[]) {
      const totals = this.#totals[kind];
      for (const [name, value] of Object.entries(after[kind])) {
        totals[name] = (totals[name] ?? 0) + value - (before[kind][name] ?? 0);
      }
    }
    return result;
  }

  traffic(writes: number): Traffic {
    const { wall = 1 } = this.#totals.timeMs;
    const perLink = Object.values(this.#totals.bytes);
    const [messages, bytes] = [sum(Object.values(this.#totals.messages)), sum(perLink)];
    return {
      ...{ messages, bytes },
      ...(writes > 0 && { messagesPerWrite: messages / writes, bytesPerWrite: bytes / writes }),
      busiestLinkBytesPerSecond: (1_000 * Math.max(0, ...perLink)) / wall,
    };
  }

  cpu(): CpuUse {
    const { wall = 1, own = 0, machine = 0 } = this.#totals.timeMs;
    return {
      allCores: Math.min(1, own / wall / availableParallelism()),
      otherProcesses: Math.min(1, Math.max(0, machine - own) / wall / availableParallelism()),
      busiestThread: Math.min(1, Math.max(0, ...Object.values(this.#totals.threadMs)) / wall),
    };
  }

  #read(): Readings {
    const { cluster, clock, virtual } = this.#testbed;
    const links = cluster.traffic();
    const byLink = (name: 'messages' | 'bytes'): Record<string, number> =>
      Object.fromEntries(links.map((one) => [`${one.source} ${one.destination}`, one[name] ?? 0]));
    const traffic = { messages: byLink('messages'), bytes: byLink('bytes') };
    if (virtual) return { ...traffic, threadMs: {}, timeMs: { wall: clock.nowMs() } };
    const { user, system } = process.cpuUsage();
    const busy = cpus().map(({ times }) => times.user + times.nice + times.sys + times.irq);
    // If this process may use only some cores, as in a container, the load of the whole machine
    // says nothing about them.
    const machine = busy.length === availableParallelism() ? sum(busy) : 0;
    const timeMs = { wall: clock.nowMs(), own: (user + system) / 1_000, machine };
    return { ...traffic, threadMs: threadTimes(), timeMs };
  }
}

/**
 * Returns how long each thread has run or waited for a core, in milliseconds. Only Linux reports
 * this for all threads. The main thread's event loop is included on every system.
 */
function threadTimes(): Record<string, number> {
  const times: Record<string, number> = {};
  for (const id of attempt(() => readdirSync('/proc/self/task')) ?? []) {
    const line = attempt(() => readFileSync(`/proc/self/task/${id}/schedstat`, 'utf8'));
    if (line !== undefined) times[id] = sum(line.split(' ', 2).map(Number)) / 1e6;
  }
  return { ...times, main: performance.eventLoopUtilization?.().active ?? 0 };
}

/** Returns `undefined` if the read fails, since a thread may exit at any moment. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
