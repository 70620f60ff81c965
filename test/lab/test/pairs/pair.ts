/**
 * Defines a pair of programs, one buggy and one correct, and provides the code that the pairs
 * share. No pair imports balsa at run time, so that the same programs can run against any build.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { openCache } from '../../../../src/features/cache/index.ts';
import type { openQueue } from '../../../../src/features/queue/index.ts';
import type { Client, openStore } from '../../../../src/index.ts';
import type { Sim, SimulateOptions, simulate } from '../../../../src/lab/test/index.ts';

/** The functions of the build under test. */
export interface Balsa {
  readonly simulate: typeof simulate;
  readonly openStore: typeof openStore;
  readonly openQueue: typeof openQueue;
  readonly openCache: typeof openCache;
}

export interface Pair<Code = unknown> {
  /** The mistake that the wrong program makes. */
  readonly name: string;
  /** The public report that describes the mistake. */
  readonly source: string;
  /** `faults: 'all'` means that the mistake needs a client crash. */
  readonly options?: Pick<SimulateOptions, 'faults' | 'retry' | 'machines'>;
  /** Matches the message of the wrong program's failure. Other failures do not count as found. */
  readonly symptom: RegExp;
  /** Runs `code`, which is `wrong` or `correct`, and checks the result. */
  readonly test: (sim: Sim, code: Code, balsa: Balsa) => Promise<void>;
  /** The part in which the programs differ. A URL is the module of the state machine `shop`. */
  readonly wrong: Code;
  readonly correct: Code;
}

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;

/** Runs `work` on several clients at once. */
export function onEach<T>(
  sim: Sim,
  names: readonly string[],
  work: (store: Client, name: string) => Promise<T>,
): Promise<T[]> {
  return Promise.all(names.map((name) => sim.run(name, (store) => work(store, name))));
}

/** Rethrows any error other than a temporary failure of the store. */
export function ignoreOutage(error): undefined {
  const isTemporary = ['RAFT_TIMEOUT', 'RAFT_NODE_DOWN', 'RAFT_NO_QUORUM'].includes(error.code);
  if (!isTemporary && !error.retryable) throw error;
}

/** Repeats `call` through temporary failures of the store. */
export async function persist<T>(call: () => Promise<T>): Promise<T> {
  for (; ; await sleep(100)) {
    try {
      return await call();
    } catch (error) {
      ignoreOutage(error);
    }
  }
}

/** Repeats `call` whenever it fails with the error code `code`. */
export async function repeatOn<T>(code: string, call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (error.code !== code) throw error;
    }
  }
}

/** Runs `work` as a client, and starts it again after each crash, as a process manager does. */
export function restarting<T>(sim: Sim, name: string, work: (store: Client) => Promise<T>) {
  return repeatOn('RAFT_STOPPED', () => sim.run(name, work));
}

/** Runs `work` as a client that opens its own store on etcd. */
export function onEtcd<T>(
  { sim, balsa, retry }: { sim: Sim; balsa: Balsa; retry: boolean },
  name: string,
  work: (store) => Promise<T>,
): Promise<T> {
  return sim.run(name, async () => {
    await using store = await balsa.openStore('etcd://127.0.0.1:2379', { retry });
    return await work(store);
  });
}

/** Reads all entries under `prefix`. */
export async function list(store, prefix: string, options?: { revision: number }) {
  const entries = [];
  for await (const entry of store.entries({ prefix }, options)) entries.push(entry);
  return entries;
}

export async function currentRevision(store): Promise<number> {
  return (await store.atomic().commit()).revision;
}
