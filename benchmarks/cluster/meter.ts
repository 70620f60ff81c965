/** What the measured windows of a run cost: messages and bytes between the nodes, and CPU time. */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { sum } from '../../src/lab/load/windows.js';
import type { Testbed } from './testbed.js';

/** All that the nodes sent each other, also heartbeats and what was lost. */
export interface Traffic {
  readonly messages: number;
  readonly bytes: number;
  /** Absent without writes. Each call of a workload counts as one. */
  readonly messagesPerWrite?: number;
  readonly bytesPerWrite?: number;
  readonly busiestLinkBytesPerSecond: number;
}

/** Shares of the measured time, from 0 to 1. */
export interface CpuUse {
  /** Of all cores, by this process. */
  readonly allCores: number;
  /** Of all cores. 0 where that cannot be told. */
  readonly otherProcesses: number;
  readonly busiestThread: number;
}

/** Counters that only rise, by what they belong to. */
type Readings = Record<'messages' | 'bytes' | 'threadMs' | 'timeMs', Record<string, number>>;

export class Meter {
  readonly #testbed: Testbed;
  readonly #totals: Readings = { messages: {}, bytes: {}, threadMs: {}, timeMs: {} };

  constructor(testbed: Testbed) {
    this.#testbed = testbed;
  }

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
    // In a container, most cores may belong to others.
    const machine = busy.length === availableParallelism() ? sum(busy) : 0;
    const timeMs = { wall: clock.nowMs(), own: (user + system) / 1_000, machine };
    return { ...traffic, threadMs: threadTimes(), timeMs };
  }
}

/** How long each thread has run or waited for a core, in ms. Only Linux tells this of all threads. */
function threadTimes(): Record<string, number> {
  const times: Record<string, number> = {};
  for (const id of attempt(() => readdirSync('/proc/self/task')) ?? []) {
    const line = attempt(() => readFileSync(`/proc/self/task/${id}/schedstat`, 'utf8'));
    if (line !== undefined) times[id] = sum(line.split(' ', 2).map(Number)) / 1e6;
  }
  return { ...times, main: performance.eventLoopUtilization?.().active ?? 0 };
}

/** A thread may end at any moment. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
